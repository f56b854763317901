/**
 * Acquires locks, by the lock rules of docs/internals/protocol-locks.md.
 *
 * 1. The command `acquire` creates a claim, which the log grants or queues.
 * 2. The reply to a patient claim may report a later grant. Any other queued claim is watched until an event does. Just before its deadline, it leaves the queue.
 * 3. The grant is confirmed through the log only if too little of its lease is left.
 *
 * Invariants:
 * - A lease counts from the sending of a request that precedes any revocation in the log, never from an event.
 * - If the caller gets no lock, its claim leaves the log.
 */
import { forwardAbort, type LeaseTime, onAbort, QuorateError } from "@quorate/base";
import {
  type Caller,
  IS_PATIENT,
  lineageOf,
  LocalLease,
  localLeaseMs,
  type PatientCallOptions,
  type SessionLease,
} from "@quorate/machine";

import { encodeCommand, type LockResult, decodeResult } from "../machine/command.ts";
import { SESSION_TTL_MS_MAX } from "../machine/limits.ts";
import { LOCK_MACHINE } from "../machine/machine.ts";
import { decodeAnswer, decodeEvent, encodeQuery, encodeWatch } from "../machine/query.ts";
import type { ClaimStatus } from "../machine/status.ts";
import { lostError, refusedError, unexpectedAnswerError } from "./errors.ts";
import { HeldLock } from "./held-lock.ts";
import { type ClaimConfirmer, RETRY_MS } from "./claim-confirmer.ts";
import type { Waiter } from "./dequeuer.ts";
import { type DiagnosedClaim, WaitDiagnosis } from "./wait-diagnosis.ts";

/**
 * An acquisition sends the acquire command at most this many times. It sends the command again if
 * the session ended before the log applied the command.
 */
const ACQUIRE_TRIES_MAX = 3;
/** Work begins with more than this share of a lease, unless `REFRESHES_MAX` attempts do not achieve that (lock rule 3). */
const USEFUL_SHARE = 1 / 2;
const REFRESHES_MAX = 2;
/** With less time left, a claim cannot afford that the leader holds it back (lock rules 5 and 6). */
const PATIENT_MS_MIN = 1_000;

/** Parameters of `acquireClaim`. A claim is one request for one or several locks. */
export interface Acquisition extends DiagnosedClaim {
  readonly caller: Caller;
  readonly getConfirmer: (lease: SessionLease) => ClaimConfirmer;
  readonly ifBusy: "wait" | "return-null" | "throw";
  readonly delayMs: number;
  readonly holdMsMax: number;
  readonly value: Uint8Array;
  readonly signal: AbortSignal | undefined;
  readonly onDelayed: ((remainingMs: number) => void) | undefined;
  readonly drift: number;
}

/** A claim that the log has created, and the session that it belongs to. */
interface CreatedClaim {
  /** The confirmer of that session. */
  readonly confirmer: ClaimConfirmer;
  readonly status: ClaimStatus;
  /** The time at which the client sent the request that returned `status`. */
  readonly sentAt: LeaseTime;
  readonly logTimeMs: number;
  /** How often the client had changed clusters when it sent that request. */
  readonly replacements: number;
  /** Whether the leader may have held that request or its reply back. */
  readonly isPatient: boolean;
}

/**
 * Acquires the locks. A timeout or an abort is `not-applied`: the caller never gets the locks, and
 * a claim that the log may have is withdrawn in the background.
 */
export async function acquireClaim(acquisition: Acquisition): Promise<HeldLock | null> {
  const cancellation = new Cancellation(acquisition);
  const diagnosis = new WaitDiagnosis(acquisition);
  try {
    const created = await createClaim(acquisition, diagnosis, cancellation);
    if (created === null) {
      if (acquisition.ifBusy === "throw") throw await diagnosis.createError("at once (ifAvailable)");
      return null;
    }
    const { confirmer, status, sentAt, isPatient } = created;
    confirmer.dequeuer.noteReply(sentAt.nowMs, isPatient ? "upper-bound" : "exact");
    const grant = status.state === "held" ? createGrant(confirmer.lease, status.token, sentAt) : null;
    if (grant === null) diagnosis.noteBusy(confirmer.lease.id, created.logTimeMs);
    if (grant !== null && findShortLease(acquisition, confirmer, grant, USEFUL_SHARE) === null)
      return holdClaim(acquisition, confirmer, grant);
    return await waitUntilHeld(acquisition, created, grant, cancellation);
  } catch (error) {
    throw await cancellation.errorToThrow(error, diagnosis);
  } finally {
    diagnosis.end();
    cancellation.end();
  }
}

