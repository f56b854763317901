import { FairQueue, type FairQueueEntry } from "@quorate/base";
import { Backlog } from "./backlog.ts";
import { Shedding } from "./shedding.ts";

/** New work gives way for this long after a sign of overload, and then until none of it waits. */
const OVERLOAD_MS = 1_000;
/** A lookup may have taken a part of a timeout. */
const SIMILAR = 1.25;

/**
 * Holds the calls that begin new work, which are the acquisitions of locks, while they give way to the other calls of an
 * overloaded client. Each acquisition brings further calls, so the backlog belongs in front of it.
 *
 * Without an overload, nothing gives way: the last acquisitions of a burst would also wait for the work of all earlier ones.
 * A call comes here only when its turn has come, so it overtakes no earlier one.
 */
export class NewWork<R> {
  /** The misses of new work shed only new work. */
  readonly shedding: Shedding;
  /** The timeout of the latest call that begins new work. */
  timeoutMs = 0;
  /** When such a call was last sent. */
  sentMs = 0;
  /** When such a call last left without giving way, or with no other call waiting. */
  flowedMs: number = -Infinity;
  readonly #deferred: FairQueue<unknown, R>;
  readonly #backlog = new Backlog();
  readonly #defaultTimeoutMs: number;
  #overloadEndMs = -Infinity;

  constructor(nowMs: () => number, latencyMs: () => number, defaultTimeoutMs: number) {
    this.shedding = new Shedding(latencyMs);
    this.#defaultTimeoutMs = defaultTimeoutMs || Infinity;
    this.#deferred = new FairQueue(() => 1, nowMs);
  }

  get first(): R | undefined {
    return this.#deferred.first;
  }

  get expectedWaitMs(): number {
    return this.#backlog.expectedWaitMs;
  }

  /**
   * Notes that a call with this timeout is late, or will be. It is ignored if that timeout is shorter than both the default
   * and that of the new work: an impatient call must not make a burst miss deadlines that it would meet. Returns false if it is ignored.
   */
  noteOverload(timeoutMs: number, nowMs: number): boolean {
    if (SIMILAR * timeoutMs < Math.min(this.timeoutMs, this.#defaultTimeoutMs)) return false;
    this.#overloadEndMs = nowMs + OVERLOAD_MS;
    return true;
  }

  /** Keeps `request` if it must give way, and returns null otherwise. */
  defer(request: R, nowMs: number): FairQueueEntry<unknown, R> | null {
    if (this.#deferred.size === 0 && nowMs >= this.#overloadEndMs) return null;
    this.#backlog.add(nowMs);
    return this.#deferred.add(null, request);
  }

  take(nowMs: number): R | undefined {
    if (this.#deferred.size === 0) return undefined;
    this.#backlog.take(nowMs);
    return this.#deferred.take();
  }

  remove(entry: FairQueueEntry<unknown, R>): void {
    this.#deferred.remove(entry);
    this.#backlog.remove();
  }
}
