import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import type { Clock } from "@quorate/base";
import { VirtualTime } from "../sim/src/world/virtual-time.ts";

/** A wait for a condition fails after so many timers. */
const TIMERS_MAX = 1_000;
const POLL_MS_MAX = 250;
/** The clocks have different origins, so that code which mixes them up fails. */
const UPTIME_AHEAD_MS = 70_000;

/**
 * A clock that a test controls. `pass`, `until` and `finish` advance it, and let promise chains of any length end between
 * two timers. `freeze`, `sleep` and `step` are faults.
 */
export class TestClock implements Clock {
  wallAheadMs = 1_000_000;
  #uptimeAheadMs = UPTIME_AHEAD_MS;
  /** The queue's time is that of its last event. This one is ahead of it after `pass` and `freeze`. */
  #advancedToMs = 0;
  readonly #queue = new VirtualTime();
  readonly #pending = new Set<{ readonly isBackground: boolean }>();

  nowMs = (): number => Math.max(this.#queue.nowMs, this.#advancedToMs);
  uptimeMs = (): number => this.nowMs() + this.#uptimeAheadMs;
  wallMs = (): number => this.nowMs() + this.wallAheadMs;
  endOfTurn = (run: () => void): void => this.#queue.at(this.nowMs(), run);

  after(ms: number, run: () => void, isBackground = false): () => void {
    const timer = { isBackground };
    this.#pending.add(timer);
    this.#queue.at(this.nowMs() + ms, () => this.#pending.delete(timer) && run());
    return () => void this.#pending.delete(timer);
  }

  get timers(): number {
    return this.#pending.size;
  }

  /** Whether a timer would keep a real process alive. */
  get keepsProcessAlive(): boolean {
    return [...this.#pending].some(({ isBackground }) => !isBackground);
  }

  /** Advances all clocks by `ms`, and runs every timer at its time. */
  async pass(ms = 0): Promise<void> {
    const endMs = this.nowMs() + ms;
    for (await setImmediate(); this.#queue.nextMs <= endMs; await setImmediate()) this.#queue.step();
    this.#advancedToMs = Math.max(this.#advancedToMs, endMs);
  }

  /** Runs everything that is due now, including what that schedules for now. */
  settle(): Promise<void> {
    return this.pass(0);
  }

  /** Lets time pass until `promise` settles. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const note = (): void => void (isSettled = true);
    promise.then(note, note);
    await this.until(() => isSettled);
    return promise;
  }

  /** Lets time pass until `isTrue` returns true. */
  async until(isTrue: () => unknown): Promise<void> {
    const eventsMax = this.#queue.eventsRun + TIMERS_MAX;
    for (await setImmediate(); !isTrue(); await setImmediate()) {
      assert.ok(this.#queue.nextMs < Infinity, `never true: ${String(isTrue)}`);
      assert.ok(this.#queue.eventsRun < eventsMax, "the timers never end");
      this.#queue.step();
    }
  }

  /** A blocked or stopped process: all clocks advance by `ms`, but no timer runs. */
  freeze(ms: number): void {
    this.#advancedToMs = this.nowMs() + ms;
  }

  /** A suspended machine: the monotonic clock stops, and the others advance by `ms`. */
  sleep(ms: number): void {
    this.wallAheadMs += ms;
    this.#uptimeAheadMs += ms;
  }

  /** Changes only the wall clock, as when somebody sets it, or corrects it after the host has paused a virtual machine. */
  step(ms: number): void {
    this.wallAheadMs += ms;
  }

  /** Asserts that a wait for the moment `ms` has ended at the first poll after it, whatever the interval is. */
  assertSoonAfter(ms: number): void {
    const lateMs = this.nowMs() - ms;
    assert.ok(lateMs >= 0 && lateMs < POLL_MS_MAX, `${this.nowMs()} ms is not soon after ${ms} ms`);
  }
}
