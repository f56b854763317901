/**
 * The steps that all lock requests share, be it for a session (`acquire.ts`) or as a lease (`lease.ts`):
 * create the request, watch it while it waits, collect a grant that has a deadline, and withdraw it after an error.
 */
import { type LeaseTime, QuorateError } from "@quorate/base";
import {
  addressOf,
  type Caller,
  type CallOptions,
  IS_PATIENT,
  lineageOf,
  type PatientCallOptions,
  type SessionLease,
} from "@quorate/machine";

import type { Deadline, Requester } from "../machine/lock-request.ts";
import { DEADLINES_SINCE, decodeResult, encodeCommand, type LockResult, REQUESTERS_SINCE } from "../machine/command.ts";
import { SESSION_TTL_MS_MAX } from "../machine/limits.ts";
import { LOCK_MACHINE } from "../machine/machine.ts";
import { decodeAnswer, decodeEvent, encodeQuery, encodeWatch } from "../machine/query.ts";
import type { Cancellation } from "./cancellation.ts";
import { type RequestConfirmer, RETRY_MS } from "./request-confirmer.ts";
import type { Waiter } from "./dequeuer.ts";
import { joinNames, refusedError, sessionEndedError, unexpectedAnswerError } from "./errors.ts";
import type { DiagnosedRequest, WaitDiagnosis } from "./wait-diagnosis.ts";

/**
 * An acquisition sends the acquire command at most this many times. It sends the command again if
 * the session ended before the log applied the command.
 */
const ACQUIRE_TRIES_MAX = 3;
/** With less time left, a lock request cannot afford that the leader holds it back (lock rules 5 and 6). */
const PATIENT_MS_MIN = 1_000;

/** The address of the commands that concern deadlines. */
export const DEADLINE_ADDRESS: string = /* @__PURE__ */ addressOf(LOCK_MACHINE, DEADLINES_SINCE);
/** The address of the commands that have a requester. */
export const REQUESTER_ADDRESS: string = /* @__PURE__ */ addressOf(LOCK_MACHINE, REQUESTERS_SINCE);

/** A lock request as its client sees it: the locks, the terms, and how to wait. */
export interface Acquisition extends DiagnosedRequest {
  readonly caller: Caller;
  readonly getConfirmer: (lease: SessionLease) => RequestConfirmer;
  readonly ifBusy: "wait" | "return-null" | "throw";
  readonly delayMs: number;
  readonly holdMsMax: number;
  readonly deadline: Deadline | undefined;
  readonly requester?: Requester | undefined;
  readonly value: Uint8Array;
  readonly signal: AbortSignal | undefined;
  readonly onDelayed: ((remainingMs: number) => void) | undefined;
  readonly drift: number;
  /**
   * Withdraws the lock request, even if it has left its session. Absent if only this copy of the request may be cancelled.
   */
  readonly releaseLease?: (() => Promise<unknown>) | undefined;
}

/** The status of a lock request, or the lease that it has become. */
export type AcquireResult = Extract<LockResult, { kind: "claim" | "lease" }>;

/** A lock request that the log has created, and the session that has asked for it. */
export interface CreatedRequest {
  /** The confirmer of that session. */
  readonly confirmer: RequestConfirmer;
  readonly result: AcquireResult;
  /** The time at which the client sent the request that returned `result`. */
  readonly sentAt: LeaseTime;
  readonly logTimeMs: number;
  /** How often the client had changed clusters when it sent that request. */
  readonly replacements: number;
  /** Whether the leader may have held that request or its reply back. */
  readonly isPatient: boolean;
}

/**
 * Creates the lock request in the log. Returns null if it must not wait and the locks are not free. After
 * an error, cancels the request in the background, unless the log cannot have created it.
 */
