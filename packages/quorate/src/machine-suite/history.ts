const SHOWN_STEPS = 5;

/** The last steps of a run. Their texts are made only for a failure. */
export class StepHistory {
  readonly #steps: (() => string)[] = [];

  add(describe: () => string): void {
    this.#steps.push(describe);
    if (this.#steps.length > SHOWN_STEPS) this.#steps.shift();
  }

  /** Returns the lines to append to the message of a failure. */
  describe(): string {
    if (this.#steps.length === 0) return "";
    return ["\nThe last steps, oldest first:", ...this.#steps.map((describe) => describe())].join("\n  ");
  }
}
