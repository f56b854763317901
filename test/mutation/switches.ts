/** What the code that `withChanges` returns needs at run time. */
export class Switches {
  /** The number of the change that is on; 0 for none. */
  on = 0;
  /** The changes that would have given an expression another value. */
  readonly mattered = new Set<number>();
  readonly #lefts: unknown[] = [];

  always<T>(change: number, value: T): T {
    this.mattered.add(change);
    return value;
  }

  ifTrue<T>(change: number, value: T): T {
    return value ? this.always(change, value) : value;
  }

  ifFalse<T>(change: number, value: T): T {
    return value ? value : this.always(change, value);
  }

  left<T>(change: number, value: T): T {
    this.#lefts[change] = value;
    return value;
  }

  ifEqualToLeft<T>(change: number, value: T): T {
    return value === this.#lefts[change] ? this.always(change, value) : value;
  }
}
