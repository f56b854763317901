/**
 * Acquires, extends and releases leases: grants that belong to no session (lock rules 7 to 10).
 *
 * 1. The command `acquire` has a secret. If the locks are free, it returns the lease.
 * 2. Otherwise the lock request waits in the session of this client, so it leaves the queue if the client dies.
 * 3. After the grant, `collect` turns it into the lease.
 *
 * Invariants:
 * - The time for which a lease is valid counts from the sending of the command that has reported its deadline.
 * - If the caller gets no lease, and nobody else knows the secret, the lock request leaves the log.
 * - With a `requestId`, a repetition of the request may be using the lease. So this client never releases it by itself.
 */
import { type Clock, forwardAbort, type LeaseClock, type LeaseTime, QuorateError } from "@quorate/base";
import { type Caller, type CallOptions, LocalLease, localLeaseMs } from "@quorate/machine";

import type { Deadline } from "../machine/lock-request.ts";
import { decodeResult, encodeCommand, type LeaseKey, type LockResult } from "../machine/command.ts";
import { Cancellation } from "./cancellation.ts";
import {
  type Acquisition,
  collectGrant,
  createRequest,
  type CreatedRequest,
  DEADLINE_ADDRESS,
  watchRequest,
  withdrawRequest,
} from "./request-steps.ts";
import { joinNames, lossOf, lostError, sessionEndedError, unexpectedAnswerError } from "./errors.ts";
import { encodeLeaseId } from "./lease-id.ts";
import type { Lease } from "./lock-client.ts";
import { WaitDiagnosis } from "./wait-diagnosis.ts";

/** A new lease is extended at most this often, if half of its time has passed before the reply arrives (lock rule 3). */
const REFRESHES_MAX = 2;
/** A call may exceed its time limit by this much for a `collect` in flight, and again for the release of a lease that it gives up. */
const GRACE_MS = 1_000;

type LeaseResult = Extract<LockResult, { kind: "lease" }>;

/** What the log has said about a lease, and when the client had asked. */
interface Report {
  readonly result: LeaseResult;
  readonly sentAt: LeaseTime;
}

export interface LeaseAcquisition extends Acquisition {
  readonly deadline: Deadline;
  /** Whether the secret is the caller's `requestId`. */
  readonly isRepeatable: boolean;
}

export class Leases {
  readonly #caller: Caller;
  readonly #clock: LeaseClock;
  readonly #drift: number;

  constructor(caller: Caller, clock: LeaseClock, drift: number) {
    this.#caller = caller;
    this.#clock = clock;
    this.#drift = drift;
  }

  async acquire(requested: LeaseAcquisition): Promise<Lease> {
    const calledMs = this.#clock.read().nowMs;
    const { deadline, wants, isRepeatable } = requested;
    const anyRequest = { sequence: 0, secret: deadline.secret, locks: wants.map(({ lock }) => lock) };
    const { promise: released, resolve: onReleased } = Promise.withResolvers<void>();
    const releaseLease = (): Promise<void> => this.release(anyRequest, { timeoutMs: 0 }).then(() => onReleased());
    const acquisition: LeaseAcquisition = isRepeatable ? requested : { ...requested, releaseLease };
    const cancellation = new Cancellation(acquisition);
    const diagnosis = new WaitDiagnosis(acquisition);
    let created: CreatedRequest | null = null;
    let report: Report | null = null;
    try {
      created = await createRequest(acquisition, diagnosis, cancellation);
      if (created === null) throw await diagnosis.createError("at once (ifAvailable)");
      const { confirmer, result, sentAt } = created;
      confirmer.dequeuer.noteReply(sentAt.nowMs, "exact");
      if (result.kind === "claim") diagnosis.noteBusy(confirmer.lease.id, created.logTimeMs);
      report = result.kind === "lease" ? { result, sentAt } : await waitForLease(acquisition, created, cancellation);
      const key = { ...anyRequest, sequence: report.result.sequence };
      let lease = this.#createLease(key, report, confirmer.lease.clock, calledMs);
      const usefulMs = localLeaseMs(deadline.ttlMs, this.#drift) / 2;
      for (let count = 0; count < REFRESHES_MAX && lease.remainingMs() <= usefulMs; count++)
        lease = await this.extend(key, 0, { timeoutMs: 0, signal: cancellation.signal }, calledMs);
      return lease;
    } catch (cause) {
      if (created !== null) void withdrawRequest(acquisition, null);
      const error = await cancellation.errorToThrow(cause, diagnosis);
      if (!(cause instanceof QuorateError && error instanceof QuorateError)) throw error;
      const mayExist = cause.outcome === "unknown" || (report !== null && cause.code !== "LOCK_LOST");
      // The program may close its client as soon as it has the error, which would stop the release.
      if (!mayExist || (!isRepeatable && (await resolvesInTime(released, acquisition.clock)))) throw error;
      throw unsettledError(acquisition, error);
    } finally {
      diagnosis.end();
      cancellation.end();
    }
  }

  /** @param calledMs - the monotonic time from which `validMs` counts. */
  async extend(key: LeaseKey, ttlMs: number, options: CallOptions, calledMs?: number): Promise<Lease> {
    const sentAt = this.#clock.read();
    const reply = await this.#caller.call(
      DEADLINE_ADDRESS,
      encodeCommand({ kind: "extend", lease: key, ttlMs }),
      options,
    );
    const result = decodeResult(reply.bytes);
    if (result.kind !== "lease") throw unexpectedAnswerError("extend", result.kind);
    return this.#createLease(key, { result, sentAt }, this.#clock, calledMs ?? sentAt.nowMs);
  }

