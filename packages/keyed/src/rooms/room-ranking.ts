import type { FullKeyedShape } from "./definition.ts";
import type { KeyStates } from "./key-states.ts";
import { withoutResultRows } from "./hidden-rows.ts";

type AnyShape = FullKeyedShape<unknown, unknown, unknown, unknown, unknown>;
export type RankingQuery = Extract<AnyShape["query"], { kind: "ranking" }>;
export type Ranking = Extract<AnyShape["answer"], { kind: "ranking" }>;

const RANKS = 8;
const SAMPLES_MAX = 2_048;
/** Sampling stops after this many changes without a query. */
const UNREAD_CHANGES_MAX = 200_000;
const SCANNED_KEYS_MAX = 2_000;

/** Finds the busiest rooms of one replica, and the largest of those in memory. It samples changes only while somebody asks. */
export class RoomRanking {
  #samples: (readonly [revision: number, key: string])[] = [];
  /** `#samples` has all changes after this revision. */
  #sampledFrom = 0;
  #changesLeft = 0;

  get isSampling(): boolean {
    return this.#changesLeft > 0;
  }

  noteChange(key: string, revision: number): void {
    if (!this.isSampling) return;
    if (--this.#changesLeft === 0) this.#samples = [];
    else if (this.#samples.push([revision, key]) === SAMPLES_MAX)
      this.#sampledFrom = this.#samples.splice(0, SAMPLES_MAX / 2).at(-1)![0];
  }

  read<State>(states: KeyStates<State>, { after, afterRevision }: RankingQuery, revision: number): Ranking {
    if (!this.isSampling) this.#sampledFrom = revision;
    this.#changesLeft = UNREAD_CHANGES_MAX;
    const from = Math.max(afterRevision, this.#sampledFrom);
    // Earlier changes are taken to be like those that were sampled.
    const weight = (revision - afterRevision) / (revision - from);
    const changes = new Map<string, number>();
    for (const [at, key] of this.#samples) if (at > from) changes.set(key, (changes.get(key) ?? 0) + weight);
    const sizes: [string, number][] = [];
    for (const stored of withoutResultRows((first) => states.cells.from(first), `${after}\0`))
      if (sizes.push([stored.key, states.cells.sizeOf(stored)]) === SCANNED_KEYS_MAX) break;
    const next = sizes.length === SCANNED_KEYS_MAX ? sizes.at(-1)![0] : "";
    return {
      kind: "ranking",
      rooms: states.size - states.resultRowCount,
      busiest: highest(changes),
      largest: highest(sizes),
      next,
    };
  }
}

/** Returns the first ranks. */
export function highest(entries: Iterable<readonly [string, number]>): (readonly [string, number])[] {
  return [...entries].sort(([, one], [, other]) => other - one).slice(0, RANKS);
}
