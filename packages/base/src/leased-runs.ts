/**
 * Runs users' functions under leases, for one client: those of locks, elections, queues, schedules and actors.
 *
 * 1. The function begins, unless its signal has aborted or the client is closing.
 * 2. If it returns before its signal aborts, the run is done, and is recorded.
 * 3. The lease is given back.
 *
 * Invariants:
 * - A function may obey its signal by returning. So a return after the abort never counts as done, unless the function
 *   has committed its own completion.
 * - The clean-up never changes the result.
 * - A client that closes keeps its sessions, and so its leases, until steps 1 and 2 have ended, or for `CLOSE_WAIT_MS`.
 */
/* oxlint-disable no-restricted-globals, oxc/no-async-await -- clients call this, machines never do */
import { IdMap } from "./id-map.ts";
import type { Clock } from "./clock.ts";
import { onAbort } from "./on-abort.ts";
import { errorAfterWorkBegan } from "./work-outcome.ts";

/**
 * The bound also ends the wait for a function that itself awaits `close`. With the 2 s for closing the sessions, it fits
 * into the 10 s that Docker gives a process to stop.
 */
const CLOSE_WAIT_MS = 5_000;

/** The key under which a client offers its {@link LeasedRuns}. */
export const LEASED_RUNS: unique symbol = Symbol.for("quorate.leasedRuns");

/** What a function runs under. */
interface RunLease {
  /** The signal that the function gets. */
  readonly signal: AbortSignal;
  /** Aborts `signal` because the client closes. Must not let the lease pass to another client. */
  interrupt(): void;
}

interface RunSteps<T> {
  work(): T | Promise<T>;
  /** Whether `work` has already told the cluster that it is done. */
  isCommitted?(result: T): boolean;
  /** Tells the cluster that the run is done. */
  record?(result: T): Promise<void>;
  /** Gives the lease back, however the run has ended. Must not reject: it retries in the background instead. */
  cleanUp?(): Promise<void>;
}

export class LeasedRuns {
  readonly #closing: AbortController = new AbortController();
  readonly #ended: AbortController = new AbortController();
  readonly #running = new IdMap<RunLease>();
  #lastId = 0;
  #closed: Promise<void> | null = null;
  #onIdle: (() => void) | null = null;

  constructor() {
    // Within an event listener, a user's callback that throws cannot keep the client from closing.
    onAbort(this.#closing.signal, () => {
      for (const lease of this.#running.values()) lease.interrupt();
    });
  }

  get isClosing(): boolean {
    return this.#closed !== null;
  }

  /** Aborts once the client refuses all requests. A timer that outlasts this only keeps the process alive. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** @throws what a step throws, or the reason of the signal if the run was interrupted. */
  async run<T>(lease: RunLease, steps: RunSteps<T>): Promise<T> {
    const { signal } = lease;
    const id = ++this.#lastId;
    this.#running.set(id, lease);
    try {
      if (this.isClosing) lease.interrupt();
      signal.throwIfAborted();
      const result = await steps.work();
      if (signal.aborted && steps.isCommitted?.(result) !== true) throw errorAfterWorkBegan(signal.reason);
      if (steps.record !== undefined) await steps.record(result);
      return result;
    } finally {
      this.#running.delete(id);
      if (this.#running.size === 0) this.#onIdle?.();
      if (steps.cleanUp !== undefined) await steps.cleanUp();
    }
  }

  /** Interrupts the runs, waits for them, and then calls `closeClient` once. Without runs, it does so before it returns. */
  close(clock: Pick<Clock, "after">, closeClient: () => Promise<void>): Promise<void> {
    if (this.#closed !== null) return this.#closed;
    const end = (): Promise<void> => {
      const closed = closeClient();
      this.#ended.abort();
      return closed;
    };
    if (this.#running.size === 0) this.#closed = end();
    else {
      this.#closed = this.#waitUntilIdle(clock).then(end);
      this.#closing.abort();
    }
    return this.#closed;
  }

  #waitUntilIdle(clock: Pick<Clock, "after">): Promise<void> {
    return new Promise((resolve) => {
      const cancelTimer = clock.after(CLOSE_WAIT_MS, resolve);
      this.#onIdle = (): void => {
        cancelTimer();
        resolve();
      };
    });
  }
}

/** A connection that a user has made by hand follows the same rules, but its `close` knows no runs. */
export function leasedRunsOf(client: object | undefined): LeasedRuns {
  return (client as { readonly [LEASED_RUNS]?: LeasedRuns } | undefined)?.[LEASED_RUNS] ?? new LeasedRuns();
}
