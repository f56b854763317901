/**
 * Keeps the acquisitions that a lock cannot serve in time away from the nodes (lock rule 5).
 *
 * 1. A client's waiting acquisitions with the same locks and the same timeout form a line.
 * 2. The line is overloaded once its waiters keep missing their deadlines although the lock passes on.
 * 3. An overloaded line admits only as many waiters as it got grants during the last timeout.
 * 4. That ends when the line is empty, when the lock stands still, or after a timeout without a surplus.
 *
 * Invariants:
 * - No acquisition is shed before others have missed their deadlines.
 * - An acquisition is sent at once or never, so grants stay in the order of arrival.
 * - Safety depends on nothing here.
 */
import type { Clock } from "@quorate/base";

import type { Want } from "../machine/claim.ts";

/** Misses must blame this many holders within one timeout. The end of a long hold explains two. */
const HOLDERS_MIN = 3;
/** One waiter takes the next grant, and the other keeps the lock busy until a new one has arrived. */
const WAITERS_MIN = 2;

export class Admission {
  readonly #clock: Clock;
  readonly #lines = new Map<string, Line>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns null if such acquisitions are never shed. Shared claims do not wait for each other. */
  findLine(wants: readonly Want[], timeoutMs: number): Line | null {
    const { mode, permits } = wants[0]!;
    if (timeoutMs === 0 || mode === "shared") return null;
    const key = JSON.stringify([timeoutMs, permits, ...wants.map(({ lock }) => lock)]);
    let line = this.#lines.get(key);
    if (line === undefined)
      this.#lines.set(key, (line = new Line(this.#clock, timeoutMs, () => this.#lines.delete(key))));
    return line;
  }
}

export class Line {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #onEmpty: () => void;
  #waiterCount = 0;
  /** The times of the grants during the last timeout, oldest first. */
  readonly #grantsMs: number[] = [];
  /** The last holders that misses have blamed, and when each was first blamed. */
  #blamed: readonly { readonly token: number; readonly atMs: number }[] = [];
  #overloadedToMs = -Infinity;

  constructor(clock: Clock, timeoutMs: number, onEmpty: () => void) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#onEmpty = onEmpty;
  }

  /** Returns false if the acquisition is shed. Otherwise, call `leave` when it ends. */
  enter(): boolean {
    const nowMs = this.#clock.nowMs();
    while ((this.#grantsMs[0] ?? nowMs) < nowMs - this.#timeoutMs) this.#grantsMs.shift();
    if (nowMs < this.#overloadedToMs && this.#waiterCount >= Math.max(WAITERS_MIN, this.#grantsMs.length)) {
      this.#overloadedToMs = nowMs + this.#timeoutMs;
      return false;
    }
    this.#waiterCount += 1;
    return true;
  }

  leave(): void {
    this.#waiterCount -= 1;
    if (this.#waiterCount === 0) this.#onEmpty();
  }

  noteGrant(): void {
    this.#grantsMs.push(this.#clock.nowMs());
  }

  /** A waiter has missed its deadline while the lock was held under the fencing token `token`. */
  noteMiss(token: number): void {
    const nowMs = this.#clock.nowMs();
    const known = this.#blamed.find((each) => each.token === token);
    if (known === undefined) {
      const recent = this.#blamed.filter(({ atMs }) => nowMs - atMs < this.#timeoutMs);
      this.#blamed = [...recent, { token, atMs: nowMs }].slice(-HOLDERS_MIN);
      if (this.#blamed.length === HOLDERS_MIN) this.#overloadedToMs = nowMs + this.#timeoutMs;
    } else if (nowMs - known.atMs > this.#timeoutMs / 2) {
      // A long hold says nothing about the rate of grants after it.
      this.#overloadedToMs = -Infinity;
    }
  }
}
