import { type Clock, IdMap, type LeaseTime, onAbort, QuorateError } from "@quorate/base";
import type { Caller, CallOptions, SessionLease } from "@quorate/machine";

import { encodeCommand, decodeResult } from "../machine/command.ts";
import { CONFIRMED_LIMIT } from "../machine/limits.ts";
import { LOCK_MACHINE } from "../machine/machine.ts";
import type { ClaimStatus } from "../machine/status.ts";
import { Dequeuer } from "./dequeuer.ts";
import { unexpectedAnswerError } from "./errors.ts";

/**
 * Interval in milliseconds at which held locks read the clocks. If the computer slept or somebody
 * set a clock, the state of the locks is corrected within this time.
 */
export const CHECK_MS = 1000;
/** Time in milliseconds after which a failed command to confirm or cancel lock requests is repeated. */
export const RETRY_MS = 200;

/** The part of a held lock that a `RequestConfirmer` uses. */
export interface ConfirmedRequest {
  readonly claim: number;
  /**
   * Handles the status that the log reported for the lock request. `sent` is the time at which the client
   * asked for the status, and `logTimeMs` that of the answer.
   */
  handleStatus(status: ClaimStatus, sent: LeaseTime, logTimeMs: number): void;
  /** Reads the clocks, and updates the state of the lock accordingly. */
  checkClocks(): void;
}

/**
 * Asks the log again and again whether the locks of one session are still held. It asks after each
 * renewal of the session. The answer also tells a holder if somebody has forced the release of its
 * lock.
 *
 * Each confirmation is valid for a limited time. If the client can no longer reach the log, this
 * time ends before the log grants the locks to another session.
 */
export class RequestConfirmer {
  readonly lease: SessionLease;
  readonly caller: Caller;
  readonly clock: Clock;
  readonly dequeuer: Dequeuer;
  /**
   * The error of the last failed command to confirm or cancel lock requests; null after a successful
   * confirmation.
   */
  lastError: unknown = null;
  /** Whether the log has answered for a newer session. `lease.ended` may abort only later. */
  isReplaced = false;
  /** By their `claim`. */
  readonly #requests = new IdMap<ConfirmedRequest>();
  #isConfirming = false;
  #mustConfirmAgain = false;
  #cancelCheck: (() => void) | null = null;

  constructor(caller: Caller, clock: Clock, lease: SessionLease) {
    this.caller = caller;
    this.clock = clock;
    this.lease = lease;
    this.dequeuer = new Dequeuer(caller, clock, lease.ended);
    const stop = lease.onRenewed(() => {
      this.confirm();
      this.#checkAllClocks();
    });
    onAbort(lease.ended, () => {
      stop();
      this.#checkAllClocks();
    });
  }

