import { type Code, QuorateError, type Reason } from "@quorate/base";

import type { Want } from "../machine/lock-request.ts";
import type { LockRefusal } from "../machine/command.ts";
import { REQUESTS_MAX, REQUESTS_PER_SESSION_MAX, LEASES_MAX, LOCKS_MAX, WAITERS_MAX } from "../machine/limits.ts";

const REFUSALS: { readonly [R in LockRefusal]: readonly [code: Code, words: string] } = {
  "no-session": ["SESSION_ENDED", "its session is over. Call again: a new one is opened."],
  "claim-in-use": [
    "BAD_COMMAND",
    "its claim number is taken. Use one Caller object for all lock clients of a session.",
  ],
  "permits-differ": [
    "BAD_COMMAND",
    'the semaphore is in use with a different size. Use the size that `describe` returns. To change the size, put it into the name, as in "gpus/5": the old holders then count separately until they release.',
  ],
  "locks-max": [
    "OVERLOADED",
    `${LOCKS_MAX} locks are in use, or ${REQUESTS_MAX} claims hold locks or wait for them, which is the limit. Release some.`,
  ],
  "waiters-max": ["OVERLOADED", `${WAITERS_MAX} claims wait for it, which is the limit. Call again later.`],
  "claims-per-session-max": [
    "OVERLOADED",
    `its session has ${REQUESTS_PER_SESSION_MAX} claims, which is the limit. Release some.`,
  ],
  "leases-max": ["OVERLOADED", `leases hold or wait for ${LEASES_MAX} locks, which is the limit. Release some.`],
  "secret-in-use": [
    "REFUSED",
    "an earlier request with this requestId had other locks, or another token, owner, mode, ttlMs or delayMs. Repeat it unchanged, or draw a new random requestId.",
  ],
};

export function joinNames({ wants }: { readonly wants: readonly Want[] }): string {
  return wants.map(({ lock }) => lock).join(", ");
}

/** Creates the error for an acquire command that the state machine refused. */
export function refusedError(reason: LockRefusal, locks: string): QuorateError {
  const [code, words] = REFUSALS[reason];
  return new QuorateError(code, `Acquiring ${locks}: ${words}`, {
    outcome: "not-applied",
    detail: { reason, lock: locks },
    reason: reason === "secret-in-use" ? "key-reused" : null,
  });
}

/** Creates the error for a `withdraw` that does not match the request with its `requestId`. */
export function foreignRequestError(locks: string): QuorateError {
  const message = `Withdrawing the request for ${locks}: the request with this requestId has other locks, or another token or owner. If it is yours, pass those of the request.`;
  return new QuorateError("REFUSED", message, {
    outcome: "not-applied",
    detail: { lock: locks },
    reason: "key-reused",
  });
}

/** Creates the error for a `withdraw` that the nodes do not understand yet. */
export function earlyWithdrawalError(locks: string, cause: unknown): QuorateError {
  const message = `Withdrawing the request for ${locks}: the upgrade of the cluster is not complete. Repeat the request, and release its lease.`;
  return new QuorateError("NOT_ACTIVE", message, { outcome: "not-applied", detail: { lock: locks }, cause });
}

const REQUEST_ENDS = {
  "came late": "has ended. It was withdrawn, or its lease was released, was revoked or has expired. To ask again, draw",
  waited: "has ended while this copy waited, or has too many later copies. To ask again, withdraw it, and draw",
};

/** Creates the error for a copy of a request that has ended (lock rule 14). */
export function requestEndedError(locks: string, copy: keyof typeof REQUEST_ENDS): QuorateError {
  const message = `Acquiring ${locks}: the request with this requestId ${REQUEST_ENDS[copy]} a new requestId.`;
  return new QuorateError("LOCK_LOST", message, {
    outcome: "not-applied",
    detail: { lock: locks },
    reason: "lease-ended",
  });
}

export function sessionEndedError(names: string, cause?: unknown): QuorateError {
  return new QuorateError(
    "SESSION_ENDED",
    `Acquiring ${names}: the session ended meanwhile, and with it the claim. Acquire again.`,
    { outcome: "not-applied", detail: { lock: names }, cause },
  );
}

/** Creates the error for a lock request that has ended between its `acquire` and the client's learning of a grant. */
export function takenError(locks: string, token: number): QuorateError {
  const why = "it was taken from the queue, or by force, before it was granted here";
  return lostError(locks, token, { reason: "lock-revoked", why });
}

/** Creates the error for an acquisition whose client has begun to close. */
export function closingError(locks: string): QuorateError {
  const message = `Acquiring ${locks}: the client is closed. Make a new one.`;
  return new QuorateError("CLOSED", message, { outcome: "not-applied", detail: { lock: locks } });
}

/** Returns what a failed release throws. It goes on in the background, so it is never `not-applied`. */
export function pendingReleaseError(locks: string, error: unknown): unknown {
  if (!(error instanceof QuorateError) || error.outcome !== "not-applied") return error;
  const message = `${error.message} (The release of ${locks} goes on in the background. Do not repeat the work under the lock.)`;
  return new QuorateError(error.code, message, { outcome: "unknown", detail: error.detail, cause: error });
}

/** Why a lock is not held. `reason` is null if its holder has released it. */
export interface Loss {
  readonly reason: Reason | null;
  readonly why: string;
}

/** Why a lock is lost, for each reason of `LOCK_LOST`. */
export const LOSS_WORDS: Readonly<Partial<Record<Reason, string>>> = {
  "lock-held-too-long": "its holder has kept it for longer than holdMsMax",
  "lock-revoked": "it was revoked",
  "lock-not-confirmed": "the log did not confirm it in time",
  "lock-session-ended": "its session is over",
  "lock-client-closing": "its client is closing",
  "lease-ended": "its lease has expired, or was released",
};

/** @param addition - follows the words of the reason. */
export function lossOf(reason: Reason, addition = ""): Loss {
  return { reason, why: LOSS_WORDS[reason] + addition };
}

/** Creates the error for a lock that is not held. */
export function lostError(locks: string, token: number, { reason, why }: Loss, cause?: unknown): QuorateError {
  return new QuorateError(
    "LOCK_LOST",
    `The lock ${locks} (token ${token}) is not held: ${why}. Stop what it protected, or acquire it again.`,
    { outcome: "not-applied", detail: { lock: locks, token }, cause, reason },
  );
}

/**
 * Creates the error for a lock that may or may not be held. The log's last confirmation of the lock
 * has expired, but only according to the wall clock. Either somebody has set this clock forward, or
 * this virtual machine was paused. The client has asked the log again, but has no answer yet.
 */
export function inDoubtError(locks: string, token: number): QuorateError {
  return new QuorateError(
    "LOCK_LOST",
    `The lock ${locks} (token ${token}) is in doubt: this machine was paused, or its wall clock was set ahead. The log has been asked. ` +
      `Do nothing under the lock until its state is "held" again.`,
    { outcome: "not-applied", detail: { lock: locks, token }, reason: "lock-not-confirmed" },
  );
}

/**
 * Creates the error for a reply of an unexpected kind, which means that client and nodes run
 * incompatible versions.
 */
export function unexpectedAnswerError(asked: string, got: string): QuorateError {
  return new QuorateError(
    "BAD_COMMAND",
    `Asked the lock machine for "${asked}" and got "${got}". Bring client and nodes to the same version.`,
    { outcome: "applied", detail: { asked, got } },
  );
}
