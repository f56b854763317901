/** Counts the runs of a model test in which each of its rare conditions held. */
import assert from "node:assert/strict";

export class Conditions {
  /** By name. */
  readonly counts: Record<string, number>;
  #held = new Set<string>();

  constructor(names: readonly string[] = []) {
    this.counts = Object.fromEntries(names.map((name) => [name, 0]));
  }

  /** Returns the function by which a new run records that a condition holds. */
  beginRun(): (name: string) => void {
    const held = (this.#held = new Set());
    return (name) => {
      assert.ok(Object.hasOwn(this.counts, name), `"${name}" is not among the conditions of this model`);
      held.add(name);
    };
  }

  /** Counts the last run. Only one that was judged to its end says anything about its conditions. */
  endRun(): void {
    for (const name of this.#held) this.counts[name]! += 1;
  }
}
