/**
 * Acquires, extends and releases leases: grants that belong to no session (lock rules 7 to 15).
 *
 * 1. The command `acquire` has a secret. If the locks are free, it returns the lease.
 * 2. Otherwise the lock request waits in the session of this client, so it leaves the queue if the client dies.
 * 3. After the grant, `collect` turns it into the lease.
 * 4. If too little of its time is left, the client extends it.
 *
 * Invariants:
 * - The time for which a lease is valid counts from the sending of the command that has reported its deadline.
 * - If the caller gets no lease, and nobody else knows the secret, the lock request leaves the log.
 * - With a `requestId`, a repetition of the request may be using the lease. So this client cancels only its own copy.
 */
import { type Clock, forwardAbort, hasCode, type LeaseClock, type LeaseTime, QuorateError } from "@quorate/base";
import { type Caller, type CallOptions, LocalLease, localLeaseMs } from "@quorate/machine";

import type { Deadline } from "../machine/lock-request.ts";
import { decodeResult, encodeCommand, type LeaseKey, type LockCommand, type LockResult } from "../machine/command.ts";
import { LEASE_TTL_MS_MAX } from "../machine/limits.ts";
import { Cancellation } from "./cancellation.ts";
import {
  type Acquisition,
  collectGrant,
  createRequest,
  type CreatedRequest,
  DEADLINE_ADDRESS,
  needsUpgrade,
  REQUESTER_ADDRESS,
  watchRequest,
  withdrawRequest,
} from "./request-steps.ts";
import {
  earlyWithdrawalError,
  foreignRequestError,
  joinNames,
  lossOf,
  lostError,
  requestEndedError,
  sessionEndedError,
  unexpectedAnswerError,
} from "./errors.ts";
import { encodeLeaseId } from "./lease-id.ts";
import type { Lease } from "./lock-client.ts";
import { outageOf, WaitDiagnosis } from "./wait-diagnosis.ts";

/** A new lease is extended at most this often, if half of its time has passed before the reply arrives (lock rule 3). */
const REFRESHES_MAX = 2;
/** A new lease is lengthened if the drift of the clocks during its wait has cost more than this share of it (lock rule 15). */
const DRIFT_SHARE_MAX = 1 / 10;
/** A call may exceed its time limit by this much to turn a grant into its lease, and again for the release of a lease that it gives up. */
const GRACE_MS = 1_000;

type LeaseResult = Extract<LockResult, { kind: "lease" }>;

/** What the log has said about a lease, and when the client had asked. */
interface Report {
  readonly result: LeaseResult;
  readonly sentAt: LeaseTime;
}

/** The option by which a node makes a call for one of its HTTP callers. */
export const RELAY: unique symbol = Symbol("relay");

export interface Relay {
  /** See `Requester`. */
  readonly tokenName: string;
  /** Takes the place of the client's `owner`. */
  readonly defaultValue?: Uint8Array;
  /** Gets the function to call if the lease cannot be passed on. That never ends a lease which another copy has got. */
  readonly onLease?: (decline: () => Promise<void>) => void;
}

export type Relayed<Options> = Options & { readonly [RELAY]?: Relay };

