import { type Loss, nameRoom, splitRoomKey } from "@quorate/app";
import type { StatusFields } from "@quorate/client";
import type { NodeContext } from "../runtime/node-context.ts";
import { FAST_MS_MAX, type Lane } from "./runner-pool.ts";

/** Code stays out of the fast runner, and in the status, until it has been fine for this long. */
const SLOW_MS = 60_000;
/** Longer than the pause before a failed timer runs again. */
const FAILED_TIMER_MS = 150_000;
/** A function that is slow in so many rooms is on trial in all others. */
const TRIAL_ROOMS_MIN = 3;
/** One whose calls have ended slowly in so many rooms, without a fast call between, needs no further trials. */
const STREAK_ROOMS_MIN = 10;
const SLOW_ROOMS_MAX = 1_000;
/** Work in portions may take long. But a timer that never advances must not fill the log in silence. */
const ENDLESS_MS = 30_000;
const TIMERS_MAX = 10_000;
const WARNING_PAUSE_MS = 10_000;

/** One call or read, over all the runners that it has met. */
export interface Attempts {
  isSlow: boolean;
  deaths: number;
}

interface SlowFunction {
  /** When it was last slow in each room, the oldest first. */
  readonly rooms: Map<string, number>;
  /** See `STREAK_ROOMS_MIN`. */
  readonly streak: Set<string>;
  lastMs: number;
}

/** Knows which deployed code is slow or failing on this node, and what follows from the end of a runner. */
export class CodeHealth {
  lostRunners = 0;
  readonly #context: NodeContext;
  /** By the name of the room and of the function. */
  readonly #slow = new Map<string, SlowFunction>();
  readonly #failedTimers = new Map<string, { readonly reason: string; readonly atMs: number }>();
  /** The timers that were still due after their last firing. */
  readonly #dueTimers = new Map<string, { readonly sinceMs: number; readonly atMs: number }>();
  #lastLoss = { why: "", atMs: -Infinity };
  #unloadable = { why: "", atMs: -Infinity };
  #recurringStallMs = -Infinity;
  readonly #warnedMs = new Map<string, number>();

  constructor(context: NodeContext) {
    this.#context = context;
  }

