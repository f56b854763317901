/**
 * Acquires locks for a session, by the lock rules of docs/internals/protocol-locks.md.
 *
 * 1. The command `acquire` creates a lock request, which the log grants or queues.
 * 2. The reply to a patient lock request may report a later grant. Any other queued request is watched until an event does.
 *    Just before its deadline, it leaves the queue.
 * 3. The grant is confirmed through the log only if too little of its lease is left, or of the time that `holdMsMax` allows.
 * 4. If that deadline has ended the lock request before the client could use it, the client begins again.
 *
 * Invariants:
 * - A lease counts from the sending of a request that precedes any revocation in the log, never from an event.
 * - If the caller gets no lock, its lock request leaves the log.
 */
import { CLOCK_LAG_MS_MAX, forwardAbort, type LeaseTime, QuorateError } from "@quorate/base";
import { LocalLease, localLeaseMs, type SessionLease } from "@quorate/machine";

import type { Deadline } from "../machine/lock-request.ts";
import type { ClaimStatus } from "../machine/status.ts";
import { Cancellation } from "./cancellation.ts";
import type { RequestConfirmer } from "./request-confirmer.ts";
import {
  type Acquisition,
  collectGrant,
  createRequest,
  type CreatedRequest,
  needsUpgrade,
  watchRequest,
} from "./request-steps.ts";
import { joinNames, sessionEndedError, takenError, unexpectedAnswerError } from "./errors.ts";
import { HeldLock } from "./held-lock.ts";
import { WaitDiagnosis } from "./wait-diagnosis.ts";

/** Work begins with more than this share of a lease, unless `REFRESHES_MAX` attempts do not achieve that (lock rule 3). */
const USEFUL_SHARE = 1 / 2;
const REFRESHES_MAX = 2;
/** The deadline in the log is this much later than `holdMsMax`, so that a round trip does not shorten the holder's time. */
const HOLD_GRACE_MS = 500;

/** Returns the deadline with which the log enforces `holdMsMax` (lock rule 8); undefined if there is no limit. */
export function deadlineOfHold(holdMsMax: number, drift: number): Deadline | undefined {
  const ttlMs = Math.ceil(((holdMsMax + HOLD_GRACE_MS + CLOCK_LAG_MS_MAX) * (1 + drift)) / (1 - drift));
  return holdMsMax > 0 && Number.isSafeInteger(ttlMs) ? { ttlMs, secret: "" } : undefined;
}

/**
 * Acquires the locks. A timeout or an abort is `not-applied`: the caller never gets the locks, and
 * a lock request that the log may have is withdrawn in the background.
 */
export async function acquireLocks(requested: Acquisition): Promise<HeldLock | null> {
  let acquisition = requested;
  const cancellation = new Cancellation(acquisition);
  const diagnosis = new WaitDiagnosis(acquisition);
  try {
    for (;;) {
      let created: CreatedRequest | null;
      try {
        created = await createRequest(acquisition, diagnosis, cancellation);
      } catch (error) {
        if (acquisition.deadline === undefined || !needsUpgrade(error)) throw error;
        // Only the holder's own timer then enforces `holdMsMax`.
        acquisition = { ...acquisition, deadline: undefined };
        continue;
      }
      if (created === null) {
        if (acquisition.ifBusy === "throw") throw await diagnosis.createError("at once (ifAvailable)");
        return null;
      }
      const { confirmer, result, sentAt, isPatient } = created;
      if (result.kind !== "claim") throw unexpectedAnswerError("acquire", result.kind);
      const { status } = result;
      confirmer.dequeuer.noteReply(sentAt.nowMs, isPatient ? "upper-bound" : "exact");
      const grant = status.state === "held" ? createGrant(confirmer.lease, status.token, sentAt) : null;
      if (grant === null) diagnosis.noteBusy(confirmer.lease.id, created.logTimeMs);
      if (grant !== null && findShortLease(acquisition, confirmer, grant, USEFUL_SHARE) === null)
        return holdRequest(acquisition, confirmer, grant);
      const held = await waitUntilHeld(acquisition, created, grant, cancellation);
      if (held !== "expired") return held;
    }
  } catch (error) {
    // Even if the log has applied the command, its lock request has ended with the session.
    if (error instanceof QuorateError && error.code === "SESSION_ENDED" && error.outcome === "unknown")
      throw sessionEndedError(joinNames(acquisition), error);
    throw await cancellation.errorToThrow(error, diagnosis);
  } finally {
    diagnosis.end();
    cancellation.end();
  }
}

/** A lock request holds its locks under `token`. Its lease counts from `sentAt`. */
interface Grant {
  readonly token: number;
  readonly sentAt: LeaseTime;
}

/**
 * Chooses the start of the lease (lock rule 1).
 *
 * @param askedAt - when the client sent a command whose reply said that the lock request was waiting or held.
 */
function createGrant({ lastRenewal }: SessionLease, token: number, askedAt: LeaseTime): Grant {
  const precedesGrant = lastRenewal !== undefined && lastRenewal.revision < token;
  const isLater = precedesGrant && lastRenewal.sent.elapsedMsMax > askedAt.elapsedMsMax;
  return { token, sentAt: isLater ? lastRenewal.sent : askedAt };
}

