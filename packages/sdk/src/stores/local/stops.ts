import type { ReplicaState } from "./replica-state.ts";

/** `met`: the store has been given exactly the entries up to the stop. `dropped`: it is being replaced or closed. */
export type StopEnd = "met" | "passed" | "dropped";

interface Stop {
  readonly index: number;
  readonly run: (end: StopEnd) => void;
}

/**
 * The entries after which a batch must end, so that a digest or a snapshot can be taken there. The methods of a store
 * take turns, so one that is called when a stop is met sees the state at that entry.
 */
export class Stops {
  /** The last entry that the store has been given, or that is not for it. */
  passed = 0;
  readonly #state: ReplicaState;
  readonly #stops = new Set<Stop>();

  constructor(state: ReplicaState) {
    this.#state = state;
  }

  get next(): number {
    let next = Infinity;
    for (const { index } of this.#stops) next = Math.min(next, index);
    return next;
  }

  /** Returns a function that cancels the stop. */
  add(index: number, run: Stop["run"]): () => void {
    const stop = { index, run };
    this.#stops.add(stop);
    this.endDue();
    return () => void this.#stops.delete(stop);
  }

  pass(index: number): void {
    this.passed = index;
    this.endDue();
  }

  /** Must also be called when the replica begins to load. */
  endDue(): void {
    const { isOnLog } = this.#state;
    for (const stop of this.#stops) {
      if (isOnLog && stop.index > this.passed) continue;
      this.#stops.delete(stop);
      if (isOnLog) stop.run(this.passed === stop.index ? "met" : "passed");
      else stop.run("dropped");
    }
  }
}
