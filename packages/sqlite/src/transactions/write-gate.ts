/**
 * Lets plain writes wait for the transactions that have claimed a turn, which they would otherwise starve.
 *
 * Invariants:
 * - Writes leave in the order of their arrival.
 * - A write waits for at most half of its time limit, and is then sent anyway.
 */
import type { Clock } from "@quorate/base";
import { shareTimeLimit } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import type { Turns } from "../commands/write-lock.ts";

/** The writes that share one claim. */
interface WaitingWrites {
  readonly starts: Set<() => Promise<void>>;
  open(): void;
}

export class WriteGate {
  readonly #clock: Clock;
  readonly #turns: Turns;
  readonly #defaultTimeoutMs: number;
  #waiting: WaitingWrites | null = null;

  constructor(clock: Clock, turns: Turns, defaultTimeoutMs: number) {
    this.#clock = clock;
    this.#turns = turns;
    this.#defaultTimeoutMs = defaultTimeoutMs;
  }

  /** @param alwaysClaims - also keeps out of the way of a transaction whose claim this replica has not seen yet. */
  pass<T>(write: (options: CallOptions) => Promise<T>, options: CallOptions, alwaysClaims: boolean): Promise<T> {
    const { timeoutMs = this.#defaultTimeoutMs, signal } = options;
    const mustWait = alwaysClaims || this.#waiting !== null || this.#turns.isContended;
    if (!mustWait || signal?.aborted === true) return write(options);
    const remaining = shareTimeLimit(this.#clock, options, timeoutMs);
    const { starts, open } = (this.#waiting ??= this.#claim());
    return new Promise((resolve, reject) => {
      const cancel = timeoutMs === 0 ? null : this.#clock.after(Math.ceil(timeoutMs / 2), open);
      const start = (): Promise<void> => {
        cancel?.();
        signal?.removeEventListener("abort", abort);
        starts.delete(start);
        return write(remaining()).then(resolve, reject);
      };
      const abort = (): void => void start();
      signal?.addEventListener("abort", abort);
      starts.add(start);
    });
  }

  #claim(): WaitingWrites {
    const turn = this.#turns.claim(true);
    const waiting: WaitingWrites = {
      starts: new Set(),
      open: () => {
        if (this.#waiting !== waiting) return;
        this.#waiting = null;
        void Promise.all([...waiting.starts].map((start) => start())).then(turn.release);
      },
    };
    // If the claim fails, each write finds out for itself whether the log takes it.
    turn.granted.then(waiting.open, waiting.open);
    return waiting;
  }
}