  async release(key: LeaseKey, options: CallOptions): Promise<boolean> {
    const reply = await this.#caller.call(
      DEADLINE_ADDRESS,
      encodeCommand({ kind: "release-lease", lease: key }),
      options,
    );
    const result = decodeResult(reply.bytes);
    if (result.kind !== "released") throw unexpectedAnswerError("release", result.kind);
    return result.released;
  }

  /** @param clock - the one of which `sentAt` is a reading. */
  #createLease(key: LeaseKey, { result, sentAt }: Report, clock: LeaseClock, calledMs: number): Lease {
    const { state, token, remainingMs } = result;
    if (state !== "held")
      throw lostError(key.locks.join(", "), token, lossOf(state === "revoked" ? "lock-revoked" : "lease-ended"));
    const local = new LocalLease(clock, sentAt, remainingMs, this.#drift);
    // The wait was measured by this clock, and the caller may count it by another, so it is shortened for drift too.
    const validMs = Math.max(0, Math.floor(localLeaseMs(sentAt.nowMs - calledMs + remainingMs, this.#drift)));
    return {
      id: encodeLeaseId(key),
      token,
      names: key.locks,
      validMs,
      remainingMs: () => Math.max(0, local.remainingMs()),
    };
  }
}

async function waitForLease(
  acquisition: Acquisition,
  created: CreatedRequest,
  { signal, deadlineMs }: Cancellation,
): Promise<Report> {
  const { confirmer } = created;
  const { requestNumber, timeoutMs } = acquisition;
  const stop = new AbortController();
  const stopForwarding = forwardAbort([signal, confirmer.lease.ended], stop);
  const waiter = timeoutMs > 0 ? confirmer.dequeuer.add(requestNumber, deadlineMs, timeoutMs) : null;
  const collectLease = async (): Promise<Report | null> => {
    // In a long queue, each grant comes just before its waiter's deadline (lock rule 4). None of them would be used without the grace.
    const limitMs =
      deadlineMs === Infinity ? 0 : Math.max(0, Math.ceil(deadlineMs - acquisition.clock.nowMs())) + GRACE_MS;
    const options = { timeoutMs: limitMs, ...(acquisition.signal === undefined ? {} : { signal: acquisition.signal }) };
    const { result, sentAt } = await collectGrant(acquisition, confirmer, options);
    if (result.kind === "lease") return { result, sentAt };
    const { state, token } = result.status;
    if (state === "queued" || state === "delayed") return null;
    if (result.session !== confirmer.lease.id) throw sessionEndedError(joinNames(acquisition));
    const why = "an operator has revoked it, or a later request with the same requestId has taken its place";
    throw lostError(joinNames(acquisition), token, { reason: "lock-revoked", why });
  };
  try {
    return await watchRequest(acquisition, created, waiter, stop.signal, collectLease);
  } catch (error) {
    const isUnknown = error instanceof QuorateError && error.outcome === "unknown";
    throw confirmer.lease.ended.aborted && !isUnknown ? sessionEndedError(joinNames(acquisition), error) : error;
  } finally {
    if (waiter !== null) confirmer.dequeuer.remove(waiter);
    stopForwarding();
  }
}

function resolvesInTime(promise: Promise<void>, clock: Clock): Promise<boolean> {
  return new Promise((resolve) => {
    const cancelTimer = clock.after(GRACE_MS, () => resolve(false));
    void promise.then(cancelTimer).then(() => resolve(true));
  });
}

function unsettledError(acquisition: LeaseAcquisition, error: QuorateError): QuorateError {
  const lock = joinNames(acquisition);
  const advice = acquisition.isRepeatable
    ? "Repeat the request with the same requestId."
    : "This client keeps trying to release it, and otherwise it expires. Pass a requestId to be able to repeat such a request.";
  const message = `Acquiring ${lock}: the wait ended before the cluster had answered, so the lease may exist. ${advice}`;
  return new QuorateError(error.code, message, { outcome: "unknown", detail: { lock }, cause: error });
}
