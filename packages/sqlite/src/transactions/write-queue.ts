/**
 * Orders the plain writes and the lock requests of one replica, and keeps the writes from passing a holder of the lock.
 *
 * The writes at the head of the queue leave in one of three ways:
 * 1. While the lock seems free, they leave at once, with a guard. If the nodes refuse that, they wait again.
 * 2. If a lock request follows them, they use its claim, before its transaction begins.
 * 3. Otherwise they take one shared claim, whose release follows them into the log.
 *
 * Invariants:
 * - Writes and transactions take effect in the order of their arrival.
 * - A write that still waits at the end of its time limit fails, and is never sent.
 */
import { type Clock, type Code, QuorateError } from "@quorate/base";
import { limitCall, shareTimeLimit } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import { LATCH, type LatchGuard, type LatchOptions } from "@quorate/sdk";
import { RESULT } from "../driver.ts";
import { notLocked } from "../errors.ts";
import type { SqlCommandResult } from "../types.ts";
import { type Claim, LEASE_MS, type WriteLock } from "./write-lock.ts";

/** Bounds the rate of claims that fail. */
const CLAIM_AGAIN_MS = 100;

export interface LockRequest {
  readonly claim: Claim;
  /** Resolves when the claim is granted, and all earlier writes of this replica have ended. */
  held(): Promise<void>;
  release(): void;
}

interface QueuedWrite {
  readonly kind: "write";
  send(options: LatchOptions): Promise<SqlCommandResult>;
  remaining(): CallOptions;
  resolve(result: SqlCommandResult): void;
  reject(error: unknown): void;
  stopLimit?: () => void;
}

interface QueuedRequest {
  readonly kind: "request";
  readonly claim: Claim;
  readonly waiters: { resolve(): void; reject(error: unknown): void }[];
}

export class WriteQueue {
  readonly #clock: Clock;
  readonly #lock: WriteLock;
  readonly #defaultTimeoutMs: number;
  #waiting = new Set<QueuedWrite | QueuedRequest>();
  /** The lock requests among `#waiting`. */
  readonly #requests = new Set<QueuedRequest>();
  /** The writes that have left with `#guard`, and have no result yet. */
  readonly #guarded = new Set<QueuedWrite>();
  #refusedCount = 0;
  #guard: LatchGuard;
  #inFlightCount = 0;
  #shared: Claim | null = null;

  constructor(clock: Clock, lock: WriteLock, defaultTimeoutMs: number) {
    this.#clock = clock;
    this.#lock = lock;
    this.#defaultTimeoutMs = defaultTimeoutMs;
    this.#guard = lock.newGuard();
  }

  get isContended(): boolean {
    return this.#requests.size > 0 || this.#lock.isContended;
  }

