/**
 * Decides when a worker watches its queue. Each worker that watches costs the nodes an event for each change, and a claim
 * for each new job. So surplus workers sleep.
 *
 * 1. A queue has `SEATS` seats, which are the permits of a semaphore. A worker with a seat stays awake.
 * 2. A worker without a seat stays awake as long as it wins a fair share of the jobs. Then it takes a free seat, or sleeps
 *    while it waits for one.
 * 3. A worker gives its seat up if jobs have been waiting for `BACKLOG_MS`, or if it stops. That wakes the next sleeper.
 * 4. The seats may belong to frozen or dead workers. So each sleeper checks the newest jobs now and then, and wakes if one
 *    stays unclaimed.
 *
 * The waits of steps 3 and 4 grow with the latency of the cluster. Otherwise a slow cluster would wake workers, and their
 * claims would make it slower still.
 *
 * Invariants:
 * - A worker sleeps only while others hold all seats.
 * - Safety depends on nothing here: claims alone decide who runs a job.
 */
import { forwardAbort, hasCode } from "@quorate/base";
import { dueDateIn, type JobKeys } from "@quorate/kv";
import type { HeldLock } from "@quorate/lock";
import type { Quorate } from "../connection.ts";
import { sleep } from "./holding.ts";
import { type RecipeTools, toolsOf } from "./tools.ts";

/** A busy semaphore cannot change its size, so another number needs another lock name. */
const SEATS = 2;
const SEAT_OPTIONS = { permits: { take: 1, of: SEATS }, delayMs: 0 };
const BACKLOG_MS = 50;

/** A worker's credit falls by one for each job that it had capacity for, and rises by this much for each that it wins. */
const CREDIT_PER_WIN = 5;
const CREDIT_AT_WAKING = 2;
const CREDIT_MAX = 10;
/** A sleeper must list the free jobs again. So a worker gets one more credit for this many keys. */
const KEYS_PER_CREDIT = 1_000;

/** The longest pause between a sleeper's checks is this much for each sleeper, so that all together check at a steady rate. */
const CHECK_MS_PER_SLEEPER = 250;
const CHECK_MS_MAX = 5_000;
const CHECKED_JOBS = 32;
/** A worker that is awake and idle claims a job within this time, plus the time of `UNCLAIMED_CHECKS` checks. */
const UNCLAIMED_MS = 250;
const UNCLAIMED_CHECKS = 4;

export class JobLookout {
  readonly #quorate: Quorate;
  readonly #tools: RecipeTools;
  readonly #keys: JobKeys;
  #seat: HeldLock | null = null;
  #credit = 0;
  #creditForSize = 0;
  /** How long the last claim has taken. */
  #commitMs = 0;
  #cancelBacklog: (() => void) | null = null;

  constructor(quorate: Quorate, keys: JobKeys) {
    this.#quorate = quorate;
    this.#tools = toolsOf(quorate);
    this.#keys = keys;
  }

  /** Whether the worker should call `mustWatch` once it has nothing to start. */
  get isSurplus(): boolean {
    return this.#credit === 0 && (this.#seat === null || this.#seat.signal.aborted);
  }