export async function createRequest(
  acquisition: Acquisition,
  diagnosis: WaitDiagnosis,
  cancellation: Cancellation,
): Promise<CreatedRequest | null> {
  const { signal } = cancellation;
  const { caller, getConfirmer } = acquisition;
  let wasCreated = false;
  try {
    // The session may end after `session()` returns, but before the log applies the acquire
    // command. The lock request then belongs to the client's next session. In this case, repeat the
    // command with the lease of that session. If the request still exists, the log only returns its
    // status.
    for (let tries = 0; tries < ACQUIRE_TRIES_MAX; tries++) {
      const lease = await caller.session({ timeoutMs: 0, signal });
      const sentAt = lease.clock.read();
      const { replacements } = lineageOf(caller);
      const { result, logTimeMs, isPatient } = await sendAcquire(acquisition, lease, cancellation);
      if (result.kind === "busy") {
        if (acquisition.ifBusy !== "throw") return null;
        // This result does not name its session.
        const present = lease.ended.aborted ? await caller.session({ timeoutMs: 0, signal }) : lease;
        diagnosis.noteBusy(present.id, logTimeMs);
        return null;
      }
      if (result.kind === "refused") throw refusedError(result.reason, joinNames(acquisition));
      if (result.kind !== "claim" && result.kind !== "lease") throw unexpectedAnswerError("acquire", result.kind);
      wasCreated = true;
      if (result.kind === "lease" || result.session === lease.id)
        return { confirmer: getConfirmer(lease), result, sentAt, logTimeMs, replacements, isPatient };
    }
    throw sessionEndedError(joinNames(acquisition));
  } catch (error) {
    const mayExist = wasCreated || !(error instanceof QuorateError) || error.outcome !== "not-applied";
    if (mayExist) void withdrawRequest(acquisition, error);
    throw error;
  }
}