  write(send: QueuedWrite["send"], options: CallOptions): Promise<SqlCommandResult> {
    const remaining = shareTimeLimit(this.#clock, options, this.#defaultTimeoutMs);
    return new Promise((resolve, reject) => {
      const write: QueuedWrite = { kind: "write", send, remaining, resolve, reject };
      this.#waiting.add(write);
      this.#advance();
      this.#limitWait(write);
    });
  }

  requestLock(leaseMs: number): LockRequest {
    let failure: unknown = null;
    const end = (error: unknown): void => {
      failure ??= error;
      for (const { reject } of request.waiters.splice(0)) reject(failure ?? transactionEnded());
      claim.release();
      this.#waiting.delete(request);
      this.#requests.delete(request);
      this.#advance();
    };
    const claim = this.#lock.claim(false, leaseMs, { granted: () => this.#advance(), failed: end });
    const request: QueuedRequest = { kind: "request", claim, waiters: [] };
    this.#waiting.add(request);
    this.#requests.add(request);
    const held = (): Promise<void> =>
      new Promise((resolve, reject) => {
        request.waiters.push({ resolve, reject });
        if (this.#requests.has(request)) this.#advance();
        else end(null);
      });
    return { claim, held, release: () => end(null) };
  }

  /** Fails the writes that have not left. */
  rejectWaiting(error: unknown): void {
    for (const job of this.#waiting) {
      if (job.kind === "request") continue;
      this.#dequeue(job);
      job.reject(error);
    }
  }

  #advance(): void {
    for (const job of this.#waiting) {
      if (job.kind === "request") {
        if (job.claim.isHeld && this.#inFlightCount === 0) for (const { resolve } of job.waiters.splice(0)) resolve();
        break;
      }
      if (!this.#trySend(job)) return;
    }
    this.#shared?.release();
    this.#shared = null;
  }

  #trySend(write: QueuedWrite): boolean {
    const [nextRequest] = this.#requests;
    if (this.#shared === null && this.#guard.refusal === null && !this.isContended) {
      void this.#send(write, this.#guard);
      return true;
    }
    if (nextRequest === undefined && this.#shared === null) this.#claimShared();
    // A guarded write may still be refused, and must then go first.
    if (this.#guarded.size > 0 || (this.#shared ?? nextRequest?.claim)?.isHeld !== true) return false;
    this.#guard = this.#lock.newGuard();
    void this.#send(write, null);
    return true;
  }

  async #send(write: QueuedWrite, guard: LatchGuard | null): Promise<void> {
    this.#dequeue(write);
    this.#inFlightCount += 1;
    if (guard !== null) this.#guarded.add(write);
    try {
      write.resolve(await write.send(guard === null ? write.remaining() : { ...write.remaining(), [LATCH]: guard }));
      this.#guarded.delete(write);
    } catch (error) {
      if (guard !== null && error === guard.refusal) this.#refusedCount += 1;
      else {
        this.#guarded.delete(write);
        write.reject(error);
      }
    }
    this.#inFlightCount -= 1;
    if (this.#refusedCount > 0 && this.#refusedCount === this.#guarded.size) this.#requeueRefused();
    this.#advance();
  }

  #requeueRefused(): void {
    const refused = [...this.#guarded];
    this.#waiting = new Set([...refused, ...this.#waiting]);
    this.#guarded.clear();
    this.#refusedCount = 0;
    for (const write of refused) this.#limitWait(write);
  }

  #claimShared(): void {
    const claimedAtMs = this.#clock.nowMs();
    const failed = (error: unknown): void => {
      this.#shared?.release();
      this.#shared = null;
      // If the claim has failed only after a long wait, the remaining writes have longer time limits than it had. They claim again.
      if (this.#clock.nowMs() < claimedAtMs + Math.max(CLAIM_AGAIN_MS, this.#defaultTimeoutMs / 2))
        this.rejectWaiting(notLocked(error));
      this.#advance();
    };
    this.#shared = this.#lock.claim(true, LEASE_MS, { granted: () => this.#advance(), failed });
  }

  #limitWait(write: QueuedWrite): void {
    if (!this.#waiting.has(write)) return;
    const { timeoutMs = 0, signal } = write.remaining();
    write.stopLimit = limitCall(this.#clock, timeoutMs, signal, (code, why) => {
      this.#dequeue(write);
      write.reject(databaseLocked(code, why));
      this.#advance();
    });
  }

  #dequeue(write: QueuedWrite): void {
    this.#waiting.delete(write);
    write.stopLimit?.();
  }
}

function databaseLocked(code: Code, why: string): QuorateError {
  const message = `The database is locked: the write has waited for a transaction or for the cluster, and ${why}. Try again, or raise timeoutMs. Within a transaction, write through its own handle.`;
  return new QuorateError(code, message, { outcome: "not-applied", detail: { sqliteCode: RESULT.busy } });
}

/** A borrower may still wait for a lock that its lender no longer needs. */
function transactionEnded(): QuorateError {
  return new QuorateError("CLOSED", "The transaction has ended.", { outcome: "not-applied" });
}
