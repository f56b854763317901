import {
  argument,
  type AsyncClosable,
  brandClass,
  type LeaseTime,
  leasedRunsOf,
  QuorateError,
  sharedByCopies,
} from "@quorate/base";
import { LocalLease, localLeaseMs } from "@quorate/machine";

import type { Deadline } from "../machine/lock-request.ts";
import { encodeCommand, decodeResult } from "../machine/command.ts";
import { LOCK_MACHINE } from "../machine/machine.ts";
import type { ClaimStatus } from "../machine/status.ts";
import { inDoubtError, type Loss, lossOf, lostError, pendingReleaseError, unexpectedAnswerError } from "./errors.ts";
import { CHECK_MS, type RequestConfirmer, type ConfirmedRequest } from "./request-confirmer.ts";

/**
 * The log confirms a held lock again and again. Each confirmation is valid for a limited time. The
 * lock is in `jeopardy` when less than this fraction of that time remains.
 */
export const JEOPARDY_FRACTION: number = 1 / 3;

/** Why a released lock is not held, if it was held until then. */
const WAS_RELEASED: Loss = { reason: null, why: "it was released" };

/** See `interruptHolder`. It is not a method, because users get the class. */
const interruptedLocks = /* @__PURE__ */ sharedByCopies("interruptedLocks", new WeakSet<HeldLock>());

/**
 * Tells the holder that its lock is lost, because its client closes. The log keeps the lock request until the session
 * ends, so no other client gets the lock while the holder winds down.
 */
export function interruptHolder(held: HeldLock): void {
  interruptedLocks.add(held);
  held.checkClocks();
}

/**
 * State of a lock that was acquired. It changes between `held` and `jeopardy`, and ends as `lost`
 * or `released`, which are final.
 *
 * The log confirms a held lock again and again. Each confirmation is valid for a limited time. A
 * lock is in `jeopardy` in these cases:
 * - Less than a third of that time remains, because the log does not answer.
 * - That time is over, but only according to the wall clock. Either somebody has set this clock
 *   forward, or this virtual machine was paused. `assertHeld()` throws until the log has confirmed
 *   the lock again.
 * - A forced release has revoked the lock.
 */
export type HeldLockState = "held" | "jeopardy" | "lost" | "released";

/** A lock request that the log has granted, and how the client uses it. */
export interface GrantedRequest {
  /** Names of the acquired locks, sorted. */
  readonly names: readonly string[];
  readonly requestNumber: number;
  readonly token: number;
  /** The start of the first lease (lock rule 1). */
  readonly sentAt: LeaseTime;
  /** The lock delay in milliseconds (`AcquireOptions.delayMs`). */
  readonly delayMs: number;
  /** See `AcquireOptions.holdMsMax`. */
  readonly holdMsMax?: number;
  /** The log ends the lock request this long after a step that follows `sentAt` (lock rule 8). */
  readonly deadline?: Deadline | undefined;
  /** Upper bound on clock drift (`LockClientOptions.drift`). */
  readonly drift: number;
}

/**
 * A lock that this client acquired.
 *
 * Guaranteed: as long as `assertHeld()` does not throw, no other session has the lock, unless it is
 * a shared lock or a semaphore. This requires that clocks drift by no more than the bound (2 % by
 * default), and that nobody calls `forceRelease` with `now`.
 *
 * Not guaranteed: that a write which you send while you hold the lock also _arrives_ while you hold
 * it. Your process may stop between `assertHeld()` and the write, and the network may delay the
 * write for a minute. No lock service can prevent this. But the resource that gets your writes can
 * refuse late ones. For this, send `token` with the first read and with each write. The resource
 * must remember the highest token of both, and refuse lower ones. `Fence` does this. For writes to
 * Quorate, use a transaction with the condition `compare.lockHeld`.
 */