async function sendAcquire(
  { caller, clock, requestNumber, wants, ifBusy, delayMs, value, deadline, requester }: Acquisition,
  { ttlMs: sessionTtlMs }: SessionLease,
  { signal, deadlineMs }: Cancellation,
): Promise<{ readonly result: LockResult; readonly logTimeMs: number; readonly isPatient: boolean }> {
  if (sessionTtlMs > SESSION_TTL_MS_MAX) {
    const message = `a lock needs a session that lives at most ${SESSION_TTL_MS_MAX} ms, but this one lives ${sessionTtlMs} ms. Connect with a lower sessionTtlMs (--ttl)`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  const wait = ifBusy === "wait";
  const command = encodeCommand({
    kind: "acquire",
    claim: requestNumber,
    wants,
    wait,
    delayMs,
    sessionTtlMs,
    value,
    deadline,
    requester,
  });
  // The client sheds only calls whose deadline it knows.
  const timeoutMs = deadlineMs === Infinity ? 0 : Math.max(1, Math.ceil(deadlineMs - clock.nowMs()));
  // The grant of a lease must be collected anyway.
  const isPatient = wait && !deadline?.secret && (timeoutMs === 0 || timeoutMs >= PATIENT_MS_MIN);
  const options: PatientCallOptions = { timeoutMs, signal, [IS_PATIENT]: isPatient };
  const deadlineAddress = requester === undefined ? DEADLINE_ADDRESS : REQUESTER_ADDRESS;
  const reply = await caller.call(deadline === undefined ? LOCK_MACHINE : deadlineAddress, command, options);
  return { result: decodeResult(reply.bytes), logTimeMs: reply.logTimeMs, isPatient };
}

/**
 * Whether a command has failed only because an upgrade is incomplete. A node that cannot decode a command does not know
 * which rights it needs, and so demands those of an admin.
 */
export function needsUpgrade(error: unknown): boolean {
  if (!(error instanceof QuorateError) || error.outcome !== "not-applied") return false;
  return error.code === "NOT_ACTIVE" || error.reason === "needs-admin";
}

/**
 * Cancels a lock request in the background. It may belong to a newer session than the client knew when
 * it sent the acquire command. If the request exists and is no lease, it belongs to the present session, because
 * requests end with their session. No other request is cancelled, because each one has its own number.
 *
 * @param acquireError - the error that ended the acquisition. If it does not say whether the acquire
 *   command was applied, the log is asked first.
 */
export async function withdrawRequest(acquisition: Acquisition, acquireError: unknown): Promise<void> {
  const { caller, clock, requestNumber, getConfirmer } = acquisition;
  const request =
    acquireError instanceof QuorateError && acquireError.outcome === "unknown" ? acquireError.request : null;
  try {
    // Once it is settled, the log cannot apply the acquire command any more, so the cancellation is
    // final. Without a time limit, `settle` fails only in two cases. Either the command has ended
    // with an error, so it is settled, too. Or the client is closed, and then `session` also fails.
    if (request !== null) await caller.settle(request, { timeoutMs: 0 }).catch(() => undefined);
    if (acquisition.releaseLease !== undefined) await acquisition.releaseLease();
    else getConfirmer(await caller.session({ timeoutMs: 0 })).withdraw(requestNumber);
  } catch (error) {
    // No further attempt could succeed. A lock request ends with its session, and a lease at its deadline.
    if (error instanceof QuorateError && (error.code === "CLOSED" || error.code === "DENIED")) return;
    clock.after(RETRY_MS, () => void withdrawRequest(acquisition, acquireError));
  }
}

/**
 * Watches the lock request until it no longer waits, and `obtain` returns its grant.
 *
 * @param obtain - gets the fencing token if the event proves the grant, and otherwise null. Returns null if the request still
 * waits.
 */
export async function watchRequest<Grant>(
  acquisition: Acquisition,
  { confirmer, replacements }: CreatedRequest,
  waiter: Waiter | null,
  signal: AbortSignal,
  obtain: (token: number | null) => Grant | Promise<Grant | null>,
): Promise<Grant> {
  const { caller, requestNumber } = acquisition;
  const request = encodeWatch({ kind: "claim", session: confirmer.lease.id, claim: requestNumber });
  let startCount = 0;
  const start = (): Uint8Array => {
    startCount += 1;
    return request;
  };
  for (;;) {
    for await (const reply of caller.watch(LOCK_MACHINE, start, { timeoutMs: 0, signal })) {
      const event = decodeEvent(reply.bytes);
      if (event.kind !== "claim") throw unexpectedAnswerError("watch", event.kind);
      const { state, token } = event.status;
      if (state === "delayed") await reportDelay(acquisition, confirmer, signal);
      if (state === "queued" || state === "delayed") continue;
      // A lock request that has left its queue ends with the error of its deadline.
      if (state === "none" && waiter !== null && waiter.state !== "waiting") continue;
      // Lock rule 2.
      const isOwnCluster = startCount === 1 && lineageOf(caller).replacements === replacements;
      const grant = await obtain(state === "held" && isOwnCluster ? token : null);
      if (grant !== null) return grant;
    }
    signal.throwIfAborted();
  }
}

/**
 * Calls `onDelayed` if the lock request still waits for the end of a lock delay. Reads the status again:
 * the events of a watch have no log time, so they do not say how much of the delay remains.
 */
async function reportDelay(
  { caller, requestNumber, onDelayed }: Acquisition,
  { lease }: RequestConfirmer,
  signal: AbortSignal,
): Promise<void> {
  if (onDelayed === undefined) return;
  const query = encodeQuery({ kind: "claim", session: lease.id, claim: requestNumber });
  const reply = await caller.read(LOCK_MACHINE, query, { timeoutMs: 0, signal });
  const answer = decodeAnswer(reply.bytes);
  if (answer.kind !== "claim") throw unexpectedAnswerError("claim", answer.kind);
  const { state, untilMs } = answer.status;
  if (state === "delayed") onDelayed(Math.max(0, untilMs - reply.logTimeMs));
}

/**
 * Starts the deadline of a granted lock request (lock rule 7). If the session has ended, the request has the state
 * `none`.
 */
export async function collectGrant(
  { caller, requestNumber }: Acquisition,
  { lease }: RequestConfirmer,
  options: CallOptions,
): Promise<{ readonly result: AcquireResult; readonly sentAt: LeaseTime }> {
  const sentAt = lease.clock.read();
  const reply = await caller.call(DEADLINE_ADDRESS, encodeCommand({ kind: "collect", claim: requestNumber }), options);
  const result = decodeResult(reply.bytes);
  if (result.kind !== "claim" && result.kind !== "lease") throw unexpectedAnswerError("collect", result.kind);
  return { result, sentAt };
}
