/**
 * Raises the revisions of all groups, and with them the fencing tokens of locks (main group) and actors (keyed groups).
 *
 * Both kinds of group have a command that skips revisions, and that never lowers one:
 * - The main group has `continue`, with which an import from etcd begins.
 * - A keyed group skips past the start of an attempt when it answers `inquire` (rule 35). Its open attempts then abort
 *   as late, and are retried.
 *
 * A group that is added later gets its keys by moves, which carry the revision along (rule 39).
 *
 * Running clients return once the main group is raised, or the raise is recorded. So these two steps come last.
 */
import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { etcdAddressOf, etcdCodecs, KV_NAME } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { FIRST_KEYED_GROUP, KEYSPACE_MACHINE } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { callRanges, queryGroup } from "../runtime/group-calls.ts";
import { recordRaise } from "../runtime/last-raise.ts";

/** Returns whether any group had not passed `above` yet. `options` limit each request. */
export async function raiseRevisions(
  quorate: Quorate,
  above: number,
  wallMs: number,
  options: CallOptions,
): Promise<boolean> {
  let hasRaised = false;
  try {
    hasRaised = await raiseKeyedGroups(quorate, above, options);
  } finally {
    // Locks must not wait for the repair of a keyed group.
    if (await raiseMainGroup(quorate, above, options)) hasRaised = true;
  }
  await recordRaise(quorate, wallMs, options);
  return hasRaised;
}

async function raiseKeyedGroups(quorate: Quorate, above: number, options: CallOptions): Promise<boolean> {
  let hasRaised = false;
  // A cluster that has just formed may not have its keyed groups yet. This waits for them.
  await quorate.client.groups.callersOf(KEYSPACE_MACHINE, options);
  // A group that is added meanwhile may take keys from one that is still low, so the catalog is read again.
  for (let index = 0; ;) {
    const { groups } = await quorate.machine(catalogMachine).read(null, options);
    if (index >= groups.length) return hasRaised;
    for (; index < groups.length; index++)
      if (await raiseKeyedGroup(quorate, FIRST_KEYED_GROUP + index, above, options)) hasRaised = true;
  }
}

async function raiseMainGroup({ client }: Quorate, above: number, options: CallOptions): Promise<boolean> {
  const { revision } = await client.read(KV_NAME, etcdCodecs.query.encode({ kind: "status" }), options);
  // For clients of etcd, even a `continue` that skips nothing would compact the history.
  if (revision > above) return false;
  const command = { kind: "continue", revision: above + 1 } as const;
  await client.call(etcdAddressOf(command), etcdCodecs.command.encode(command), options);
  return true;
}

async function raiseKeyedGroup(quorate: Quorate, group: number, above: number, options: CallOptions): Promise<boolean> {
  const { readAt } = await queryGroup(quorate, group, { kind: "status" }, options);
  if (readAt > above) return false;
  const attempt = { id: "raise-revisions", coordinator: group, beganAt: above, patienceMs: 1 };
  const { revision } = await callRanges(quorate, group, { kind: "inquire", attempt }, options);
  if (revision > above) return true;
  const message = `the fencing tokens of group ${group} were not raised, because it is closed for a repair. Repeat the command after the repair. See: quorate range report`;
  throw new QuorateError("NOT_ACTIVE", message, { outcome: "not-applied", detail: { group } });
}
