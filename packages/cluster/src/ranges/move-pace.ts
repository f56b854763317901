import { SLICE_BYTES } from "./slice-move.ts";

/** Its export still fits into one command. */
const IDLE_SLICE_BYTES_MAX = 1 << 20;
/** A slice grows only if it took less than half of this time, and shrinks if it took longer. */
const SLICE_MS_MAX = 200;
/** A slice causes some commands itself, and sessions are renewed. */
const IDLE_COMMANDS_MAX = 8;
/**
 * Each step of a slice queues behind the commands of clients. With slices of a fixed size, a saturated group
 * would give away almost nothing.
 */
const BYTES_PER_COMMAND = 512;
const BUSY_SLICE_BYTES_MAX = 4 << 20;
const REST_MS_MAX = 100;

/** Chooses the size of each slice and the rest after it. A move yields to clients, and otherwise runs at full speed. */
export class MovePace {
  readonly #restPercent: number;
  #last: { readonly onNode: number; readonly atSource: number } | null = null;
  #isIdle = false;
  sliceBytes: number = SLICE_BYTES;

  constructor(restPercent: number) {
    this.#restPercent = restPercent;
  }

  /** Must be called before each slice, with counters of the commands on this node and at the source. */
  noteLoad(onNode: number, atSource: number): void {
    const last = this.#last;
    this.#last = { onNode, atSource };
    if (last === null) return;
    this.#isIdle = Math.max(onNode - last.onNode, atSource - last.atSource) <= IDLE_COMMANDS_MAX;
    const fairBytes = Math.min(BUSY_SLICE_BYTES_MAX, (atSource - last.atSource) * BYTES_PER_COMMAND);
    if (!this.#isIdle) this.sliceBytes = Math.max(SLICE_BYTES, fairBytes);
  }

  /** Returns the rest after a slice, in milliseconds. */
  endSlice(tookMs: number): number {
    if (!this.#isIdle) return Math.min(REST_MS_MAX, (tookMs * this.#restPercent) / 100);
    if (tookMs > SLICE_MS_MAX) this.sliceBytes = Math.max(SLICE_BYTES, this.sliceBytes / 2);
    else if (2 * tookMs < SLICE_MS_MAX) this.sliceBytes = Math.min(IDLE_SLICE_BYTES_MAX, 2 * this.sliceBytes);
    return 0;
  }
}
