import { argument, asWrite, onAbort, QuorateError, sharedInRelease } from "@quorate/base";
import type { Kv } from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { pauseAfter } from "./holding.ts";
import { NAME_RULE, QUORATE_RULE } from "./name-rule.ts";
import { RateGrants } from "./rate-grants.ts";
import { toolsOf } from "./tools.ts";

/** Options of {@link rateLimiter}. Use the same ones in every process. */
export interface RateLimit {
  /**
   * How often the action may happen in any period, 1 … 1,000. If you need 2,000 per minute, set
   * 1,000 per 30 seconds.
   */
  readonly limit: number;
  /** Length of the period in milliseconds. */
  readonly periodMs: number;
}

/** Limits how often all processes together do something. */
export interface RateLimiter {
  /**
   * Returns whether the action may happen now. If so, it counts as one of the permitted actions.
   * Throws if the cluster does not answer.
   */
  tryAcquire(): Promise<boolean>;
  /**
   * Waits until the action may happen, even if the cluster does not answer for a while. Throws
   * `ABORTED` when `signal` aborts. The callers of one connection are served in order.
   */
  acquire(options?: { readonly signal?: AbortSignal }): Promise<void>;
}

/** A caller that has no answer yet. */
interface Caller {
  /** Whether it waits until its action is granted. */
  readonly waits: boolean;
  resolve(isGranted: boolean): void;
  reject(error: unknown): void;
}

/** The queues that have callers, by connection, and by name and limit. */
const queuesByKv = /* @__PURE__ */ sharedInRelease("rateLimiterQueues", new WeakMap<Kv, Map<string, CallerQueue>>());

/**
 * Creates a rate limiter that all processes with the same `name` share. There are never more than
 * `limit` grants in any sliding window of one period, also across elections and restarts.
 * Creating one costs nothing, so each request may have its own, for instance by the name of its user.
 *
 * @example
 * ```ts
 * import { connect, rateLimiter } from "quorate";
 *
 * const mails = rateLimiter(connect(), "mails", { limit: 100, periodMs: 60_000 });
 * if (!(await mails.tryAcquire())) console.log("too many mails");
 * ```
 */
export function rateLimiter(quorate: Quorate, name: string, limit: RateLimit): RateLimiter {
  const fields = { limit: argument.wholeNumber(1, 1_000), periodMs: argument.wholeNumber(1) };
  const signature = { quorate: QUORATE_RULE, name: NAME_RULE, limit: argument.knownFields(fields) };
  argument.checkArguments("rateLimiter", signature, arguments);
  return new KvRateLimiter(quorate, name, limit);
}

const ACQUIRE_ARGUMENTS = asWrite({ options: argument.options({ signal: argument.abortSignal }) });

class KvRateLimiter implements RateLimiter {
  readonly #quorate: Quorate;
  readonly #name: string;
  readonly #limit: RateLimit;

  constructor(quorate: Quorate, name: string, { limit, periodMs }: RateLimit) {
    this.#quorate = quorate;
    this.#name = name;
    this.#limit = { limit, periodMs };
  }

