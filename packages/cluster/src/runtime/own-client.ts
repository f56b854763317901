import { type Clock, QuorateError } from "@quorate/base";
import { catalogMachine, type RangeCommand } from "@quorate/catalog";
import { routerOf } from "@quorate/client";
import {
  decodeReport,
  RANGES_ADDRESS,
  RANGES_MACHINE,
  type RangesCommand,
  rangesCommands,
  rangesQueries,
  type RangesQuery,
  type RangesReport,
  rangesResults,
  type ReadOptions,
} from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";

/** A session costs a write at each renewal, so an unused client is closed after this many milliseconds. */
const IDLE_MS = 3_000;

/** The client with which a node works on ranges. It exists only while it is needed. */
export class OwnClient {
  readonly #clock: Clock;
  readonly #connect: () => Quorate;
  #quorate: Quorate | null = null;
  #users = 0;
  #cancelClose: () => void = () => undefined;
  #isClosed = false;

  constructor(clock: Clock, connect: () => Quorate) {
    this.#clock = clock;
    this.#connect = connect;
  }

  async use<T>(work: (quorate: Quorate) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new QuorateError("NO_REPLICA", "not-applied", "the node stops");
    this.#cancelClose();
    this.#users++;
    try {
      return await work((this.#quorate ??= this.#connect()));
    } finally {
      if (--this.#users === 0 && !this.#isClosed)
        this.#cancelClose = this.#clock.after(IDLE_MS, () => void this.#disconnect());
    }
  }

  /** Fails all requests that are under way. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelClose();
    await this.#disconnect();
  }

  async #disconnect(): Promise<void> {
    const quorate = this.#quorate;
    this.#quorate = null;
    await quorate?.close();
  }
}

/** Sends a query to `quorate.ranges` in a group. */
export async function queryGroup<Q extends NonNullable<RangesQuery>>(
  { client }: Pick<Quorate, "client">,
  group: number,
  query: Q,
  options: ReadOptions,
): Promise<Extract<RangesReport, { kind: Q["kind"] }>> {
  const reply = await routerOf(client).callerOf(group).read(RANGES_MACHINE, rangesQueries.encode(query), options);
  return decodeReport<Q["kind"]>(query.kind, reply.bytes);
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
  { client }: Pick<Quorate, "client">,
  group: number,
  command: RangesCommand,
  options: { readonly timeoutMs: number },
): Promise<void> {
  const reply = await routerOf(client).callerOf(group).call(RANGES_ADDRESS, rangesCommands.encode(command), options);
  if (rangesResults.decode(reply.bytes).kind !== "declined") return;
  throw new QuorateError("TOO_STALE", "not-applied", `another repair of group ${group} is under way. Try again`);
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
  if (result.refusal !== "") throw new QuorateError("BAD_OPTION", "not-applied", result.refusal);
  return result.revision;
}