export class HeldLock implements ConfirmedRequest, AsyncClosable {
  /** Names of the acquired locks, sorted. */
  readonly names: readonly string[];
  /** Fencing token: greater than the token of every earlier grant that conflicts with this one. */
  readonly token: number;
  /** Number of the lock request, unique within its session. */
  readonly claim: number;
  readonly #confirmer: RequestConfirmer;
  /** How long the holder may rely on one confirmation, in milliseconds of log time. */
  readonly #confirmationTtlMs: number;
  readonly #delayMs: number;
  readonly #holdMsMax: number;
  /** When `holdMsMax` is over, as `elapsedMsMin`: a sleep counts, but a step of the wall clock does not. */
  readonly #holdEndMs: number;
  /** Ends before the deadline in the log; null without one. */
  #holdLease: LocalLease | null;
  readonly #drift: number;
  readonly #lossController: AbortController = new AbortController();
  readonly #listeners = new Set<(state: HeldLockState) => void>();
  #localLease: LocalLease;
  #lastState: HeldLockState = "held";
  #isRevoked = false;
  /**
   * Whether the last confirmation has expired, but only according to the wall clock. If so, the
   * client has asked the log for a new confirmation.
   */
  #isInDoubt = false;
  /** Why the lock is not held, once it has ended. */
  #loss: Loss = WAS_RELEASED;
  #cancelTimer: (() => void) | null = null;
  #timerAtMs = Infinity;
  #releasing: Promise<void> | null = null;

  /** @hidden Called by the lock client only; use `acquire` to get a lock. */
  constructor(confirmer: RequestConfirmer, granted: GrantedRequest) {
    const { names, requestNumber, token, sentAt, delayMs, holdMsMax = 0, deadline, drift } = granted;
    const { clock, ttlMs } = confirmer.lease;
    this.#confirmer = confirmer;
    this.names = names;
    this.claim = requestNumber;
    this.token = token;
    this.#confirmationTtlMs = ttlMs;
    this.#delayMs = delayMs;
    this.#holdMsMax = holdMsMax;
    this.#holdEndMs = holdMsMax === 0 ? Infinity : clock.read().elapsedMsMin + holdMsMax;
    this.#holdLease = deadline === undefined ? null : new LocalLease(clock, sentAt, deadline.ttlMs, drift);
    this.#drift = drift;
    this.#localLease = new LocalLease(clock, sentAt, ttlMs, drift);
    confirmer.add(this);
    this.checkClocks();
  }

  /** Current state. Reads the clocks, so the result is correct even if a timer is late. */
  get state(): HeldLockState {
    this.checkClocks();
    return this.#lastState;
  }

  /**
   * Whether a forced release revoked the lock. If so, finish your work and release the lock soon.
   * The log no longer confirms a revoked lock, so you will lose it when the last confirmation
   * expires.
   */
  get revoked(): boolean {
    return this.#isRevoked;
  }

  /**
   * Aborts when the lock is lost, but not on `release`. A timer triggers it, so a blocked event
   * loop delays it: call `assertHeld` before critical steps.
   */
  get signal(): AbortSignal {
    return this.#lossController.signal;
  }