/**
 * Waits until the lock request holds its locks, with a useful lease, or its deadline has ended it. Cancels the request on an
 * error.
 */
async function waitUntilHeld(
  acquisition: Acquisition,
  created: CreatedRequest,
  firstGrant: Grant | null,
  { signal, deadlineMs }: Cancellation,
): Promise<HeldLock | "expired"> {
  const { confirmer } = created;
  const { lease } = confirmer;
  const stopController = new AbortController();
  const stopForwarding = forwardAbort([signal, lease.ended], stopController);
  const stopSignal = stopController.signal;
  const { requestNumber, timeoutMs } = acquisition;
  const waiter =
    firstGrant === null && timeoutMs > 0 ? confirmer.dequeuer.add(requestNumber, deadlineMs, timeoutMs) : null;
  const waitForGrant = (): Promise<Grant | "expired"> =>
    watchRequest<Grant | "expired">(acquisition, created, waiter, stopSignal, (token) =>
      token === null ? askForGrant(acquisition, confirmer, stopSignal) : createGrant(lease, token, created.sentAt),
    );
  try {
    let grant = firstGrant ?? (await waitForGrant());
    // If the answer came late, or this process was paused, the lease may even have ended. The log may
    // then have granted the lock to another session.
    for (let refreshes = 0; ; refreshes++) {
      stopSignal.throwIfAborted();
      if (grant === "expired") return grant;
      const short = findShortLease(acquisition, confirmer, grant, refreshes < REFRESHES_MAX ? USEFUL_SHARE : 0);
      if (short === null) return holdRequest(acquisition, confirmer, grant);
      if (short === "session") await confirmer.waitForRenewal(stopSignal);
      else grant = (await askForGrant(acquisition, confirmer, stopSignal)) ?? (await waitForGrant());
    }
  } catch (error) {
    if (waiter?.state !== "left") confirmer.withdraw(requestNumber);
    throw lease.ended.aborted ? sessionEndedError(joinNames(acquisition), error) : error;
  } finally {
    if (waiter !== null) confirmer.dequeuer.remove(waiter);
    stopForwarding();
  }
}

/** Returns the lease of which at most `share` is left; null if both have more. */
function findShortLease(
  { drift, deadline, holdMsMax }: Acquisition,
  { lease }: RequestConfirmer,
  { sentAt }: Grant,
  share: number,
): "session" | "lock-request" | null {
  const neededMs = Math.max(0, share * localLeaseMs(lease.ttlMs, drift));
  if (!(lease.remainingMs() > neededMs)) return "session";
  if (deadline !== undefined) {
    const holdLeftMs = new LocalLease(lease.clock, sentAt, deadline.ttlMs, drift).remainingMs();
    if (!(holdLeftMs > (share > 0 ? holdMsMax : 0))) return "lock-request";
  }
  return new LocalLease(lease.clock, sentAt, lease.ttlMs, drift).remainingMs() > neededMs ? null : "lock-request";
}

function holdRequest(acquisition: Acquisition, confirmer: RequestConfirmer, { token, sentAt }: Grant): HeldLock {
  const { requestNumber, wants, delayMs, holdMsMax, deadline, drift } = acquisition;
  const { lastRenewal, ttlMs } = confirmer.lease;
  const names = wants.map(({ lock }) => lock);
  const held = new HeldLock(confirmer, {
    names,
    requestNumber,
    token,
    sentAt,
    delayMs,
    holdMsMax,
    deadline,
    drift,
  });
  // The lock request has missed the confirmation after that renewal, and could be in jeopardy before the next one.
  if (lastRenewal !== undefined && lastRenewal.sent.elapsedMsMax - sentAt.elapsedMsMax > ttlMs / 10)
    confirmer.confirm();
  return held;
}

/**
 * Asks the log for the status of the lock request. Returns null if the request still waits. Throws
 * `LOCK_LOST` if the request was revoked or no longer exists.
 */
async function askForGrant(
  acquisition: Acquisition,
  confirmer: RequestConfirmer,
  signal: AbortSignal,
): Promise<Grant | "expired" | null> {
  const { status, sentAt } = await fetchStatus(acquisition, confirmer, signal);
  const { state, token } = status;
  if (state === "held") return { token, sentAt };
  if (state === "queued" || state === "delayed") return null;
  if (state === "none" && acquisition.deadline !== undefined) return "expired";
  throw takenError(joinNames(acquisition), token);
}

/** Only the caller's own timeout may end an acquisition. After a late answer, `waitUntilHeld` asks again. */
async function fetchStatus(
  acquisition: Acquisition,
  confirmer: RequestConfirmer,
  signal: AbortSignal,
): Promise<{ readonly status: ClaimStatus; readonly sentAt: LeaseTime }> {
  if (acquisition.deadline === undefined) {
    const { statuses, sent } = await confirmer.fetchStatuses([acquisition.requestNumber], { timeoutMs: 0, signal });
    return { status: statuses[0]!, sentAt: sent };
  }
  const { result, sentAt } = await collectGrant(acquisition, confirmer, { timeoutMs: 0, signal });
  if (result.kind !== "claim") throw unexpectedAnswerError("collect", result.kind);
  return { status: result.status, sentAt };
}
