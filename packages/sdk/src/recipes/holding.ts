import {
  describeThrown,
  hasClass,
  hasCode,
  isLaterRefusal,
  isOutage,
  leasedRunsOf,
  onAbort,
  QuorateError,
  sharedInRelease,
  waitBriefly,
} from "@quorate/base";
import { type AcquireOptions, type HeldLock, interruptHolder } from "@quorate/lock";
import type { Quorate } from "../connection.ts";
import { PLATFORM_TOOLS, type RecipeTools, toolsOf } from "./tools.ts";

/** Milliseconds to wait after an error before the next attempt. */
const RETRY_MS = 500;
/** A refusal that follows the last one within this time belongs to the same shortage. */
const SHORTAGE_GAP_MS = 60_000;

/** For each connection, when a full cluster last refused one of its recipes. */
const lastRefusalMs = /* @__PURE__ */ sharedInRelease("lastRefusalMs", new WeakMap<RecipeTools, number>());

/**
 * Returns whether a retry may succeed soon: the session or a lock was lost, a watch missed too many changes, or the
 * cluster is unreachable, full, overloaded or still starting. A halted group is not transient, so commands report it.
 * Nor is `TOO_STALE`, since the revision that the caller has asked for may never come.
 */
export function isTransient(error: unknown): boolean {
  if (hasClass(error, "unavailable")) return !hasCode(error, "TOO_STALE");
  return hasClass(error, "full") || hasCode(error, "SESSION_ENDED", "LOCK_LOST", "COMPACTED");
}

/** Returns whether a recipe that promises to outlast an outage continues after `error`. */
export function recipeWaitsOut(error: unknown): boolean {
  return isOutage(error) || isTransient(error);
}

/** Full disks or memory may need an operator, so recipes do not wait for them in silence. Warns once for each shortage. */
export function warnIfFull(tools: RecipeTools, error: unknown): void {
  if (!hasClass(error, "full")) return;
  const nowMs = tools.clock.nowMs();
  if (nowMs - (lastRefusalMs.get(tools) ?? -Infinity) > SHORTAGE_GAP_MS)
    tools.warn(
      `Background work, such as jobs and schedules, waits until the cluster has space. ${describeThrown(error)}`,
    );
  lastRefusalMs.set(tools, nowMs);
}

/**
 * Waits for `RETRY_MS` after an error that recipes wait out, and rethrows any other. Returns immediately
 * if `signal` has aborted.
 */
export async function pauseAfter(
  error: unknown,
  signal: AbortSignal,
  tools: RecipeTools = PLATFORM_TOOLS,
): Promise<void> {
  if (signal.aborted) return;
  if (!recipeWaitsOut(error)) throw error;
  warnIfFull(tools, error);
  await sleep(tools, RETRY_MS, signal);
}

/** Resolves after `ms`, or as soon as `signal` has aborted. */
export async function sleep({ clock }: RecipeTools, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  await new Promise<void>((resolve) => {
    const cancel = clock.after(ms, () => {
      stopListening();
      resolve();
    });
    const stopListening = onAbort(signal, () => {
      cancel();
      resolve();
    });
  });
}

/**
 * Sends a request that records finished work. If the disks or the memory are full, sends it again
 * every `RETRY_MS` while `mayRetry` returns true. Otherwise the work would be done a second time.
 */
export async function retryWhileDiskFull<T>(
  tools: RecipeTools,
  send: () => Promise<T>,
  mayRetry: () => boolean,
): Promise<T> {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      const isFull = error instanceof QuorateError && hasClass(error, "full");
      if (!isFull || error.outcome !== "not-applied" || !mayRetry()) throw error;
      warnIfFull(tools, error);
    }
    await new Promise<void>((resolve) => tools.clock.after(RETRY_MS, resolve));
  }
}

export type HoldLimit = Pick<AcquireOptions, "holdMsMax">;

/** Returns the part of a recipe's options that goes to its lock. */
export function holdLimitOf({ holdMsMax }: HoldLimit): HoldLimit {
  return holdMsMax === undefined ? {} : { holdMsMax };
}

/**
 * Acquires a lock and runs `work` while it is held. If the lock is lost, waits until `work` has
 * ended, and then acquires the lock and runs `work` again. Returns once `work` has ended without
 * losing the lock, or once `signal` has aborted.
 *
 * @param work - gets a signal that aborts as soon as `work` must stop.
 */
