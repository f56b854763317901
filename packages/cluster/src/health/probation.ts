import { type Clock, nextBackoffMs } from "@quorate/base";

const FIRST_MS = 120_000;
const LONGEST_MS = 3_600_000;

/**
 * The time after a fault during which a node should get no leaderships. Some faults show only while the node leads, so
 * each relapse doubles that time.
 */
export class Probation {
  readonly #clock: Pick<Clock, "nowMs">;
  #lengthMs = FIRST_MS;
  #endMs = -Infinity;
  #reason = "";

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** Empty unless the probation lasts. */
  get reason(): string {
    return this.#clock.nowMs() < this.#endMs ? this.#reason : "";
  }

  /** Begins the probation, or restarts it if it lasts. */
  noteFault(reason: string): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs >= this.#endMs + LONGEST_MS) this.#lengthMs = FIRST_MS;
    else if (nowMs >= this.#endMs) this.#lengthMs = nextBackoffMs(this.#lengthMs, LONGEST_MS);
    this.#endMs = nowMs + this.#lengthMs;
    this.#reason = reason;
  }
}
