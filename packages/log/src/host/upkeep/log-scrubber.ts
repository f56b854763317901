import type { Clock } from "@quorate/base";
import type { Scrub, Wal } from "../../wal/group-log.ts";
import type { WalFault } from "../../wal/recovered.ts";
import { SCRUB_PERIOD_MS } from "./scrubber.ts";

/** The log is much shorter than the snapshots, and a bad block in it can cost the votes of all groups. */
const PAUSE_MS_MAX = 3_600_000;

/** Finds damage in the log while this process still knows what was written there (rule 58). */
export class LogScrubber {
  readonly #clock: Clock;
  readonly #wal: Wal;
  readonly #report: (fault: WalFault) => void;
  #scrub: Scrub | null = null;
  #lastMs: number;

  constructor(clock: Clock, wal: Wal, report: (fault: WalFault) => void) {
    this.#clock = clock;
    this.#wal = wal;
    this.#report = report;
    this.#lastMs = clock.nowMs();
  }

  /** Call at each tick. */
  tick(): void {
    const nowMs = this.#clock.nowMs();
    if (this.#scrub?.isDone === false) {
      this.#scrub.step();
      this.#lastMs = nowMs;
    } else if (nowMs - this.#lastMs >= Math.min(PAUSE_MS_MAX, SCRUB_PERIOD_MS.value)) {
      this.#scrub = this.#wal.beginScrub(this.#report);
      this.#lastMs = nowMs;
    }
  }
}
