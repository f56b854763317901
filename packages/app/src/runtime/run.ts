import type { CallState } from "./call-state.ts";
import { copyValue, objectsIn } from "./copy-value.ts";
import { Trace } from "./trace.ts";

/** One run of a method, query or migration, after its function has returned or thrown. */
export interface Run {
  readonly hasFailed: boolean;
  /** Whether its objects go into a stored state, so that a cache should not keep them. */
  readonly isMethod: boolean;
  /** Returns the function's own objects that are or were in the state, or are in its answer. */
  findInserted(): ReadonlySet<object>;
  findWritten(): Trace;
  /** @param hasChangedConstant - if so, the outcome must not refer to a constant any more. */
  end(hasChangedConstant: boolean): void;
}

export class MethodRun implements Run {
  hasFailed = true;
  readonly isMethod = true;
  readonly state: CallState;

  constructor(state: CallState) {
    this.state = state;
  }

  findInserted(): ReadonlySet<object> {
    return this.state.findInserted();
  }

  findWritten(): Trace {
    const { keys, values } = this.state.findWritten();
    return new Trace(values, keys);
  }

  end(): void {
    this.state.end();
  }
}

/** The run of a query or migration. */
export class AnsweringRun implements Run {
  readonly hasFailed: boolean = false;
  readonly isMethod = false;
  #answer: unknown;
  readonly #error: unknown;

  constructor(compute: () => unknown) {
    try {
      this.#answer = compute();
    } catch (error) {
      this.hasFailed = true;
      this.#error = error;
    }
  }

  /** Returns what the function has returned, or throws what it has thrown. */
  takeAnswer(): unknown {
    if (this.hasFailed) throw this.#error;
    return this.#answer;
  }

  findInserted(): ReadonlySet<object> {
    return objectsIn(this.#answer);
  }

  findWritten(): Trace {
    return new Trace(typeof this.#answer === "number" ? [] : [this.#answer]);
  }

  end(hasChangedConstant: boolean): void {
    if (hasChangedConstant) this.#answer = copyValue(this.#answer);
  }
}