export async function whileHolding(
  quorate: Pick<Quorate, "client" | "lock">,
  name: string,
  signal: AbortSignal,
  work: (stop: AbortSignal, held: HeldLock) => Promise<void>,
  limit: HoldLimit = {},
): Promise<void> {
  while (!signal.aborted) {
    let held: HeldLock;
    try {
      held = await quorate.lock.acquire(name, { ...limit, timeoutMs: 0, signal });
    } catch (error) {
      await pauseAfter(error, signal, toolsOf(quorate));
      continue;
    }
    if (await runHolding(quorate, held, signal, work)) return;
  }
}

/** Runs `work` and releases the lock. Returns whether `work` has ended without being told to stop. */
async function runHolding(
  quorate: Pick<Quorate, "client">,
  held: HeldLock,
  signal: AbortSignal,
  work: (stop: AbortSignal, held: HeldLock) => Promise<void>,
): Promise<boolean> {
  const guard = new HoldingGuard(held);
  // Read before the release, during which the caller may stop.
  let isStopped = true;
  try {
    await leasedRunsOf(quorate.client).run(guard, {
      // `signal` may have aborted just as the lock was granted.
      work: () => (signal.aborted ? undefined : work(guard.signal, held)),
      cleanUp: () => {
        isStopped = !guard.mayContinue() || signal.aborted;
        return waitBriefly(toolsOf(quorate).clock, signal, guard.release(), () => undefined);
      },
    });
  } catch (error) {
    if (!isStopped || !isInterruption(error)) throw error;
  }
  return !isStopped;
}

/** Returns whether `work` may have thrown `error` because it was stopped or lost the connection. */
function isInterruption(error: unknown): boolean {
  if (isTransient(error) || isLaterRefusal(error)) return true;
  if (error instanceof QuorateError) return error.code === "ABORTED" || error.code === "FENCED";
  return error instanceof Error && error.name === "AbortError";
}

/**
 * Signals when work under a lock must stop. This is early enough for the work to end in time:
 * normally, another client can get the lock only a third of the session's lifetime later.
 */
export class HoldingGuard {
  readonly #held: HeldLock;
  readonly #stop = new AbortController();
  readonly #unsubscribe: () => void;

  constructor(held: HeldLock) {
    this.#held = held;
    this.#unsubscribe = held.onState(() => void this.mayContinue());
    this.mayContinue();
  }

  /** Aborts when the work must stop. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  /**
   * Returns whether the work may continue, and aborts the signal if not. This method reads the
   * clocks, so its answer is right even if timers are late.
   */
  mayContinue(): boolean {
    const { state } = this.#held;
    // The state is also `jeopardy` if the lock has expired by the wall clock, but not by the other
    // clocks. The work must stop in this case, too. If this is a virtual machine, it may have been
    // paused, and another client may have the lock by now.
    if (state === "lost") this.#stop.abort(this.#held.signal.reason);
    else if (state === "jeopardy" && !this.#stop.signal.aborted)
      this.#stop.abort(mustStopError(this.#held, this.#held.revoked ? "lock-revoked" : "lock-not-confirmed"));
    return !this.#stop.signal.aborted;
  }

  /** Called when the client closes. */
  interrupt(): void {
    this.#stop.abort(mustStopError(this.#held, "lock-client-closing"));
    interruptHolder(this.#held);
  }

  /**
   * Releases the lock. If the request fails, the lock client repeats it in the background while the
   * session lives.
   */
  async release(): Promise<void> {
    this.#unsubscribe();
    await this.#held.release().catch(() => undefined);
  }
}

const WHY_STOP = {
  "lock-revoked": "the lock was revoked",
  "lock-not-confirmed": "the cluster no longer confirms the lock",
  "lock-client-closing": "its client is closing",
} as const;

function mustStopError({ names, token }: HeldLock, reason: keyof typeof WHY_STOP): QuorateError {
  const lock = names.join(", ");
  const message = `The work under ${lock} must stop: ${WHY_STOP[reason]}, so another client may get the lock soon.`;
  return new QuorateError("LOCK_LOST", message, { outcome: "not-applied", detail: { lock, token }, reason });
}
