/**
 * The work that one connection is doing to prepare tenants. Parallel calls wait for it instead of repeating it: their
 * transactions would all write the layout, and so run one by one. Safety depends on nothing here.
 */
import { type Clock, forwardAbort } from "@quorate/base";
import { pause } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";

/** The longest wait of a call that names no time limit, or has none. */
const WAIT_MS_DEFAULT = 10_000;

type Ending = PromiseSettledResult<unknown>;

export class Preparations {
  readonly #clock: Pick<Clock, "after">;
  readonly #waitMs: number;
  readonly #defaultTimeoutMs: number;
  readonly #running = new Map<string, Promise<Ending>>();
  readonly #announced = new WeakSet<Promise<unknown>>();

  constructor(clock: Pick<Clock, "after">, defaultTimeoutMs: number) {
    this.#waitMs = Math.min(defaultTimeoutMs, WAIT_MS_DEFAULT);
    this.#defaultTimeoutMs = defaultTimeoutMs;
    this.#clock = clock;
  }

  isRunning(goal: string): boolean {
    return this.#running.has(goal);
  }

  /** Lets other calls wait for `work`, and settles as it does. */
  async share(goal: string, work: Promise<unknown>): Promise<void> {
    this.#announce(goal, work);
    await work;
  }

  /**
   * Returns whether a run of a transaction may pursue `goal`, which is then its own until it has `ended`. A run that
   * has one goal never yields another, or two runs could keep yielding to each other.
   */
  admit(goal: string, ended: Promise<void>): boolean {
    if (!this.isRunning(goal)) this.#announce(goal, ended);
    return this.#announced.has(ended);
  }

  /**
   * Returns how the work has ended; null if there is none, or the caller's time limit or signal came first. The caller
   * then repeats its own request, which fails if the signal has fired or the cluster does not answer.
   */
  async wait(goal: string, { timeoutMs = this.#waitMs, signal }: CallOptions): Promise<Ending | null> {
    const stop = new AbortController();
    const stopForwarding = forwardAbort(signal === undefined ? [] : [signal], stop);
    const late = pause(this.#clock, timeoutMs || WAIT_MS_DEFAULT, stop.signal).then(() => null);
    const ending = await Promise.race([this.#running.get(goal) ?? null, late]);
    stopForwarding();
    // Without a reason, each call would create an error with a stack.
    stop.abort(null);
    return ending;
  }

  /**
   * Like `wait`, but for the caller's whole time limit. The work may be queued behind the requests of all its waiters. If
   * these gave up early, each would begin a transaction that conflicts with all others.
   */
  outlast(goal: string, options: CallOptions): Promise<Ending | null> {
    return this.wait(goal, { ...options, timeoutMs: (options.timeoutMs ?? this.#defaultTimeoutMs) || Infinity });
  }

  #announce(goal: string, work: Promise<unknown>): void {
    const ending = Promise.allSettled([work]).then(([settled]) => {
      this.#running.delete(goal);
      return settled;
    });
    this.#running.set(goal, ending);
    this.#announced.add(work);
  }
}