  laneOf(key: string, name: string): Lane {
    if (this.#slow.size === 0) return "fast";
    this.#forgetOld(this.#slow, ({ lastMs }) => lastMs, SLOW_MS);
    const slow = this.#slow.get(functionOf(key, name));
    if (slow === undefined) return "fast";
    const ageMs = this.#context.clock.nowMs() - (slow.rooms.get(key) ?? -Infinity);
    if (ageMs < SLOW_MS || slow.streak.size >= STREAK_ROOMS_MIN) return "slow";
    return slow.rooms.has(key) || slow.rooms.size >= TRIAL_ROOMS_MIN ? "trial" : "fast";
  }

  /** Must be called for each answer. */
  noteTime(key: string, name: string, lane: Lane, tookMs: number): void {
    if (lane === "fast") return;
    if (lane === "trial" || tookMs <= FAST_MS_MAX) return this.#slow.get(functionOf(key, name))?.streak.clear();
    const { streak } = this.#noteSlow(key, name);
    if (streak.size < STREAK_ROOMS_MIN) streak.add(key);
  }

  /** Returns whether a call that a runner has stopped gets another attempt. */
  mayRetry(attempts: Attempts, { isCertain }: Extract<Loss, { kind: "stopped" }>, key: string, name: string): boolean {
    const wasSlow = attempts.isSlow;
    attempts.isSlow = true;
    if (wasSlow || isCertain) this.#noteSlow(key, name);
    return !wasSlow || (!isCertain && ++attempts.deaths < 2);
  }

  noteLoss(why: string): void {
    this.lostRunners++;
    this.#lastLoss = { why, atMs: this.#context.clock.nowMs() };
    this.#warn("runner-lost", `a runner of the application has ended, because ${why}. Its other calls run again`);
  }

  noteRecurringStall(): void {
    this.#recurringStallMs = this.#context.clock.nowMs();
  }

  /** Faults of the code do not count. They would make all nodes unready, and so block the deploy of a correction. */
  get whyNotReady(): string {
    const isRecent = this.#context.clock.nowMs() - this.#recurringStallMs < SLOW_MS;
    return isRecent ? "its runners stand still again and again" : "";
  }

  noteUnloadable(why: string): void {
    this.#unloadable = { why, atMs: this.#context.clock.nowMs() };
    this.#warn("runner-lost", `the application does not load on this node: ${why}`);
  }

  /** @param failure - empty if the timer has run. */
  noteTimer(key: string, failure: string, isStillDue: boolean): void {
    const atMs = this.#context.clock.nowMs();
    const sinceMs = this.#dueTimers.get(key)?.sinceMs ?? atMs;
    this.#dueTimers.delete(key);
    if (isStillDue) this.#dueTimers.set(key, { sinceMs, atMs });
    if (failure === "") {
      if (this.#failedTimers.size > 0) this.#failedTimers.delete(key);
      return;
    }
    this.#failedTimers.delete(key);
    this.#failedTimers.set(key, { reason: failure, atMs });
    if (this.#failedTimers.size > TIMERS_MAX) this.#failedTimers.delete(this.#failedTimers.keys().next().value!);
  }

  /** Whether the timer of a room was still due after its last firing. */
  isTimerDue(key: string): boolean {
    return this.#dueTimers.has(key);
  }

  /** Returns why a timer must pause, if it has stayed due through all its firings of a long time. */
  findEndlessness(key: string): string | undefined {
    this.#forgetOld(this.#dueTimers, ({ atMs }) => atMs, ENDLESS_MS / 4);
    const { sinceMs = 0, atMs = 0 } = this.#dueTimers.get(key) ?? {};
    return atMs - sinceMs < ENDLESS_MS ? undefined : `it has fired for ${ENDLESS_MS / 1_000} s, and is still due`;
  }

  get counts(): Readonly<Record<"failingTimers" | "slowMethods" | "lostRunners", number>> {
    this.#forgetOld(this.#slow, ({ lastMs }) => lastMs, SLOW_MS);
    this.#forgetOld(this.#failedTimers, ({ atMs }) => atMs, FAILED_TIMER_MS);
    return { failingTimers: this.#failedTimers.size, slowMethods: this.#slow.size, lostRunners: this.lostRunners };
  }

  status(): StatusFields {
    const { counts } = this;
    const isRecent = ({ atMs }: { readonly atMs: number }): boolean => this.#context.clock.nowMs() - atMs < SLOW_MS;
    const timers = [...this.#failedTimers].slice(-1).map(([key, { reason }]) => {
      const others = counts.failingTimers > 1 ? `, like those of ${counts.failingTimers - 1} other rooms` : "";
      return `the timer of ${nameRoom(key)} fails${others}: ${reason}. It runs again each minute. Deploy a correction`;
    });
    const problems = [
      ...(isRecent(this.#unloadable) ? [`the application does not load: ${this.#unloadable.why}`] : []),
      ...timers,
      ...[...this.#slow].slice(0, 5).map(([name, { rooms }]) => describeSlow(name, [...rooms.keys()].at(-1)!)),
      ...(isRecent(this.#lastLoss) ? [`a runner of the application has ended, because ${this.#lastLoss.why}`] : []),
    ];
    const lines = problems.map((problem) => problem.replaceAll("\n", " "));
    return { ...counts, ...(lines.length === 0 ? {} : { appProblems: lines.join("\n") }) };
  }

  #noteSlow(key: string, name: string): SlowFunction {
    const id = functionOf(key, name);
    const slow = this.#slow.get(id) ?? { rooms: new Map(), streak: new Set(), lastMs: 0 };
    if (!this.#slow.delete(id)) this.#warn("method-slow", describeSlow(id, key));
    this.#slow.set(id, slow);
    slow.lastMs = this.#context.clock.nowMs();
    slow.rooms.delete(key);
    slow.rooms.set(key, slow.lastMs);
    if (slow.rooms.size > SLOW_ROOMS_MAX) slow.rooms.delete(slow.rooms.keys().next().value!);
    return slow;
  }

  /** @param entries - the oldest first. */
  #forgetOld<T>(entries: Map<string, T>, timeOf: (entry: T) => number, ageMs: number): void {
    const nowMs = this.#context.clock.nowMs();
    for (const [name, entry] of entries) {
      if (nowMs - timeOf(entry) < ageMs) return;
      entries.delete(name);
    }
  }

  #warn(kind: "runner-lost" | "method-slow", what: string): void {
    const { clock, warn } = this.#context;
    if (clock.nowMs() - (this.#warnedMs.get(kind) ?? -Infinity) < WARNING_PAUSE_MS) return;
    this.#warnedMs.set(kind, clock.nowMs());
    warn(kind, what);
  }
}

export function functionOf(key: string, name: string): string {
  return `${splitRoomKey(key)[0]}.${name}`;
}

function describeSlow(name: string, key: string): string {
  return `${name} is slow, as in ${nameRoom(key)}. It needs more than ${FAST_MS_MAX} ms or too much memory, so its calls there run one at a time`;
}