/**
 * Creates the claim in the log. Returns null if it must not wait and the locks are not free. After
 * an error, cancels the claim in the background, unless the log cannot have created it.
 */
async function createClaim(
  acquisition: Acquisition,
  diagnosis: WaitDiagnosis,
  cancellation: Cancellation,
): Promise<CreatedClaim | null> {
  const { signal } = cancellation;
  const { caller, getConfirmer } = acquisition;
  let wasCreated = false;
  try {
    // The session may end after `session()` returns, but before the log applies the acquire
    // command. The claim then belongs to the client's next session. In this case, repeat the
    // command with the lease of that session. If the claim still exists, the log only returns its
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
      if (result.kind !== "claim") throw unexpectedAnswerError("acquire", result.kind);
      wasCreated = true;
      if (result.session === lease.id)
        return { confirmer: getConfirmer(lease), status: result.status, sentAt, logTimeMs, replacements, isPatient };
    }
    throw sessionEndedError(joinNames(acquisition));
  } catch (error) {
    const mayExist = wasCreated || !(error instanceof QuorateError) || error.outcome !== "not-applied";
    if (mayExist) void cancelInPresentSession(acquisition, error);
    throw error;
  }
}

async function sendAcquire(
  { caller, clock, claim, wants, ifBusy, delayMs, value }: Acquisition,
  { ttlMs: sessionTtlMs }: SessionLease,
  { signal, deadlineMs }: Cancellation,
): Promise<{ readonly result: LockResult; readonly logTimeMs: number; readonly isPatient: boolean }> {
  if (sessionTtlMs > SESSION_TTL_MS_MAX) {
    const message = `a lock needs a session that lives at most ${SESSION_TTL_MS_MAX} ms, but this one lives ${sessionTtlMs} ms. Connect with a lower sessionTtlMs (--ttl)`;
    throw new QuorateError("BAD_OPTION", "not-applied", message);
  }
  const wait = ifBusy === "wait";
  const command = encodeCommand({ kind: "acquire", claim, wants, wait, delayMs, sessionTtlMs, value });
  // The client sheds only calls whose deadline it knows.
  const timeoutMs = deadlineMs === Infinity ? 0 : Math.max(1, Math.ceil(deadlineMs - clock.nowMs()));
  const isPatient = wait && (timeoutMs === 0 || timeoutMs >= PATIENT_MS_MIN);
  const options: PatientCallOptions = { timeoutMs, signal, [IS_PATIENT]: isPatient };
  const reply = await caller.call(LOCK_MACHINE, command, options);
  return { result: decodeResult(reply.bytes), logTimeMs: reply.logTimeMs, isPatient };
}

/**
 * Cancels a claim in the background if it may belong to a newer session than the client knew when
 * it sent the acquire command. If the claim exists, it belongs to the present session, because
 * claims end with their session. No other claim is cancelled, because each one has its own number.
 *
 * @param acquireError - the error that ended the acquisition. If it does not say whether the acquire
 *   command was applied, the log is asked first.
 */
async function cancelInPresentSession(acquisition: Acquisition, acquireError: unknown): Promise<void> {
  const { caller, clock, claim, getConfirmer } = acquisition;
  const request =
    acquireError instanceof QuorateError && acquireError.outcome === "unknown" ? acquireError.request : null;
  try {
    // Once it is settled, the log cannot apply the acquire command any more, so the cancellation is
    // final. Without a time limit, `settle` fails only in two cases. Either the command has ended
    // with an error, so it is settled, too. Or the client is closed, and then `session` also fails.
    if (request !== null) await caller.settle(request, { timeoutMs: 0 }).catch(() => undefined);
    getConfirmer(await caller.session({ timeoutMs: 0 })).withdraw(claim);
  } catch (error) {
    // The session ends with the client, and the claim with the session.
    if (error instanceof QuorateError && error.code === "CLOSED") return;
    clock.after(RETRY_MS, () => void cancelInPresentSession(acquisition, acquireError));
  }
}

/** A claim holds its locks under `token`. Its lease counts from `sentAt`. */
interface Grant {
  readonly token: number;
  readonly sentAt: LeaseTime;
}

/**
 * Chooses the start of the lease (lock rule 1).
 *
 * @param askedAt - when the client sent a request whose reply said that the claim was waiting or held.
 */
function createGrant({ lastRenewal }: SessionLease, token: number, askedAt: LeaseTime): Grant {
  const precedesGrant = lastRenewal !== undefined && lastRenewal.revision < token;
  const isLater = precedesGrant && lastRenewal.sent.elapsedMsMax > askedAt.elapsedMsMax;
  return { token, sentAt: isLater ? lastRenewal.sent : askedAt };
}