  tryAcquire(): Promise<boolean> {
    argument.checkArguments("rateLimiter.tryAcquire", {}, arguments);
    return new Promise((resolve, reject) => this.#queue().add({ waits: false, resolve, reject }));
  }

  async acquire(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    argument.checkArguments("rateLimiter.acquire", ACQUIRE_ARGUMENTS, arguments);
    const { signal = new AbortController().signal } = options;
    const aborted = (): QuorateError =>
      new QuorateError("ABORTED", "the signal aborted before the action was granted", {
        outcome: "not-applied",
        cause: signal.reason,
      });
    if (signal.aborted) throw aborted();
    let stopListening = (): void => undefined;
    try {
      await new Promise<boolean>((resolve, reject) => {
        const [queue, caller] = [this.#queue(), { waits: true, resolve, reject }];
        queue.add(caller);
        stopListening = onAbort(signal, () => {
          queue.remove(caller);
          reject(aborted());
        });
      });
    } finally {
      stopListening();
    }
  }

  #queue(): CallerQueue {
    const queues = queuesByKv.getOrInsertComputed(this.#quorate.kv, () => new Map());
    const id = `${this.#limit.limit} ${this.#limit.periodMs} ${this.#name}`;
    return queues.getOrInsertComputed(
      id,
      () => new CallerQueue(this.#quorate, this.#name, this.#limit, () => queues.delete(id)),
    );
  }
}

/** The callers of one connection for one limit. They share reads, writes and one watch. */
class CallerQueue {
  readonly #quorate: Quorate;
  readonly #grants: RateGrants;
  readonly #onEmpty: () => void;
  /** With their serial numbers, in the order of their arrival. */
  readonly #callers = new Map<Caller, number>();
  /** Those that do not wait for a grant. */
  readonly #impatient = new Set<Caller>();
  #lastSerial = 0;
  /** The present round answers the callers up to this serial number, of which `#askingCount` are left. */
  #askingTo = 0;
  #askingCount = 0;
  /** Aborts when a caller needs an answer at once, or when no caller is left; null before the first. */
  #round: AbortController | null = null;

  constructor(quorate: Quorate, name: string, { limit, periodMs }: RateLimit, onEmpty: () => void) {
    this.#quorate = quorate;
    this.#grants = new RateGrants(quorate, name, limit, periodMs);
    this.#onEmpty = onEmpty;
  }

  add(caller: Caller): void {
    this.#callers.set(caller, ++this.#lastSerial);
    if (!caller.waits) this.#impatient.add(caller);
    if (this.#round === null) void this.#serve();
    else if (!caller.waits) this.#round.abort();
  }

  remove(caller: Caller): void {
    this.#forget(caller);
    if (this.#callers.size === 0) this.#round?.abort();
  }

  /** Never rejects. */
  async #serve(): Promise<void> {
    while (this.#callers.size > 0) {
      const { signal } = (this.#round = new AbortController());
      // A caller that arrives later must not be refused by a count that was made before.
      this.#askingTo = this.#lastSerial;
      this.#askingCount = this.#callers.size;
      try {
        const refusedAt = await this.#answer();
        if (this.#askingCount > 0 && !signal.aborted) await this.#grants.waitForExpiry(refusedAt, signal);
      } catch (error) {
        for (const caller of this.#takeAsking(this.#impatient)) caller.reject(error);
        if (this.#askingCount === 0) continue;
        await pauseAfter(error, signal, toolsOf(this.#quorate)).catch(() => {
          for (const caller of this.#takeAsking(this.#callers.keys())) caller.reject(error);
        });
      }
    }
    this.#onEmpty();
  }

  /** Answers all callers but those that must wait. Returns the revision at which they were refused. */
  async #answer(): Promise<number> {
    const { granted, revision } = await this.#grants.take(() => this.#askingCount);
    for (const caller of this.#takeAsking(this.#callers.keys(), granted)) caller.resolve(true);
    for (const caller of this.#takeAsking(this.#impatient)) caller.resolve(false);
    return revision;
  }

  /** Removes the first of `callers` that belong to the present round, and returns them. */
  #takeAsking(callers: Iterable<Caller>, countMax: number = Infinity): readonly Caller[] {
    const taken: Caller[] = [];
    for (const caller of callers) {
      if (taken.length === countMax || !this.#isAsking(caller)) break;
      this.#forget(caller);
      taken.push(caller);
    }
    return taken;
  }

  #isAsking(caller: Caller): boolean {
    return (this.#callers.get(caller) ?? Infinity) <= this.#askingTo;
  }

  #forget(caller: Caller): void {
    if (this.#isAsking(caller)) this.#askingCount -= 1;
    this.#callers.delete(caller);
    this.#impatient.delete(caller);
  }
}