  /** @param hasBacklog - returns whether a job could start, but this worker is not claiming it. */
  noteQueue(keyCount: number, hasBacklog: () => boolean): void {
    this.#creditForSize = Math.floor(keyCount / KEYS_PER_CREDIT);
    if (this.#seat === null || !hasBacklog()) return this.#forgetBacklog();
    this.#cancelBacklog ??= this.#tools.clock.after(BACKLOG_MS + 2 * this.#commitMs, () => {
      this.#cancelBacklog = null;
      if (hasBacklog()) this.leaveSeat();
    });
  }

  /** Some worker has claimed a job for which this one had capacity. */
  noteChance(): void {
    this.#credit = Math.max(0, this.#credit - 1);
  }

  noteClaim(isWon: boolean, tookMs: number): void {
    this.#commitMs = tookMs;
    if (isWon) this.#credit = Math.min(CREDIT_MAX + this.#creditForSize, this.#credit + CREDIT_PER_WIN);
  }

  leaveSeat(): void {
    this.#forgetBacklog();
    // After a failure, the lock client repeats the release in the background.
    this.#seat?.release().catch(() => undefined);
    this.#seat = null;
  }

  /** Takes a seat if one is free. Returns false if the worker may sleep. */
  async mustWatch(stop: AbortSignal): Promise<boolean> {
    this.leaveSeat();
    return this.#takeSeat(this.#quorate.lock.tryAcquire(this.#keys.seatsLock, { ...SEAT_OPTIONS, signal: stop }));
  }

  /** Resolves when the worker must watch the queue again. */
  async sleep(stop: AbortSignal): Promise<void> {
    const awake = new AbortController();
    const stopForwarding = forwardAbort([stop], awake);
    const { signal } = awake;
    const waits = [
      this.#awaitUnclaimedJob(signal),
      this.#takeSeat(this.#quorate.lock.acquire(this.#keys.seatsLock, { ...SEAT_OPTIONS, timeoutMs: 0, signal })),
    ];
    try {
      await Promise.race(waits);
      this.#credit = CREDIT_AT_WAKING + this.#creditForSize;
    } finally {
      stopForwarding();
      awake.abort();
      // The seat may have been granted just now.
      await Promise.allSettled(waits);
    }
  }

  /** Returns false if others have all seats. */
  async #takeSeat(acquiring: Promise<HeldLock | null>): Promise<boolean> {
    try {
      this.#seat = await acquiring;
      return this.#seat !== null;
    } catch (error) {
      if (!hasCode(error, "OVERLOADED", "LOCK_LOST")) throw error;
      // A limit of the locks, or an operator, keeps this worker from waiting for a seat. It can work without one.
      this.#credit = CREDIT_MAX + this.#creditForSize;
      return true;
    }
  }

  #forgetBacklog(): void {
    this.#cancelBacklog?.();
    this.#cancelBacklog = null;
  }

  async #awaitUnclaimedJob(signal: AbortSignal): Promise<void> {
    const { waiterCount } = await this.#quorate.lock.describe(this.#keys.seatsLock, { signal });
    const pauseMsMax = Math.min(CHECK_MS_MAX, (waiterCount + 2) * CHECK_MS_PER_SLEEPER);
    for (;;) {
      await sleep(this.#tools, (pauseMsMax * (1 + this.#tools.random())) / 2, signal);
      const beganMs = this.#tools.clock.nowMs();
      const before = await this.#readUnclaimed(signal);
      if (before.length === 0) continue;
      const tookMs = this.#tools.clock.nowMs() - beganMs;
      await sleep(this.#tools, UNCLAIMED_MS + Math.min(UNCLAIMED_CHECKS * tookMs, CHECK_MS_MAX), signal);
      for (const name of await this.#readUnclaimed(signal))
        if (before.includes(name) && !(await this.#waitsForLabel(name, signal))) return;
    }
  }

  /** Returns the names of those among the newest jobs that are neither claimed nor delayed. */
  async #readUnclaimed(signal: AbortSignal): Promise<readonly string[]> {
    const [{ kv }, keys] = [this.#quorate, this.#keys];
    const newest = { descending: true, signal };
    // An idle queue costs only this read, which any replica can answer.
    const jobs = await kv.range(
      { prefix: keys.jobsPrefix },
      { ...newest, level: "session", limit: CHECKED_JOBS, keysOnly: true },
    );
    if (jobs.entries.length === 0) return [];
    const names = new Set(jobs.entries.map(({ key }) => keys.nameOf(key)));
    // Claims on cancelled jobs may be among these.
    const taken = await kv.range({ prefix: keys.takenKey("") }, { ...newest, limit: 2 * CHECKED_JOBS });
    // This clock only wakes the worker. That of the cluster decides whether the job starts.
    const dateMs = this.#tools.clock.wallMs();
    for (const { key, value } of taken.entries)
      if ((dueDateIn(value) ?? Infinity) > dateMs) names.delete(keys.nameOf(key));
    return [...names];
  }

  async #waitsForLabel(name: string, signal: AbortSignal): Promise<boolean> {
    const [{ kv }, options] = [this.#quorate, { level: "session", signal } as const];
    const label = await kv.get(this.#keys.labelKey(name), options);
    return label !== null && (await kv.get(this.#keys.runningKey(label.text), options)) !== null;
  }
}
