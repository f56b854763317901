import { type KeyRange, type Refused, refused } from "./command.ts";
import type { KeyState } from "./key-state.ts";
import { toBounds } from "./range.ts";
import type { Store } from "./store.ts";

/** A compared value counts as one more key for each full unit of this many bytes. */
const BYTES_PER_KEY = 1024;

/**
 * Reads the ranges of one command or query, and limits how many keys it reads in all of them
 * together. Every replica applies every command, so a longer one would block the whole cluster.
 */
export class RangeScan {
  readonly #store: Store;
  readonly #keysMax: number;
  #keyCount = 0;

  constructor(store: Store, keysMax: number) {
    this.#store = store;
    this.#keysMax = keysMax;
  }

  /**
   * Yields the present keys of a range, like `Store.statesIn`. Stops early if the limit is exceeded,
   * so the caller must call `findRefusal` before it uses the result.
   */
  *statesIn(range: KeyRange, after: string, descending: boolean): Generator<KeyState, void, undefined> {
    if (this.#keyCount > this.#keysMax) return;
    for (const state of this.#store.statesIn(toBounds(range), after, descending)) {
      this.#keyCount += 1;
      if (this.#keyCount > this.#keysMax) return;
      yield state;
    }
  }

  countComparedBytes(bytes: number): void {
    this.#keyCount += Math.floor(bytes / BYTES_PER_KEY);
  }

  /** Returns the refusal of the command or query if the limit is exceeded, otherwise null. */
  findRefusal(): Refused | null {
    return this.#keyCount > this.#keysMax ? refused("TOO_MANY", "keys in ranges", this.#keyCount, this.#keysMax) : null;
  }
}