/** Waits until the claim holds its locks, with a useful lease. Cancels the claim on an error. */
async function waitUntilHeld(
  acquisition: Acquisition,
  created: CreatedClaim,
  firstGrant: Grant | null,
  { signal, deadlineMs }: Cancellation,
): Promise<HeldLock> {
  const { confirmer } = created;
  const { lease } = confirmer;
  const stopController = new AbortController();
  const stopForwarding = forwardAbort([signal, lease.ended], stopController);
  const stopSignal = stopController.signal;
  const { claim, timeoutMs } = acquisition;
  const waiter = firstGrant === null && timeoutMs > 0 ? confirmer.dequeuer.add(claim, deadlineMs, timeoutMs) : null;
  try {
    let grant = firstGrant ?? (await waitForGrant(acquisition, created, waiter, stopSignal));
    // If the answer came late, or this process was paused, the lease may even have ended. The log may
    // then have granted the lock to another session.
    for (let refreshes = 0; ; refreshes++) {
      stopSignal.throwIfAborted();
      const short = findShortLease(acquisition, confirmer, grant, refreshes < REFRESHES_MAX ? USEFUL_SHARE : 0);
      if (short === null) return holdClaim(acquisition, confirmer, grant);
      if (short === "session") await confirmer.waitForRenewal(stopSignal);
      else
        grant =
          (await askForGrant(acquisition, confirmer, stopSignal)) ??
          (await waitForGrant(acquisition, created, waiter, stopSignal));
    }
  } catch (error) {
    if (waiter?.state !== "left") confirmer.withdraw(claim);
    throw lease.ended.aborted ? sessionEndedError(joinNames(acquisition), error) : error;
  } finally {
    if (waiter !== null) confirmer.dequeuer.remove(waiter);
    stopForwarding();
  }
}

/** Returns the lease of which at most `share` is left; null if both have more. */
function findShortLease(
  { drift }: Acquisition,
  { lease }: ClaimConfirmer,
  { sentAt }: Grant,
  share: number,
): "session" | "claim" | null {
  const neededMs = Math.max(0, share * localLeaseMs(lease.ttlMs, drift));
  if (!(lease.remainingMs() > neededMs)) return "session";
  return new LocalLease(lease.clock, sentAt, lease.ttlMs, drift).remainingMs() > neededMs ? null : "claim";
}

function holdClaim(acquisition: Acquisition, confirmer: ClaimConfirmer, { token, sentAt }: Grant): HeldLock {
  const { claim, wants, delayMs, holdMsMax, drift } = acquisition;
  const { lastRenewal, ttlMs } = confirmer.lease;
  const names = wants.map(({ lock }) => lock);
  const held = new HeldLock(confirmer, { names, claim, token, sentAt, delayMs, holdMsMax, drift });
  // The claim has missed the confirmation after that renewal, and could be in jeopardy before the next one.
  if (lastRenewal !== undefined && lastRenewal.sent.elapsedMsMax - sentAt.elapsedMsMax > ttlMs / 10)
    confirmer.confirm();
  return held;
}

/** Watches the claim until it holds its locks. Unless an event proves that, the log is asked when the claim no longer waits. */
async function waitForGrant(
  acquisition: Acquisition,
  { confirmer, sentAt, replacements }: CreatedClaim,
  waiter: Waiter | null,
  signal: AbortSignal,
): Promise<Grant> {
  const { caller, claim } = acquisition;
  const request = encodeWatch({ kind: "claim", session: confirmer.lease.id, claim });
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
      // A claim that has left its queue ends with the error of its deadline.
      if (state === "none" && waiter !== null && waiter.state !== "waiting") continue;
      // Lock rule 2.
      const isOwnCluster = startCount === 1 && lineageOf(caller).replacements === replacements;
      if (state === "held" && isOwnCluster) return createGrant(confirmer.lease, token, sentAt);
      const grant = await askForGrant(acquisition, confirmer, signal);
      if (grant !== null) return grant;
    }
    signal.throwIfAborted();
  }
}

/**
 * Calls `onDelayed` if the claim still waits for the end of a lock delay. Reads the status again:
 * the events of a watch have no log time, so they do not say how much of the delay remains.
 */
