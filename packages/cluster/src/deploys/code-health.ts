import { type Loss, nameRoom, splitRoomKey } from "@quorate/app";
import type { StatusFields } from "@quorate/client";
import type { NodeContext } from "../runtime/node-context.ts";
import { FAST_MS_MAX } from "./runner-pool.ts";

/** Code stays in the second runner, and in the status, until it has been fine for this long. */
const SLOW_MS = 60_000;
/** Longer than the pause before a failed timer runs again. */
const FAILED_TIMER_MS = 150_000;
/** A function that is slow in so many rooms counts as slow in all. */
const SLOW_ROOMS_MIN = 3;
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
  /** At most `SLOW_ROOMS_MIN`. */
  readonly keys: Set<string>;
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
  readonly #warnedMs = new Map<string, number>();

  constructor(context: NodeContext) {
    this.#context = context;
  }

  isSlow(key: string, name: string): boolean {
    if (this.#slow.size === 0) return false;
    this.#forgetOld(this.#slow, ({ lastMs }) => lastMs, SLOW_MS);
    const keys = this.#slow.get(functionOf(key, name))?.keys;
    return keys !== undefined && (keys.size >= SLOW_ROOMS_MIN || keys.has(key));
  }

  /** Must be called for each answer of the second runner. */
  noteTime(key: string, name: string, tookMs: number): void {
    if (tookMs > FAST_MS_MAX) this.#noteSlow(key, name);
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
    if (failure === "") return void (this.#failedTimers.size > 0 && this.#failedTimers.delete(key));
    this.#failedTimers.delete(key);
    this.#failedTimers.set(key, { reason: failure, atMs });
    if (this.#failedTimers.size > TIMERS_MAX) this.#failedTimers.delete(this.#failedTimers.keys().next().value!);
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
      ...[...this.#slow].slice(0, 5).map(([name, { keys }]) => describeSlow(name, [...keys][0]!)),
      ...(isRecent(this.#lastLoss) ? [`a runner of the application has ended, because ${this.#lastLoss.why}`] : []),
    ];
    const lines = problems.map((problem) => problem.replaceAll("\n", " "));
    return { ...counts, ...(lines.length === 0 ? {} : { appProblems: lines.join("\n") }) };
  }

  #noteSlow(key: string, name: string): void {
    const id = functionOf(key, name);
    const slow = this.#slow.get(id) ?? { keys: new Set(), lastMs: 0 };
    if (!this.#slow.delete(id)) this.#warn("method-slow", describeSlow(id, key));
    this.#slow.set(id, slow);
    slow.lastMs = this.#context.clock.nowMs();
    if (slow.keys.size < SLOW_ROOMS_MIN) slow.keys.add(key);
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

function functionOf(key: string, name: string): string {
  return `${splitRoomKey(key)[0]}.${name}`;
}

function describeSlow(name: string, key: string): string {
  return `${name} is slow, as in ${nameRoom(key)}. It needs more than ${FAST_MS_MAX} ms or too much memory, so its calls run one at a time`;
}