  /** Waits for the next renewal of the session. Rejects when `signal` aborts. */
  async waitForRenewal(signal: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => {
      const done = (): void => {
        ignoreRenewal();
        ignoreAbort();
        resolve();
      };
      const ignoreRenewal = this.lease.onRenewed(done);
      let ignoreAbort = (): void => undefined;
      ignoreAbort = onAbort(signal, done);
    });
    signal.throwIfAborted();
  }

  add(held: ConfirmedRequest): void {
    this.#requests.set(held.claim, held);
    if (this.#cancelCheck === null) this.#scheduleCheck();
  }

  remove(held: ConfirmedRequest): void {
    this.#requests.delete(held.claim);
    if (this.#requests.size === 0) {
      this.#cancelCheck?.();
      this.#cancelCheck = null;
    }
  }

  /**
   * Asks the log for the status of all held lock requests. If a command is already in progress, asks again
   * after it.
   */
  confirm(): void {
    if (this.#requests.size === 0 || this.lease.ended.aborted) return;
    this.#mustConfirmAgain = true;
    if (this.#isConfirming) return;
    this.#isConfirming = true;
    // `#confirmAll` never rejects. If a request fails, `#confirmAll` stores the error in
    // `lastError`, and tries again after `RETRY_MS`. If no request succeeds before the last
    // confirmation expires, the locks are lost.
    void this.#confirmAll();
  }

  /**
   * Cancels a lock request of this session in the background. Retries until the log has confirmed the
   * cancellation or the session has ended. The log must not be able to apply the acquire command of
   * the request any more.
   *
   * @param delayMs - how long to wait before the first attempt, in milliseconds.
   */
  withdraw(requestNumber: number, delayMs: number = 0): void {
    const { ended } = this.lease;
    if (ended.aborted) return;
    if (delayMs === 0) return void this.#tryWithdraw(requestNumber);
    const cancelTimer = this.clock.after(delayMs, () => {
      stopListening();
      void this.#tryWithdraw(requestNumber);
    });
    const stopListening = onAbort(ended, cancelTimer);
  }

  async #tryWithdraw(requestNumber: number): Promise<void> {
    const options = { timeoutMs: 0, signal: this.lease.ended };
    try {
      await this.caller.call(LOCK_MACHINE, encodeCommand({ kind: "cancel", claim: requestNumber }), options);
    } catch (error) {
      this.lastError = error;
      if (this.lease.ended.aborted || (error instanceof QuorateError && error.code === "CLOSED")) return;
      this.withdraw(requestNumber, RETRY_MS);
    }
  }

  async #confirmAll(): Promise<void> {
    try {
      while (this.#mustConfirmAgain && this.#requests.size > 0 && !this.lease.ended.aborted) {
        this.#mustConfirmAgain = false;
        const requests = this.#requests.values();
        for (let from = 0; from < requests.length; from += CONFIRMED_LIMIT.value) {
          await this.#confirmRequests(requests.slice(from, from + CONFIRMED_LIMIT.value));
        }
        this.lastError = null;
      }
    } catch (error) {
      this.lastError = error;
      this.clock.after(RETRY_MS, () => this.confirm());
    } finally {
      this.#isConfirming = false;
    }
  }

  async #confirmRequests(heldRequests: readonly ConfirmedRequest[]): Promise<void> {
    const requestNumbers = heldRequests.map(({ claim }) => claim);
    // Do not wait longer than `ttlMs`: a later answer would contain an expired confirmation.
    const { statuses, sent, logTimeMs } = await this.fetchStatuses(requestNumbers, {
      timeoutMs: this.lease.ttlMs,
      signal: this.lease.ended,
    });
    heldRequests.forEach((one, index) => one.handleStatus(statuses[index]!, sent, logTimeMs));
  }

  /**
   * Asks the log for the status of lock requests. If the answer is for a newer session, the session of
   * `lease` has ended, and so have its requests. The result then has the state `none` for each request.
   */
  async fetchStatuses(
    requestNumbers: readonly number[],
    options: CallOptions,
  ): Promise<{ readonly statuses: readonly ClaimStatus[]; readonly sent: LeaseTime; readonly logTimeMs: number }> {
    const { caller, lease } = this;
    const sent = lease.clock.read();
    const reply = await caller.call(LOCK_MACHINE, encodeCommand({ kind: "confirm", claims: requestNumbers }), options);
    const result = decodeResult(reply.bytes);
    if (result.kind !== "confirmed" || result.statuses.length !== requestNumbers.length) {
      throw unexpectedAnswerError("confirm", result.kind);
    }
    const { logTimeMs } = reply;
    if (result.session === lease.id) return { statuses: result.statuses, sent, logTimeMs };
    this.isReplaced = true;
    return {
      statuses: requestNumbers.map((claim) => ({ claim, state: "none", token: 0, untilMs: 0 })),
      sent,
      logTimeMs,
    };
  }

  #scheduleCheck(): void {
    this.#cancelCheck = this.clock.after(CHECK_MS, () => {
      // First, because a listener may throw, and a lock has no timer of its own until its last second.
      this.#scheduleCheck();
      this.#checkAllClocks();
    });
  }

  #checkAllClocks(): void {
    for (const request of this.#requests.values()) request.checkClocks();
  }
}