async function reportDelay(
  { caller, claim, onDelayed }: Acquisition,
  { lease }: ClaimConfirmer,
  signal: AbortSignal,
): Promise<void> {
  if (onDelayed === undefined) return;
  const query = encodeQuery({ kind: "claim", session: lease.id, claim });
  const reply = await caller.read(LOCK_MACHINE, query, { timeoutMs: 0, signal });
  const answer = decodeAnswer(reply.bytes);
  if (answer.kind !== "claim") throw unexpectedAnswerError("claim", answer.kind);
  const { state, untilMs } = answer.status;
  if (state === "delayed") onDelayed(Math.max(0, untilMs - reply.logTimeMs));
}

/**
 * Asks the log for the status of the claim. Returns null if the claim still waits. Throws
 * `LOCK_LOST` if the claim was revoked or no longer exists.
 */
async function askForGrant(
  acquisition: Acquisition,
  confirmer: ClaimConfirmer,
  signal: AbortSignal,
): Promise<Grant | null> {
  // Only the caller's own timeout may end an acquisition. After a late answer, `waitUntilHeld` asks again.
  const { statuses, sent: sentAt } = await confirmer.fetchStatuses([acquisition.claim], { timeoutMs: 0, signal });
  const { state, token } = statuses[0]!;
  if (state === "held") return { token, sentAt };
  if (state === "queued" || state === "delayed") return null;
  const why = "it was taken from the queue, or by force, before it was granted here";
  throw lostError(joinNames(acquisition), token, why);
}

function joinNames({ wants }: Acquisition): string {
  return wants.map(({ lock }) => lock).join(", ");
}

function sessionEndedError(names: string, cause?: unknown): QuorateError {
  return new QuorateError(
    "SESSION_ENDED",
    "not-applied",
    `Acquiring ${names}: the session ended meanwhile, and with it the claim. Acquire again.`,
    { lock: names },
    null,
    cause,
  );
}

/**
 * Controllers that have not aborted, for the next acquisitions. In Node, a new signal and its first
 * listener cost a third of what the client spends on a lock.
 */
const spareControllers: AbortController[] = [];
const SPARE_CONTROLLERS_MAX = 256;

function createController(): AbortController {
  const controller = new AbortController();
  // This callback keeps the listener of the signal in place.
  onAbort(controller.signal, () => undefined);
  return controller;
}

/** Combines the timeout and the caller's signal into one signal. */
class Cancellation {
  readonly signal: AbortSignal;
  readonly deadlineMs: number;
  readonly #acquisition: Acquisition;
  readonly #controller: AbortController;
  readonly #stopTimer: () => void;
  readonly #stopForwarding: () => void;
  #isTimedOut = false;

  constructor(acquisition: Acquisition) {
    const { clock, timeoutMs, signal } = acquisition;
    const controller = spareControllers.pop() ?? createController();
    this.#acquisition = acquisition;
    this.#controller = controller;
    this.signal = controller.signal;
    this.deadlineMs = timeoutMs === 0 ? Infinity : clock.nowMs() + timeoutMs;
    this.#stopForwarding = forwardAbort(signal === undefined ? [] : [signal], controller);
    this.#stopTimer =
      timeoutMs === 0
        ? () => {}
        : clock.after(timeoutMs, () => {
            this.#isTimedOut = true;
            controller.abort();
          });
  }

  end(): void {
    this.#stopTimer();
    this.#stopForwarding();
    if (!this.signal.aborted && spareControllers.length < SPARE_CONTROLLERS_MAX)
      spareControllers.push(this.#controller);
  }

  /**
   * Returns the error to throw: `DEADLINE` or `ABORTED` if the timeout or the caller's signal
   * caused `error`, or if the client has shed the command; else `error` itself.
   */
  async errorToThrow(error: unknown, diagnosis: WaitDiagnosis): Promise<unknown> {
    const isCancellation = !(error instanceof QuorateError) || error.code === "ABORTED" || error.code === "DEADLINE";
    const { clock, timeoutMs, signal } = this.#acquisition;
    // Programs expect `DEADLINE` if they get no lock in time, and a shed command only foresees that.
    if (error instanceof QuorateError && error.detail["shedBy"] === "client")
      return diagnosis.createError("in time (this client is overloaded)", error);
    // The acquire command has the same deadline, and its timer may fire first.
    const hasCommandExpired = !this.signal.aborted && clock.nowMs() >= this.deadlineMs;
    if (!hasCommandExpired && !(this.signal.aborted && isCancellation)) return error;
    if ((this.#isTimedOut || hasCommandExpired) && signal?.aborted !== true)
      return diagnosis.createError(`within ${timeoutMs} ms`, error);
    const names = joinNames(this.#acquisition);
    const message = `Acquiring ${names}: the signal fired. The request is withdrawn in the background.`;
    return new QuorateError("ABORTED", "not-applied", message, { lock: names }, null, error);
  }
}
