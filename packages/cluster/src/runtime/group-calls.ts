/** Calls to the system's own machines in one group, for nodes and for operators' programs. */
import { QuorateError } from "@quorate/base";
import { catalogMachine, type RangeCommand } from "@quorate/catalog";
import { routerOf } from "@quorate/client";
import {
  decodeReport,
  EFFECTS_MACHINE,
  effectsAddress,
  type EffectsAnswer,
  effectsAnswers,
  type EffectsCommand,
  effectsCommands,
  effectsQueries,
  type EffectsQuery,
  type EffectsResult,
  effectsResults,
  RANGES_ADDRESS,
  RANGES_MACHINE,
  type RangesCommand,
  rangesCommands,
  rangesQueries,
  type RangesQuery,
  type RangesReport,
  type RangesResult,
  rangesResults,
} from "@quorate/keyed";
import type { CallOptions, ReadOptions } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";

export type Connection = Pick<Quorate, "client">;
/** A result or answer, with the revision of its group. */
export type AtRevision<T> = T & { readonly revision: number };
export type ReportFor<Q extends NonNullable<RangesQuery>> = Extract<RangesReport, { kind: Q["kind"] }>;

export async function callRanges(
  { client }: Connection,
  group: number,
  command: RangesCommand,
  options: CallOptions,
): Promise<AtRevision<RangesResult>> {
  const reply = await routerOf(client).callerOf(group).call(RANGES_ADDRESS, rangesCommands.encode(command), options);
  return { ...rangesResults.decode(reply.bytes), revision: reply.revision };
}

/** Sends a query to `quorate.ranges`. `readAt` is the revision of the group. */
export async function queryGroup<Q extends NonNullable<RangesQuery>>(
  { client }: Connection,
  group: number,
  query: Q,
  options: ReadOptions,
): Promise<ReportFor<Q> & { readonly readAt: number }> {
  const reply = await routerOf(client).callerOf(group).read(RANGES_MACHINE, rangesQueries.encode(query), options);
  return { ...decodeReport<Q["kind"]>(query.kind, reply.bytes), readAt: reply.revision };
}

export async function callEffects(
  { client }: Connection,
  group: number,
  command: EffectsCommand,
  options: CallOptions,
): Promise<EffectsResult> {
  const reply = await routerOf(client)
    .callerOf(group)
    .call(effectsAddress(command), effectsCommands.encode(command), options);
  return effectsResults.decode(reply.bytes);
}

export async function queryEffects(
  { client }: Connection,
  group: number,
  query: EffectsQuery,
  options: CallOptions,
): Promise<AtRevision<EffectsAnswer>> {
  const reply = await routerOf(client).callerOf(group).read(EFFECTS_MACHINE, effectsQueries.encode(query), options);
  return { ...effectsAnswers.decode(reply.bytes), revision: reply.revision };
}

/** Returns the items of all pages. */
export async function readPages<T>(read: (offset: number) => Promise<{ readonly page: readonly T[] }>): Promise<T[]> {
  for (const items: T[] = []; ;) {
    const { page } = await read(items.length);
    if (page.length === 0) return items;
    for (const item of page) items.push(item);
  }
}

/**
 * Sends a command of a repair to `quorate.ranges` in a group.
 *
 * @throws QuorateError `TOO_STALE` if the group declines it.
 */
export async function callGroup(
  connection: Connection,
  group: number,
  command: RangesCommand,
  options: CallOptions,
): Promise<void> {
  if ((await callRanges(connection, group, command, options)).kind !== "declined") return;
  throw new QuorateError("TOO_STALE", `another repair of group ${group} is under way. Try again`, {
    outcome: "not-applied",
  });
}

/**
 * Sends a command about ranges to the catalog, and returns its revision.
 *
 * @throws QuorateError `BAD_OPTION` with the reason if the catalog refuses it.
 */
export async function changeRanges(
  quorate: Pick<Quorate, "machine">,
  command: RangeCommand,
  options: { readonly timeoutMs: number },
): Promise<number> {
  const result = await quorate.machine(catalogMachine).call(command, options);
  if (result.kind !== "ranges") throw new TypeError(`the catalog answered "${command.kind}" with "${result.kind}"`);
  if (result.refusal !== "") throw new QuorateError("BAD_OPTION", result.refusal, { outcome: "not-applied" });
  return result.revision;
}