  /** Calls `listener` on every change of the state. Returns a function that unsubscribes. */
  onState(listener: (state: HeldLockState) => void): () => void {
    argument.checkArguments("held.onState", { listener: argument.callback }, arguments);
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * How long the client may still assume that it holds the lock, in milliseconds. Each confirmation
   * by the log extends this time, up to `holdMsMax`. At 0, the client must not assume any more that it holds the lock.
   */
  remainingMs(): number {
    argument.checkArguments("held.remainingMs", {}, arguments);
    const { state } = this;
    if (state === "lost" || state === "released") return 0;
    const now = this.#confirmer.lease.clock.read();
    return Math.max(0, Math.min(this.#certainMs(now), this.#holdLeftMs(now)));
  }

  /**
   * Throws unless the lock is held now. Reads the clocks, so the result is correct even if a timer
   * is late.
   *
   * @throws QuorateError `LOCK_LOST` if the lock is lost or released, or if its last confirmation
   *   has expired according to the wall clock. In the last case, `state` is `jeopardy`, and the
   *   lock can become `held` again.
   */
  assertHeld(): void {
    argument.checkArguments("held.assertHeld", {}, arguments);
    const { state } = this;
    if (state === "lost" || state === "released") throw this.#lostError();
    if (!(this.#certainMs(this.#confirmer.lease.clock.read()) > 0))
      throw inDoubtError(this.names.join(", "), this.token);
  }

  /**
   * Throws if this client lost the lock, or may have lost it, before it called `release`. Await
   * `release` first: its reply also says whether the log still had the lock for this client.
   *
   * @throws QuorateError `LOCK_LOST`
   */
  assertHeldUntilRelease(): void {
    argument.checkArguments("held.assertHeldUntilRelease", {}, arguments);
    if (this.#isOver() && this.#loss !== WAS_RELEASED) throw this.#lostError();
  }

  /**
   * Releases the lock. The state becomes `released` immediately, before the request is sent. Safe
   * to call in any state, and more than once.
   *
   * Resolves once the log has applied the release. If the request fails, the promise rejects with the outcome
   * `unknown`, and the release is retried in the background while the session lives. An overloaded client
   * never sheds a release, which waits behind the earlier calls for as long as these get answers.
   */
  release(): Promise<void> {
    argument.checkArguments("held.release", {}, arguments);
    this.checkClocks();
    if (this.#lastState === "lost") return Promise.resolve();
    if (this.#releasing === null) {
      this.#stopConfirming(this.#isInDoubt ? lossOf("lock-not-confirmed", " before its release") : WAS_RELEASED);
      this.#changeState("released");
      this.#releasing = this.#sendRelease();
    }
    return this.#releasing;
  }

  /** Releases the lock at the end of an `await using` block. Does not throw if the release goes on in the background. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.release();
    } catch (error) {
      // This error would replace the result of the block.
      if (!(error instanceof QuorateError) || error.outcome !== "unknown") throw error;
    }
  }

  /** @hidden Called by the `RequestConfirmer` with the log's answer to a request that was sent at `sent`. */
  handleStatus(status: ClaimStatus, sent: LeaseTime, logTimeMs: number): void {
    // Check the clocks first. If the previous confirmation has expired in the meantime, the lock is
    // lost, and this answer must not restore it.
    this.checkClocks();
    if (this.#isOver()) return;
    if ((status.state !== "held" && status.state !== "revoked") || status.token !== this.token) {
      this.#markLost(this.#explainEndInLog());
      return;
    }
    if (status.state === "revoked") this.#isRevoked = true;
    else this.#localLease = new LocalLease(this.#confirmer.lease.clock, sent, this.#confirmationTtlMs, this.#drift);
    if (this.#holdLease !== null) {
      // This ends the doubt after a step of the wall clock.
      const confirmed = new LocalLease(this.#confirmer.lease.clock, sent, status.untilMs - logTimeMs, this.#drift);
      if (confirmed.isLongerThan(this.#holdLease)) this.#holdLease = confirmed;
    }
    this.checkClocks();
  }

  /**
   * Reads the clocks, and updates the state accordingly. Called by the `RequestConfirmer`; other
   * callers read `state` instead.
   * @hidden
   */
  checkClocks(): void {
    if (this.#isOver()) return;
    const { lease } = this.#confirmer;
    if (lease.ended.aborted) return this.#markLost(this.#explainSessionEnd());
    if (interruptedLocks.has(this)) return this.#markLost(lossOf("lock-client-closing"));
    const now = lease.clock.read();
    const holdLeftMs = this.#holdLeftMs(now);
    if (holdLeftMs <= 0) return this.#markLost(this.#heldTooLong());
    const endsInMs = Math.min(lease.endsInMs(now), this.#localLease.endsInMs(now));
    if (!(endsInMs > 0)) return this.#markLost(lossOf(this.#isRevoked ? "lock-revoked" : "lock-not-confirmed"));
    const leftMs = this.#leaseLeftMs(now);
    const jeopardyMs = localLeaseMs(this.#confirmationTtlMs, this.#drift) * JEOPARDY_FRACTION;
    const wasInDoubt = this.#isInDoubt;
    const certainMs = this.#certainMs(now, leftMs);
    this.#isInDoubt = !(certainMs > 0);
    if (this.#isInDoubt && !wasInDoubt) this.#confirmer.confirm();
    this.#changeState(leftMs < jeopardyMs || this.#isInDoubt || this.#isRevoked ? "jeopardy" : "held");
    // Check again when the state can change next. Without the added microsecond, rounding could
    // make the timer fire too early, again and again.
    const changeInMs = leftMs >= jeopardyMs ? leftMs - jeopardyMs : leftMs > 0 ? leftMs : endsInMs;
    if (!this.#isOver())
      this.#scheduleCheck(Math.min(changeInMs, holdLeftMs, this.#isInDoubt ? Infinity : certainMs) + 0.001);
  }

  #scheduleCheck(ms: number): void {
    // The confirmer calls `checkClocks` before that. Most locks are released by then, and need no timer.
    if (ms > CHECK_MS) return;
    const { clock } = this.#confirmer;
    const atMs = clock.nowMs() + ms;
    // An earlier timer is running, and calls `checkClocks` again.
    if (this.#timerAtMs <= atMs) return;
    this.#cancelTimer?.();
    this.#timerAtMs = atMs;
    this.#cancelTimer = clock.after(ms, () => {
      this.#timerAtMs = Infinity;
      this.checkClocks();
    });
  }

  #lostError(): Error {
    return lostError(this.names.join(", "), this.token, this.#loss, this.#confirmer.lastError ?? undefined);
  }

  #explainSessionEnd(): Loss {
    return lossOf(leasedRunsOf(this.#confirmer.caller).isClosing ? "lock-client-closing" : "lock-session-ended");
  }

  /** While the session lives, only a deadline or a forced release ends a lock request without its holder. */
  #explainEndInLog(): Loss {
    if (this.#confirmer.isReplaced || this.#confirmer.lease.ended.aborted) return this.#explainSessionEnd();
    if (this.#holdLease !== null && !(this.#holdLease.remainingMs() > 0)) return this.#heldTooLong();
    this.#isRevoked = true;
    return lossOf("lock-revoked");
  }

  #heldTooLong(): Loss {
    return lossOf("lock-held-too-long", ` (${this.#holdMsMax} ms)`);
  }

  #leaseLeftMs(now: LeaseTime): number {
    return Math.min(this.#confirmer.lease.remainingMs(now), this.#localLease.remainingMs(now));
  }

  /** The time for which the log certainly keeps the lock request, even if a step of the wall clock was a pause. */
  #certainMs(now: LeaseTime, leaseLeftMs: number = this.#leaseLeftMs(now)): number {
    return Math.min(leaseLeftMs, this.#holdLease?.remainingMs(now) ?? Infinity);
  }

  #holdLeftMs(now: LeaseTime): number {
    if (this.#holdEndMs === Infinity) return Infinity;
    return Math.min(this.#holdEndMs - now.elapsedMsMin, this.#holdLease?.endsInMs(now) ?? Infinity);
  }

  #isOver(): boolean {
    return this.#lastState === "lost" || this.#lastState === "released";
  }

  #markLost(loss: Loss): void {
    this.#stopConfirming(loss);
    this.#lastState = "lost";
    this.#lossController.abort(this.#lostError());
    // If the session is still alive, the log would keep the lock for this holder, which must not
    // use it any more. So cancel the lock request. The log then frees the lock without a lock delay, so
    // wait for this time here: requests that the holder has already sent may still arrive.
    if (!interruptedLocks.has(this)) this.#confirmer.withdraw(this.claim, this.#delayMs);
    this.#notifyListeners();
  }

  #stopConfirming(loss: Loss): void {
    this.#loss = loss;
    this.#cancelTimer?.();
    this.#confirmer.remove(this);
  }

  #changeState(state: HeldLockState): void {
    if (this.#lastState === state) return;
    this.#lastState = state;
    this.#notifyListeners();
  }

  #notifyListeners(): void {
    for (const listener of this.#listeners) listener(this.#lastState);
  }

  async #sendRelease(): Promise<void> {
    const { claim, token } = this;
    const confirmer = this.#confirmer;
    try {
      const command = encodeCommand({ kind: "release", claim, token });
      const sentMs = confirmer.clock.nowMs();
      const reply = await confirmer.caller.call(LOCK_MACHINE, command, { signal: confirmer.lease.ended });
      confirmer.dequeuer.noteReply(sentMs);
      const result = decodeResult(reply.bytes);
      if (result.kind !== "released") throw unexpectedAnswerError("release", result.kind);
      this.#loss = result.released ? WAS_RELEASED : this.#explainEndInLog();
    } catch (error) {
      // If the session has ended, the log has released the lock.
      if (confirmer.lease.ended.aborted) return;
      confirmer.withdraw(claim);
      throw pendingReleaseError(this.names.join(", "), error);
    }
  }

  static {
    brandClass(this, "HeldLock");
  }
}