export interface LeaseAcquisition extends Acquisition {
  readonly deadline: Deadline;
  readonly relay: Relay | undefined;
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
    const { deadline, wants } = requested;
    const isRepeatable = requested.requester !== undefined;
    const anyRequest = { sequence: 0, secret: deadline.secret, locks: wants.map(({ lock }) => lock) };
    const { promise: released, resolve: onReleased } = Promise.withResolvers<void>();
    const releaseLease = (): Promise<void> => this.release(anyRequest, { timeoutMs: 0 }).then(() => onReleased());
    let acquisition: LeaseAcquisition = isRepeatable ? requested : { ...requested, releaseLease };
    const cancellation = new Cancellation(acquisition);
    const diagnosis = new WaitDiagnosis(acquisition);
    let created: CreatedRequest | null = null;
    let report: Report | null = null;
    try {
      created = await createRequest(acquisition, diagnosis, cancellation).catch((error: unknown) => {
        if (!isRepeatable || !needsUpgrade(error)) throw error;
        acquisition = { ...acquisition, requester: undefined };
        return createRequest(acquisition, diagnosis, cancellation);
      });
      if (created === null) throw await diagnosis.createError("at once (ifAvailable)");
      const { confirmer, result, sentAt } = created;
      confirmer.dequeuer.noteReply(sentAt.nowMs, "exact");
      if (result.kind === "claim") diagnosis.noteBusy(confirmer.lease.id, created.logTimeMs);
      report = result.kind === "lease" ? { result, sentAt } : await waitForLease(acquisition, created, cancellation);
      if (report.result.state === "ended") throw requestEndedError(joinNames(acquisition), "came late");
      const key = { ...anyRequest, sequence: report.result.sequence };
      const granted = this.#createLease(key, report, confirmer.lease.clock, calledMs);
      const lease = await this.#makeUseful(key, granted, acquisition, cancellation, calledMs);
      acquisition.relay?.onLease?.(() => withdrawRequest(acquisition, null));
      return lease;
    } catch (cause) {
      if (created !== null) void withdrawRequest(acquisition, null);
      const error = await cancellation.errorToThrow(cause, diagnosis);
      if (!(cause instanceof QuorateError && error instanceof QuorateError)) throw error;
      const mayExist = cause.outcome === "unknown" || (report !== null && cause.code !== "LOCK_LOST");
      // The program may close its client as soon as it has the error, which would stop the release.
      if (!mayExist || (!isRepeatable && (await resolvesInTime(released, acquisition.clock)))) throw error;
      throw unsettledError(requested, error);
    } finally {
      diagnosis.end();
      cancellation.end();
    }
  }

  /** Extends a new lease if a late reply (lock rule 3) or the drift during its wait (lock rule 15) has left too little of it. */
  async #makeUseful(
    key: LeaseKey,
    granted: Lease,
    acquisition: LeaseAcquisition,
    cancellation: Cancellation,
    calledMs: number,
  ): Promise<Lease> {
    const { ttlMs } = acquisition.deadline;
    const usefulMs = localLeaseMs(ttlMs, this.#drift) / 2;
    const findWaitMs = (): number => this.#clock.read().nowMs - calledMs;
    let lease = granted;
    for (let count = 0; count < REFRESHES_MAX; count++) {
      // This much log time makes up for what `validMs` takes off the wait.
      const driftMs = Math.floor((findWaitMs() * 2 * this.#drift) / (1 - this.#drift));
      const needsAllowance = count === 0 && driftMs > ttlMs * DRIFT_SHARE_MAX;
      if (!needsAllowance && lease.remainingMs() > usefulMs) break;
      const options = graceOptionsOf(acquisition, cancellation);
      try {
        lease = await this.extend(key, Math.min(ttlMs + driftMs, LEASE_TTL_MS_MAX), options, calledMs);
      } catch (error) {
        const isStillUseful = Math.min(lease.validMs - findWaitMs(), lease.remainingMs()) > usefulMs;
        if (!isStillUseful || !hasCode(error, "DEADLINE", "NO_LEADER", "NO_REPLICA", "OVERLOADED")) throw error;
        break;
      }
    }
    return lease;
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

  async withdraw(
    request: Omit<Extract<LockCommand, { kind: "withdraw" }>, "kind">,
    options: CallOptions,
  ): Promise<boolean> {
    const command = encodeCommand({ kind: "withdraw", ...request });
    const reply = await this.#caller.call(REQUESTER_ADDRESS, command, options).catch((error: unknown) => {
      throw needsUpgrade(error) ? earlyWithdrawalError(request.locks.join(", "), error) : error;
    });
    const result = decodeResult(reply.bytes);
    if (result.kind === "refused") throw foreignRequestError(request.locks.join(", "));
    if (result.kind !== "released") throw unexpectedAnswerError("withdraw", result.kind);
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

/** In a long queue, each grant comes just before its waiter's deadline (lock rule 4). None of them would be used without the grace. */
function graceOptionsOf({ clock, signal }: Acquisition, { deadlineMs }: Cancellation): CallOptions {
  const timeoutMs = deadlineMs === Infinity ? 0 : Math.max(1, Math.ceil(deadlineMs + GRACE_MS - clock.nowMs()));
  return { timeoutMs, ...(signal === undefined ? {} : { signal }) };
}

async function waitForLease(
  acquisition: Acquisition,
  created: CreatedRequest,
  cancellation: Cancellation,
): Promise<Report> {
  const { signal, deadlineMs } = cancellation;
  const { confirmer } = created;
  const { requestNumber, timeoutMs } = acquisition;
  const stop = new AbortController();
  const stopForwarding = forwardAbort([signal, confirmer.lease.ended], stop);
  const waiter = timeoutMs > 0 ? confirmer.dequeuer.add(requestNumber, deadlineMs, timeoutMs) : null;
  const collectLease = async (): Promise<Report | null> => {
    const { result, sentAt } = await collectGrant(acquisition, confirmer, graceOptionsOf(acquisition, cancellation));
    if (result.kind === "lease") return { result, sentAt };
    const { state, token } = result.status;
    if (state === "queued" || state === "delayed") return null;
    if (result.session !== confirmer.lease.id) throw sessionEndedError(joinNames(acquisition));
    if (state === "none" && acquisition.requester !== undefined)
      throw requestEndedError(joinNames(acquisition), "waited");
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
  const advice = acquisition.requester
    ? "Repeat the request with the same requestId, or withdraw it."
    : "This client keeps trying to release it, and otherwise it expires. Pass a requestId to be able to repeat such a request.";
  const detail = { lock, ...outageOf(error) };
  const message = `Acquiring ${lock}: the wait ended before the cluster had answered, so the lease may exist. ${advice} ${detail.outage ?? ""}`;
  return new QuorateError(error.code, message.trimEnd(), { outcome: "unknown", detail, cause: error });
}
