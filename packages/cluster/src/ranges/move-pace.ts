import { backoffMs } from "@quorate/base";
import { PATIENCE_MS_MIN } from "@quorate/keyed";
import { SLICE_BYTES } from "./slice-move.ts";

/** Its export still fits into one command. */
const CALM_SLICE_BYTES_MAX = 1 << 20;
/** A slice grows only if it took less than half of this time, and shrinks if it took longer. */
const SLICE_MS_MAX = 200;
/** Round trips and syncs take their time at any size. So a slice may also take this many times as long as the fastest. */
const SLOWDOWN_MAX = 4;
/** Up to this rate, few calls wait for a large slice. Each slice costs about ten requests, whatever its size. */
const CALM_COMMANDS_PER_MS = 0.5;
/** A slice causes some commands itself, and sessions are renewed. */
const IDLE_COMMANDS_MAX = 8;
/**
 * Each step of a slice queues behind the commands of clients. With slices of a fixed size, a saturated group
 * would give away almost nothing.
 */
const BYTES_PER_COMMAND = 512;
const BUSY_SLICE_BYTES_MAX = 4 << 20;
const REST_MS_MAX = 100;
/** A bulk import has few commands, but many bytes. A slice takes this many times as much as the source has grown. */
const GROWTH_FACTOR = 4;
const GROWING_SLICE_BYTES_MAX = 8 << 20;
/** A transaction with keys all over the range waits for every slice. So one that takes longer is followed by a long rest. */
const HOLD_MS = 1_000;
const MISSES_MAX = 4;

/** What has happened at the source of a move, and on the node that runs it. */
export interface MoveLoad {
  /** Counters of commands. */
  readonly onNode: number;
  readonly atSource: number;
  /** The size of the source, plus all that the move has taken from it. */
  readonly bytes: number;
}

/** Chooses the size of each slice and the rest after it. A move yields to clients, and otherwise runs at full speed. */
export class MovePace {
  readonly #restPercent: number;
  #last: MoveLoad | null = null;
  #isIdle = false;
  /** Whether the load is light enough for slices to grow. */
  #isCalm = false;
  #lastTookMs = 0;
  #leastTookMs = Infinity;
  #bytesForCommands = SLICE_BYTES;
  #bytesForGrowth = 0;
  /** The largest slice that is likely to move within `HOLD_MS`, or twice the time of the fastest. */
  #bytesInTime = SLICE_BYTES;
  #leastHeldMs = Infinity;
  #heldMs = 0;
  /** Rises while slices run out of time. Each miss halves the next slice, and doubles the time of an attempt. */
  misses = 0;

  constructor(restPercent: number) {
    this.#restPercent = restPercent;
  }

  get sliceBytes(): number {
    return this.reduce(Math.max(this.#bytesForCommands, Math.min(this.#bytesForGrowth, this.#bytesInTime)));
  }

  /** Returns a size of a slice, reduced for the misses. */
  reduce(bytes: number): number {
    return Math.max(SLICE_BYTES, bytes >> this.misses);
  }

  /** Must be called before each slice. */
  noteLoad(load: MoveLoad): void {
    const last = this.#last;
    this.#last = load;
    if (last === null) return;
    const atSource = load.atSource - last.atSource;
    const commands = Math.max(load.onNode - last.onNode, atSource);
    this.#isIdle = commands <= IDLE_COMMANDS_MAX;
    this.#isCalm = commands <= IDLE_COMMANDS_MAX + CALM_COMMANDS_PER_MS * Math.min(HOLD_MS, this.#lastTookMs);
    const fairBytes = Math.min(BUSY_SLICE_BYTES_MAX, atSource * BYTES_PER_COMMAND);
    if (!this.#isCalm) this.#bytesForCommands = Math.max(SLICE_BYTES, fairBytes);
    // Writers that have waited for the last slice hide their demand.
    const wantedBytes = Math.max(Math.floor(0.8 * this.#bytesForGrowth), GROWTH_FACTOR * (load.bytes - last.bytes));
    this.#bytesForGrowth = Math.min(GROWING_SLICE_BYTES_MAX, wantedBytes);
  }

  noteMiss(): void {
    this.misses = Math.min(MISSES_MAX, this.misses + 1);
  }

  /** Must be called when a slice has moved. The wait for its reservation does not count, because it delays no writer. */
  noteHeld(heldMs: number): void {
    this.#heldMs = heldMs;
    this.#leastHeldMs = Math.min(this.#leastHeldMs, heldMs);
    // On a busy node even a small slice takes long, because its steps queue. Many of them would delay writers more.
    const allowedMs = Math.max(HOLD_MS, 2 * this.#leastHeldMs);
    this.#bytesInTime = Math.floor(this.sliceBytes * Math.min(4, allowedMs / Math.max(1, heldMs)));
  }

  /** Returns the rest after a slice, in milliseconds. */
  endSlice(tookMs: number): number {
    if (this.misses > 0 && 4 * tookMs < backoffMs(PATIENCE_MS_MIN, this.misses)) this.misses--;
    this.#lastTookMs = tookMs;
    this.#leastTookMs = Math.min(this.#leastTookMs, tookMs);
    if (this.#isCalm) this.#resize(tookMs);
    const restMs = (tookMs * this.#restPercent) / 100;
    if (this.#heldMs > HOLD_MS) return Math.min(HOLD_MS, restMs);
    return this.#isIdle || this.#bytesForGrowth > SLICE_BYTES ? 0 : Math.min(REST_MS_MAX, restMs);
  }

  #resize(tookMs: number): void {
    const bytes = this.#bytesForCommands;
    const allowedMs = Math.min(HOLD_MS, Math.max(SLICE_MS_MAX, SLOWDOWN_MAX * this.#leastTookMs));
    if (tookMs > allowedMs) this.#bytesForCommands = Math.max(SLICE_BYTES, Math.floor(bytes / 2));
    else if (2 * tookMs < allowedMs) this.#bytesForCommands = Math.min(CALM_SLICE_BYTES_MAX, 2 * bytes);
  }
}
