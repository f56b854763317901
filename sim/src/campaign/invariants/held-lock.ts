import { QuorateError } from "@quorate/base";
import type { HeldLock, HeldLockState } from "@quorate/lock";
import type { Report } from "../../world/facts/catalogue.ts";

/** For each state of a held lock, the states that may come next. */
const NEXT_STATES: Readonly<Record<HeldLockState, readonly HeldLockState[]>> = {
  held: ["jeopardy", "lost", "released"],
  jeopardy: ["held", "lost", "released"],
  lost: [],
  released: [],
};

/** Checks I6 for one held lock: its properties, methods and events always agree. */
export class HeldLockChecker {
  readonly #report: Report;
  readonly #held: Pick<HeldLock, "names" | "token" | "state" | "signal" | "onState" | "remainingMs" | "assertHeld">;
  readonly #who: string;
  #state: HeldLockState;

  constructor(report: Report, held: HeldLock, who: string) {
    this.#report = report;
    this.#held = held;
    this.#who = who;
    this.#state = held.state;
    held.onState((state) => {
      if (!NEXT_STATES[this.#state].includes(state))
        this.#reportViolation(`became ${state} after it was ${this.#state}`);
      this.#state = state;
    });
  }

  /** Queries the lock in every way and compares the answers. */
  checkConsistency(): void {
    const { state, signal } = this.#held;
    if (state !== this.#state) this.#reportViolation(`is ${state}, but the last event said ${this.#state}`);
    if (signal.aborted !== (state === "lost"))
      this.#reportViolation(`is ${state}, but its signal ${signal.aborted ? "fired" : "did not fire"}`);
    // The lock may expire between two of these calls. So the remaining time is read both before and
    // after `assertHeld` is called.
    const beforeMs = this.#held.remainingMs();
    const isHeld = this.#isHeld();
    const afterMs = this.#held.remainingMs();
    if (isHeld && beforeMs === 0) this.#reportViolation("is held, but has no time left");
    if (!isHeld && afterMs > 0) this.#reportViolation(`is not held, but has ${afterMs} ms left`);
    if (isHeld && (state === "lost" || state === "released"))
      this.#reportViolation(`is ${state}, but assertHeld succeeds`);
  }

  #isHeld(): boolean {
    try {
      this.#held.assertHeld();
      return true;
    } catch (error) {
      if (error instanceof QuorateError && error.code === "LOCK_LOST") return false;
      throw error;
    }
  }

  #reportViolation(what: string): void {
    const { names, token } = this.#held;
    this.#report("I6", `${names.join(" and ")}, which ${this.#who} acquired with token ${token}, ${what}`);
  }
}
