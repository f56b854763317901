/**
 * Lets requests wait until the holder of a lock changes.
 *
 * 1. An observer reads the lock, and is done if the holder is not the one that it knows.
 * 2. Otherwise it joins the node's one watch of this lock.
 * 3. It reads again whenever the watch reports another holder, and a last time when its time is over.
 *
 * Invariants:
 * - A reply comes from a linearizable read that began after its request. The watch may lag, so it only prompts reads.
 * - The observers that one change wakes share one read.
 * - A node without a quorum sees no changes, so it fails its observers, and they ask another node.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

import { type Clock, onAbort, QuorateError } from "@quorate/base";
import { election } from "@quorate/lock";
import type { Quorate } from "@quorate/sdk";
import { type Description, readDescription } from "./description.ts";
import { CALL_OPTIONS, type ObserveOptions } from "./operation.ts";

/** The pause between two checks that this node still has a quorum. One check serves all locks. */
const QUORUM_CHECK_MS = 2_000;

interface Observer {
  readonly knownToken: number;
  /** Whether the watch has reported another holder since the observer's last read began. */
  isPrompted: boolean;
  isTimeOver: boolean;
  failure: { readonly error: unknown } | null;
  wake: () => void;
}

interface HolderWatch {
  readonly observers: Set<Observer>;
  readonly controller: AbortController;
  /** Undefined until the first event. */
  holderToken: number | undefined;
}

export class LockObservers {
  readonly #clock: Clock;
  readonly #watches = new Map<string, HolderWatch>();
  /** The reads that have not begun yet, by lock. */
  readonly #nextReads = new Map<string, Promise<Description>>();
  /** Aborts when the last watch ends. */
  #quorumChecks: AbortController | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the description of `lock` once its `holderToken` is not `knownToken`, or after `waitMs`. */
  async observe(quorate: Quorate, lock: string, { knownToken, waitMs, signal }: ObserveOptions): Promise<Description> {
    const observer: Observer = { knownToken, isPrompted: false, isTimeOver: false, failure: null, wake() {} };
    using cleanup = new DisposableStack();
    cleanup.defer(onAbort(signal, () => fail(observer, abortedError())));
    cleanup.defer(
      this.#clock.after(waitMs, () => {
        observer.isTimeOver = true;
        observer.wake();
      }),
    );
    for (let hasJoined = false; ; hasJoined = true) {
      const isLastRead = observer.isTimeOver;
      observer.isPrompted = false;
      const description = await this.#read(quorate, lock);
      if (description.holderToken !== knownToken || isLastRead) return description;
      if (!hasJoined) cleanup.defer(this.#join(quorate, lock, observer));
      if (!observer.isPrompted && !observer.isTimeOver && observer.failure === null)
        await new Promise<void>((resolve) => (observer.wake = resolve));
      if (observer.failure !== null) throw observer.failure.error;
    }
  }

  #read(quorate: Quorate, lock: string): Promise<Description> {
    return this.#nextReads.getOrInsertComputed(lock, async () => {
      await nextTurn();
      this.#nextReads.delete(lock);
      return readDescription(quorate, lock);
    });
  }

  /** Returns the function with which the observer leaves. */
  #join(quorate: Quorate, lock: string, observer: Observer): () => void {
    const watch = this.#watches.getOrInsertComputed(lock, () => this.#startWatch(quorate, lock));
    watch.observers.add(observer);
    // The change may have come during the observer's first read.
    prompt(observer, watch);
    if (this.#quorumChecks === null) {
      this.#quorumChecks = new AbortController();
      void this.#checkQuorum(quorate, lock, this.#quorumChecks.signal);
    }
    return () => {
      watch.observers.delete(observer);
      if (watch.observers.size === 0) this.#endWatch(lock, watch);
    };
  }

  #startWatch(quorate: Quorate, lock: string): HolderWatch {
    const watch: HolderWatch = { observers: new Set(), controller: new AbortController(), holderToken: undefined };
    const follow = async (): Promise<never> => {
      for await (const leader of election(lock, quorate.client, quorate.lock).observe({
        signal: watch.controller.signal,
      })) {
        watch.holderToken = leader?.token ?? 0;
        for (const observer of watch.observers) prompt(observer, watch);
      }
      throw abortedError();
    };
    follow().catch((error: unknown) => this.#failWatch(lock, watch, error));
    return watch;
  }

  #failWatch(lock: string, watch: HolderWatch, error: unknown): void {
    for (const observer of watch.observers) fail(observer, error);
    this.#endWatch(lock, watch);
  }

  #endWatch(lock: string, watch: HolderWatch): void {
    if (this.#watches.get(lock) !== watch) return;
    this.#watches.delete(lock);
    watch.controller.abort();
    if (this.#watches.size > 0) return;
    this.#quorumChecks?.abort();
    this.#quorumChecks = null;
  }

  /** @param anyLock - all locks are in one group, so a read of one shows that the node is up to date on all. */
  async #checkQuorum(quorate: Quorate, anyLock: string, signal: AbortSignal): Promise<void> {
    let cancelPause = (): void => undefined;
    onAbort(signal, () => cancelPause());
    try {
      while (!signal.aborted) {
        await new Promise<void>((resolve) => (cancelPause = this.#clock.after(QUORUM_CHECK_MS, resolve)));
        await election(anyLock, quorate.client, quorate.lock).leader({ ...CALL_OPTIONS, signal });
      }
    } catch (error) {
      if (signal.aborted) return;
      for (const [lock, watch] of this.#watches) this.#failWatch(lock, watch, error);
    }
  }
}

function prompt(observer: Observer, { holderToken }: HolderWatch): void {
  if (holderToken === undefined || holderToken === observer.knownToken) return;
  observer.isPrompted = true;
  observer.wake();
}

function fail(observer: Observer, error: unknown): void {
  observer.failure ??= { error };
  observer.wake();
}

function abortedError(): QuorateError {
  return new QuorateError("ABORTED", "The wait for another holder has ended.", { outcome: "not-applied" });
}
