/** `met`: the store has been given exactly the entries up to the stop. `loading`: it is being replaced. */
export type StopEnd = "met" | "passed" | "loading";

interface Stop {
  readonly index: number;
  readonly run: (end: StopEnd) => void;
}

/**
 * The entries after which a batch must end, so that a digest or a snapshot can be taken there. The methods of a store
 * take turns, so one that is called when a stop is met sees the state at that entry.
 */
export class Stops {
  /** The last entry that the store has been given, or that is not for it; null while the store is being replaced. */
  passed: number | null = null;
  readonly #stops = new Set<Stop>();

  get next(): number {
    let next = Infinity;
    for (const { index } of this.#stops) next = Math.min(next, index);
    return next;
  }

  /** Returns a function that cancels the stop. */
  add(index: number, run: Stop["run"]): () => void {
    const stop = { index, run };
    this.#stops.add(stop);
    this.pass(this.passed);
    return () => void this.#stops.delete(stop);
  }

  pass(index: number | null): void {
    this.passed = index;
    for (const stop of this.#stops) {
      if (index !== null && stop.index > index) continue;
      this.#stops.delete(stop);
      stop.run(index === null ? "loading" : index === stop.index ? "met" : "passed");
    }
  }
}
