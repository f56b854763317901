/** Counts the runs of a model test in which each of its rare conditions held. */
import assert from "node:assert/strict";

export class Conditions {
  /** The runs in which each condition held, by its name. */
  readonly #runs: Map<string, Set<number>>;
  #runCount = 0;

  constructor(names: readonly string[] = []) {
    this.#runs = new Map(names.map((name) => [name, new Set()]));
  }

  get counts(): Record<string, number> {
    return Object.fromEntries([...this.#runs].map(([name, runs]) => [name, runs.size]));
  }

  /** Returns the function by which a new run records that a condition holds. */
  beginRun(): (name: string) => void {
    const run = ++this.#runCount;
    return (name) => {
      const runs = this.#runs.get(name);
      assert.ok(runs !== undefined, `"${name}" is not among the conditions of this model`);
      runs.add(run);
    };
  }
}
