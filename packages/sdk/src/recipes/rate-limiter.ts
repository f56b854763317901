import { compare, type Kv, operation } from "@quorate/kv";
import { argument, onAbort, QuorateError } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { pauseAfter } from "./holding.ts";
import { NAME_RULE } from "./name-rule.ts";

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
   * `ABORTED` when `signal` aborts. Waiting callers are served in no particular order.
   */
  acquire(options?: { readonly signal?: AbortSignal }): Promise<void>;
}

/** A caller that waits to learn whether its action is granted. */
interface WaitingCaller {
  /**
   * Called with null if the action is granted; otherwise with the revision at which it was refused.
   */
  resolve(refusedAt: number | null): void;
  reject(error: unknown): void;
}

/**
 * Creates a rate limiter that all processes with the same `name` share. There are never more than
 * `limit` grants in any sliding window of one period, also across elections and restarts.
 *
 * ```ts
 * const mails = rateLimiter(quorate, "mails", { limit: 100, periodMs: 60_000 });
 * if (!(await mails.tryAcquire())) return response.writeHead(429).end();
 * ```
 */
export function rateLimiter(quorate: Quorate, name: string, limit: RateLimit): RateLimiter {
  const fields = { limit: argument.wholeNumber(1, 1_000), periodMs: argument.wholeNumber(1) };
  argument.checkArguments("rateLimiter", { name: NAME_RULE, limit: argument.fields(fields) }, [name, limit]);
  return new KvRateLimiter(quorate.kv, `quorate/rates/${name}/`, limit);
}

/**
 * Each grant is a key whose value is the number of granted actions. The key expires after one
 * period. So the sum of all existing values is the number of actions that were granted in the last
 * period.
 *
 * The transaction that stores a grant also writes the key `turn`, and fails if `turn` was written
 * after the grants were counted. So two processes cannot use the same free capacity.
 */
class KvRateLimiter implements RateLimiter {
  readonly #kv: Kv;
  readonly #turnKey: string;
  readonly #grantPrefix: string;
  readonly #limit: RateLimit;
  /** Callers in this process that wait for an answer. They are served together. */
  #waiting: WaitingCaller[] = [];
  #isServing = false;
  /** Whether the cluster has answered a request of this limiter. */
  #wasServed = false;

  constructor(kv: Kv, prefix: string, limit: RateLimit) {
    this.#kv = kv;
    this.#turnKey = `${prefix}turn`;
    this.#grantPrefix = `${prefix}grants/`;
    this.#limit = limit;
  }

  async tryAcquire(): Promise<boolean> {
    return (await this.#request()) === null;
  }

  async acquire(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    const rules = { options: argument.options({ signal: argument.abortSignal }) };
    argument.checkArguments("rateLimiter.acquire", rules, [options]);
    const { signal = new AbortController().signal } = options;
    let stopListening = (): void => undefined;
    const aborted = new Promise<never>((_, reject) => {
      stopListening = onAbort(signal, () => {
        const message = "the signal aborted before the action was granted";
        reject(new QuorateError("ABORTED", "not-applied", message, {}, null, signal.reason));
      });
    });
    try {
      await Promise.race([this.#wait(signal), aborted]);
    } finally {
      stopListening();
    }
  }

  /** Resolves once an action is granted, or `signal` has aborted. */
  async #wait(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const refusedAt = await this.#request();
        if (refusedAt === null) return;
        // Wait until a grant expires, which deletes its key.
        const options = { signal, only: "deletes", fromRevision: refusedAt + 1 } as const;
        for await (const _ of this.#kv.watch({ prefix: this.#grantPrefix }, options)) break;
      } catch (error) {
        await pauseAfter(error, signal, this.#wasServed);
      }
    }
  }

  #request(): Promise<number | null> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      if (!this.#isServing) void this.#serve();
    });
  }

  /** Answers all waiting callers together, and repeats this until none waits. Never rejects. */
  async #serve(): Promise<void> {
    this.#isServing = true;
    while (this.#waiting.length > 0) {
      const callers = this.#waiting;
      this.#waiting = [];
      try {
        const { granted, revision } = await this.#grant(callers.length);
        this.#wasServed = true;
        callers.forEach(({ resolve }, index) => resolve(index < granted ? null : revision));
      } catch (error) {
        for (const { reject } of callers) reject(error);
      }
    }
    this.#isServing = false;
  }

  /**
   * Grants up to `count` actions. `revision` is the revision at which the earlier grants were
   * counted.
   */
  async #grant(count: number): Promise<{ readonly granted: number; readonly revision: number }> {
    const { limit, periodMs } = this.#limit;
    for (;;) {
      const read = [operation.get(this.#turnKey), operation.range({ prefix: this.#grantPrefix })];
      const { results, revision } = await this.#kv
        .transaction()
        .do(...read)
        .commit();
      const [turns, grants] = results.map((result) => (result.kind === "range" ? result.entries : []));
      const grantedBefore = grants!.reduce((sum, { text }) => sum + Number(text), 0);
      const granted = Math.min(count, limit - grantedBefore);
      if (granted <= 0) return { granted: 0, revision };
      const turnRevision = turns![0]?.modRevision ?? 0;
      const { succeeded } = await this.#kv
        .transaction()
        .when(compare.modRevision(this.#turnKey, "=", turnRevision))
        .do(
          // Expires together with the last grant, so a name that nobody uses any more leaves no key.
          operation.put(this.#turnKey, "", { ttlMs: periodMs }),
          operation.put(`${this.#grantPrefix}${turnRevision}`, String(granted), { ttlMs: periodMs }),
        )
        .commit();
      if (succeeded) return { granted, revision };
    }
  }
}
