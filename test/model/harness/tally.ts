/** Adds up what the turns of a soak have reported about each model. */

/** One model's turn. */
export interface Report {
  readonly name: string;
  /** Those that have passed. */
  readonly programs: number;
  /** By name: the programs in which it held. */
  readonly conditions: Readonly<Record<string, number>>;
  readonly failures: readonly { readonly seed: number; readonly error: string }[];
}

interface Total {
  readonly file: string;
  programs: number;
  readonly conditions: Record<string, number>;
}

export class Tally {
  readonly #totals = new Map<string, Total>();
  readonly #failures: string[] = [];

  add(file: string, { name, programs, conditions, failures }: Report): void {
    const total = this.#totals.get(name) ?? { file, programs: 0, conditions: {} };
    this.#totals.set(name, total);
    total.programs += programs;
    for (const [condition, count] of Object.entries(conditions))
      total.conditions[condition] = (total.conditions[condition] ?? 0) + count;
    for (const { seed, error } of failures)
      this.addFailure(`MODEL_SEED=${seed} MODEL_RUNS=1 npm test -- ${file}`, error.split("\n")[0]!);
  }

  addFailure(command: string, why: string): void {
    this.#failures.push(`FAILED: ${command}\n  ${why}`);
  }

  /**
   * The files that have a condition which has not held. Those with the fewest programs come first, because the last turn
   * of a round gets only the time that the others have left.
   */
  get filesInDebt(): string[] {
    const totals = [...this.#totals.values()].filter(({ conditions }) => Object.values(conditions).includes(0));
    totals.sort((one, other) => one.programs - other.programs);
    return [...new Set(totals.map(({ file }) => file))];
  }

  /** The soak passes only if there is none. */
  get problems(): string[] {
    const missed = [...this.#totals.values()].flatMap(({ file, conditions }) =>
      Object.keys(conditions)
        .filter((condition) => conditions[condition] === 0)
        .map((condition) => `MISSED: ${file}: ${condition}`),
    );
    return [...this.#failures, ...missed];
  }

  describe(): string[] {
    return [...this.#totals].flatMap(([name, { programs, conditions }]) => [
      `${name}: ${programs} programs`,
      ...Object.entries(conditions).map(([condition, count]) => `${String(count).padStart(7)}  ${condition}`),
    ]);
  }
}
