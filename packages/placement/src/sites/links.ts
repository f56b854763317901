import type { RoundTrip } from "../messages/round-trips.ts";

/** What the nodes have measured about the links between them. */
export class Links {
  readonly #byNode: ReadonlyMap<number, readonly RoundTrip[]>;
  readonly #tried: ReadonlyMap<number, readonly number[]> | undefined;

  /**
   * @param byNode - the round trips from each node that has measured them.
   * @param tried - the peers that each of them has tried to reach; by default all.
   */
  constructor(byNode: ReadonlyMap<number, readonly RoundTrip[]>, tried?: ReadonlyMap<number, readonly number[]>) {
    this.#tried = tried;
    this.#byNode = byNode;
  }

  /** Returns whether one of the two nodes has tried in vain to reach the other. */
  isCut(one: number, other: number): boolean {
    const misses = (from: number, to: number): boolean =>
      (this.#tried?.get(from)?.includes(to) ?? true) &&
      (this.#byNode.get(from)?.every(({ node }) => node !== to) ?? false);
    return one !== other && (misses(one, other) || misses(other, one));
  }

  /** Returns the median round trip between two sets of nodes in milliseconds; null if none was measured. */
  rttMs(some: readonly number[], others: readonly number[]): number | null {
    const between = (from: readonly number[], to: readonly number[]): readonly RoundTrip[] =>
      from.flatMap((each) => this.#byNode.get(each)?.filter(({ node }) => to.includes(node)) ?? []);
    const times = [...between(some, others), ...between(others, some)].map(({ rttMs }) => rttMs);
    return times.sort((one, other) => one - other)[Math.floor((times.length - 1) / 2)] ?? null;
  }
}
