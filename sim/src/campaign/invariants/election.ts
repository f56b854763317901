import type { Leader } from "@quorate/lock";
import type { LockHistory } from "../ghost/lock-past.ts";
import type { Report } from "../../world/facts/catalogue.ts";

/**
 * Checks the notifications of one election observer (J7). Every reported leader must have led, and
 * the leaders must be reported in the order in which they led.
 */
export class ElectionChecker {
  readonly #report: Report;
  readonly #history: LockHistory;
  readonly #lock: string;
  readonly #who: string;
  /** The step of the lock history at which the last reported leader led. */
  #lastStep = 0;

  constructor(report: Report, history: LockHistory, lock: string, who: string) {
    this.#report = report;
    this.#history = history;
    this.#lock = lock;
    this.#who = who;
  }

  reported(leader: Leader | null): void {
    const at = this.#history.findStepWithLeader(this.#lastStep, this.#lock, leader);
    if (at !== null) {
      this.#lastStep = at;
      return;
    }
    const what =
      leader === null ? "that there is no leader" : `that session ${leader.session} leads with token ${leader.token}`;
    this.#report(
      "J7",
      `${this.#who} was notified ${what} in ${this.#lock}, but this was not true at any time since its last notification`,
    );
  }
}
