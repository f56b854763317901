import type { CallOptions } from "@quorate/machine";
import { type KvEntry, type KvRange, toKeyRange } from "../../client/entry.ts";
import { keyspaceCodecs } from "../machine/messages.ts";
import { KEYSPACE_MACHINE } from "../routing.ts";
import type { Keyspace } from "./keyspace.ts";
import { readPages } from "./reads.ts";
import type { KeyspaceRouter } from "./router.ts";
import { Scope } from "./scope.ts";

/** Every group answers this query, because it has no keys. */
const EMPTY_READ = keyspaceCodecs.query.encode({ kind: "transaction", when: [], operations: [], otherwise: [] });

/**
 * Scans a range. Yields each page with the present log time of its group, in which its entries expire.
 *
 * @param onNoWrites - called if a group takes no writes, so that its log time is that of its last entry.
 */
export async function* scanWithLogTime(
  router: Pick<KeyspaceRouter, "ask" | "callerOf">,
  { name, tenant }: Keyspace,
  range: KvRange,
  options: CallOptions,
  onNoWrites: (error: Error) => void,
): AsyncGenerator<{ readonly entries: readonly KvEntry[]; readonly logTimeMs: number }, void, undefined> {
  const scope = new Scope(name, tenant);
  const presentMs = new Map<number, number>();
  for await (const page of readPages(router, scope.span(toKeyRange(range)), 0, 0, options)) {
    const entries = page.entries.map(scope.entry);
    if (!presentMs.has(page.group) && entries.some(({ expiresAtMs }) => expiresAtMs !== 0)) {
      // The last entry of an idle group is old. Opening a session adds one.
      const caller = router.callerOf(page.group);
      await caller.session(options).catch(onNoWrites);
      presentMs.set(page.group, (await caller.read(KEYSPACE_MACHINE, EMPTY_READ, options)).logTimeMs);
    }
    yield { entries, logTimeMs: Math.max(page.logTimeMs, presentMs.get(page.group) ?? 0) };
  }
}
