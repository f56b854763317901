/**
 * Takes the waiting lock requests of one session out of their queues just before their deadlines (lock rule 4).
 *
 * 1. If half of a timeout has passed and only one round trip is known, a `confirm` measures another. The first may have met a stall.
 * 2. About two round trips before its deadline, a request becomes due.
 * 3. The due requests share one command `dequeue`, which spares those that the log has granted meanwhile.
 * 4. If that command fails, as before its version is in force, the requests wait on, and are cancelled at their deadlines.
 *
 * Safety depends on nothing here.
 */
import { type Clock, RecentMax } from "@quorate/base";
import { addressOf, type Caller } from "@quorate/machine";

import { decodeResult, DEQUEUES_SINCE, encodeCommand } from "../machine/command.ts";
import { CONFIRMED_LIMIT } from "../machine/limits.ts";
import { LOCK_MACHINE } from "../machine/machine.ts";
import { unexpectedAnswerError } from "./errors.ts";
import { RoundTrips } from "./round-trips.ts";

/** The command is urgent, and must leave most of that lane to renewals and confirmations. */
const COMMANDS_MAX = 8;
/** Timers fire about this late. */
const TIMER_SLACK_MS = 2;
/** The pause after a failed command, as when its version is not in force yet. */
const PAUSE_MS = 10_000;

/** A waiting lock request with a deadline. */
export interface Waiter {
  readonly requestNumber: number;
  /** `leaving`: the log may have removed the lock request. `left`: it has. */
  state: "waiting" | "leaving" | "left";
  stopTimer: () => void;
}

export class Dequeuer {
  readonly #caller: Caller;
  readonly #clock: Clock;
  readonly #sessionEnded: AbortSignal;
  /** With the time at which each should have been sent. */
  readonly #due = new Map<Waiter, number>();
  /** From the due time of a lock request to the reply. Under load, that is longer than a round trip. */
  readonly #delays = new RecentMax();
  #delayNotedMs = -Infinity;
  readonly #roundTrips = new RoundTrips();
  /** Resolves when the `confirm` that measures a round trip has ended. */
  #probe: Promise<void> | null = null;
  #commandCount = 0;
  #pausedToMs = -Infinity;

  constructor(caller: Caller, clock: Clock, sessionEnded: AbortSignal) {
    this.#caller = caller;
    this.#clock = clock;
    this.#sessionEnded = sessionEnded;
  }

  /** Must be called with the reply to a command that was sent at `sentMs`. */
  noteReply(sentMs: number, measurement: "exact" | "upper-bound" = "exact"): void {
    if (measurement === "exact") this.#roundTrips.add(sentMs, this.#clock.nowMs());
    else this.#roundTrips.addUpperBound(sentMs, this.#clock.nowMs());
  }

  /** Call `remove` when the wait is over. */
  add(requestNumber: number, deadlineMs: number, timeoutMs: number): Waiter {
    const waiter: Waiter = { requestNumber, state: "waiting", stopTimer: () => undefined };
    const check = (plannedMs: number): void => {
      const nowMs = this.#clock.nowMs();
      const leftMs = deadlineMs - nowMs;
      const leadMs = this.#chooseLeadMs(timeoutMs, nowMs);
      if (leftMs > leadMs + TIMER_SLACK_MS) {
        // The lead may change meanwhile, so the timer approaches it in steps.
        const pauseMs = leftMs - Math.max(leadMs, leftMs / 4);
        waiter.stopTimer = this.#clock.after(pauseMs, () => check(nowMs + pauseMs));
      } else if (this.#due.set(waiter, plannedMs).size === 1) this.#clock.endOfTurn(() => this.#sendDue());
    };
    const checkWhenReliable = async (): Promise<void> => {
      let isRemoved = false;
      waiter.stopTimer = () => void (isRemoved = true);
      if (!this.#roundTrips.isReliable) await (this.#probe ??= this.#measure(requestNumber));
      if (!isRemoved && this.#roundTrips.isReliable) check(this.#clock.nowMs());
    };
    const halfTimeInMs = Math.max(0, deadlineMs - timeoutMs / 2 - this.#clock.nowMs());
    waiter.stopTimer = this.#clock.after(halfTimeInMs, () => void checkWhenReliable());
    return waiter;
  }

  remove(waiter: Waiter): void {
    waiter.stopTimer();
    this.#due.delete(waiter);
  }

  async #measure(requestNumber: number): Promise<void> {
    const command = encodeCommand({ kind: "confirm", claims: [requestNumber] });
    const sentMs = this.#clock.nowMs();
    try {
      await this.#caller.call(LOCK_MACHINE, command, { timeoutMs: 0, signal: this.#sessionEnded });
      this.noteReply(sentMs);
    } catch {
      // The present waiters stay until the `cancel` at their deadlines, and the next one measures again.
      this.#probe = null;
    }
  }

  /** The limits keep a wrong estimate from taking much of the timeout. */
  #chooseLeadMs(timeoutMs: number, nowMs: number): number {
    const expectedMs = Math.min(2 * this.#roundTrips.estimateMs, timeoutMs / 4);
    return Math.max(expectedMs, Math.min(1.5 * this.#delays.read(nowMs), timeoutMs / 2));
  }

  #sendDue(): void {
    if (this.#clock.nowMs() < this.#pausedToMs) this.#due.clear();
    while (this.#due.size > 0 && this.#commandCount < COMMANDS_MAX) {
      const waiters = [...this.#due.keys()].slice(0, CONFIRMED_LIMIT.value);
      const dueMs = this.#due.get(waiters[0]!)!;
      for (const waiter of waiters) {
        this.#due.delete(waiter);
        waiter.state = "leaving";
      }
      void this.#send(waiters, dueMs);
    }
  }

  async #send(waiters: readonly Waiter[], dueMs: number): Promise<void> {
    const command = encodeCommand({
      kind: "dequeue",
      claims: waiters.map(({ requestNumber }) => requestNumber),
    });
    const options = { timeoutMs: 0, signal: this.#sessionEnded };
    this.#commandCount += 1;
    try {
      const reply = await this.#caller.call(addressOf(LOCK_MACHINE, DEQUEUES_SINCE), command, options);
      const result = decodeResult(reply.bytes);
      if (result.kind !== "confirmed") throw unexpectedAnswerError("dequeue", result.kind);
      waiters.forEach(
        (waiter, index) => (waiter.state = result.statuses[index]?.state === "none" ? "left" : "waiting"),
      );
      this.#noteDelay(dueMs);
    } catch {
      // Whatever the error, the `cancel` at the deadline does the job instead.
      for (const waiter of waiters) waiter.state = "waiting";
      this.#pausedToMs = this.#clock.nowMs() + PAUSE_MS;
    }
    this.#commandCount -= 1;
    this.#sendDue();
  }

  /** The estimate at most doubles in each round trip, so one outage hardly changes it. */
  #noteDelay(dueMs: number): void {
    if (dueMs < this.#delayNotedMs) return;
    const nowMs = this.#clock.nowMs();
    const limitMs = 2 * Math.max(this.#roundTrips.estimateMs, this.#delays.read(nowMs), TIMER_SLACK_MS);
    this.#delays.add(Math.min(nowMs - dueMs, limitMs), nowMs);
    this.#delayNotedMs = nowMs;
  }
}
