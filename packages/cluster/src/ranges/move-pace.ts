import { SLICE_BYTES } from "../transactions/slice-move.ts";

/** Its export still fits into one command. */
const IDLE_SLICE_BYTES_MAX = 1 << 20;
/** A slice grows only if it took less than half of this time, and shrinks if it took longer. */
const SLICE_MS_MAX = 200;
/** A slice causes some commands itself, and sessions are renewed. */
const IDLE_COMMANDS_MAX = 8;
const REST_MS_MAX = 100;

/** Chooses the size of each slice and the rest after it. A move yields to clients, and otherwise runs at full speed. */
export class MovePace {
  readonly #restPercent: number;
  #counters: readonly number[] = [];
  #isIdle = false;
  sliceBytes: number = SLICE_BYTES;

  constructor(restPercent: number) {
    this.#restPercent = restPercent;
  }

  /** Must be called before each slice, with counters of the commands with which the move competes. */
  noteLoad(counters: readonly number[]): void {
    this.#isIdle = counters.every((count, index) => count - (this.#counters[index] ?? -Infinity) <= IDLE_COMMANDS_MAX);
    this.#counters = counters;
    if (!this.#isIdle) this.sliceBytes = SLICE_BYTES;
  }

  /** Returns the rest after a slice, in milliseconds. */
  endSlice(tookMs: number): number {
    if (!this.#isIdle) return Math.min(REST_MS_MAX, (tookMs * this.#restPercent) / 100);
    if (tookMs > SLICE_MS_MAX) this.sliceBytes = Math.max(SLICE_BYTES, this.sliceBytes / 2);
    else if (2 * tookMs < SLICE_MS_MAX) this.sliceBytes = Math.min(IDLE_SLICE_BYTES_MAX, 2 * this.sliceBytes);
    return 0;
  }
}
