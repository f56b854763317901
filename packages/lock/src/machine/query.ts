import {
  type Check,
  checkBoolean,
  checkBytes,
  checkInt,
  checkKinds,
  checkList,
  checkNullable,
  checkOneOf,
  checkText,
  checkTuple,
  type Codec,
  decodeTuple,
  encodeTuple,
  tupleCodec,
} from "@quorate/base";

import { type ClaimState, LEASE_REQUEST_NUMBER, type LockMode } from "./lock-request.ts";
import { checkCount, checkId, checkLockName, checkLogTime } from "./command.ts";
import type { Leader } from "./election.ts";
import {
  AUDIT_ENTRIES_MAX,
  DESCRIBED_REQUESTS_MAX,
  DESCRIBED_VALUE_BYTES_MAX,
  LISTED_LOCKS_MAX,
  LOCK_NAME_LENGTH_MAX,
  REASON_LENGTH_MAX,
  VALUE_BYTES_MAX,
} from "./limits.ts";
import { checkStatus, type ClaimStatus, decodeStatus, encodeStatus } from "./status.ts";

/**
 * One request for a lock, as `describe` and `list` show it. Times are log times: subtract them from
 * the `logTimeMs` of the reply to get ages.
 */
export interface DescribedClaim {
  /** For a lease, a number that no session and no other lease has. */
  readonly session: number;
  readonly claim: number;
  /** Present if the lock request is a lease. While a request for a lease waits, it belongs to its session. */
  readonly isLease?: true;
  readonly state: ClaimState;
  readonly mode: LockMode;
  readonly permits: number;
  readonly token: number;
  readonly queuedAtMs: number;
  readonly grantedAtMs: number;
  /** When the present state ends: the deadline of a lease or of `holdMsMax`, or the end of a revocation or lock delay. Otherwise 0. */
  readonly endsAtMs: number;
  /**
   * Time to live of the owner's session, in milliseconds. After a forced release, a holder that
   * does not release the lock loses it after this time.
   */
  readonly sessionTtlMs: number;
  /**
   * The first 256 bytes of the value that the owner published. For clients made by `connect` it is
   * `host:pid`, unless `acquire` was given another value.
   */
  readonly value: Uint8Array;
}

/** One lock with its holders and waiters. */
export interface DescribedLock {
  readonly name: string;
  /** Size of the semaphore; 0 for other locks. */
  readonly permitsMax: number;
  /** Lock requests that are held, revoked or lost, oldest first; at most 16. */
  readonly occupants: readonly DescribedClaim[];
  readonly occupantCount: number;
  /** Waiting lock requests in queue order; at most 16. */
  readonly waiters: readonly DescribedClaim[];
  readonly waiterCount: number;
}

/** Audit record of one forced release. */
export interface AuditEntry {
  readonly revision: number;
  readonly logTimeMs: number;
  readonly lock: string;
  /** Session that forced the release. 0 means that the request had no session. */
  readonly session: number;
  /** Whether the holders lost the lock immediately, without time to finish their work. */
  readonly now: boolean;
  readonly reason: string;
  /** Session and fencing token of each holder that lost the lock. */
  readonly taken: readonly (readonly [session: number, token: number])[];
}

/** Queries of the lock machine. */
export type LockQuery =
  | { readonly kind: "describe"; readonly lock: string }
  /**
   * Lists at most `limit` locks whose names begin with `prefix` and come after `after`, sorted by
   * name.
   */
  | { readonly kind: "list"; readonly prefix: string; readonly after: string; readonly limit: number }
  /** Asks whether the lock is held under this fencing token. */
  | { readonly kind: "validate"; readonly lock: string; readonly token: number }
  | { readonly kind: "claim"; readonly session: number; readonly claim: number }
  | { readonly kind: "leader"; readonly lock: string }
  | { readonly kind: "audit" };

/** Answers to the queries, one per kind. */
export type LockAnswer =
  | { readonly kind: "describe"; readonly lock: DescribedLock }
  | { readonly kind: "list"; readonly locks: readonly DescribedLock[]; readonly more: boolean }
  | { readonly kind: "validate"; readonly held: boolean }
  | { readonly kind: "claim"; readonly status: ClaimStatus }
  | { readonly kind: "leader"; readonly leader: Leader | null }
  /** Entries, oldest first. */
  | { readonly kind: "audit"; readonly entries: readonly AuditEntry[] };

/**
 * What can be watched: a lock request, or the leader of a lock. A watch first reports the current state,
 * and then its changes. It may skip a state that lasts only briefly.
 */
export type LockWatch =
  | { readonly kind: "claim"; readonly session: number; readonly claim: number }
  | { readonly kind: "leader"; readonly lock: string };

/** Events of the watches, one kind per watch. */
export type LockEvent =
  | { readonly kind: "claim"; readonly status: ClaimStatus }
  | { readonly kind: "leader"; readonly leader: Leader | null };

const STATES: readonly ClaimState[] = ["queued", "held", "revoked", "lost"];
const MODES: readonly LockMode[] = ["exclusive", "shared", "permits"];

const checkQueryTuple = /* @__PURE__ */ (() =>
  checkKinds({
    1: checkTuple(checkOneOf(1), checkLockName),
    2: checkTuple(
      checkOneOf(2),
      checkText(LOCK_NAME_LENGTH_MAX),
      checkText(LOCK_NAME_LENGTH_MAX),
      checkInt(1, LISTED_LOCKS_MAX),
    ),
    3: checkTuple(checkOneOf(3), checkLockName, checkId),
    4: checkTuple(checkOneOf(4), checkId, checkId),
    5: checkTuple(checkOneOf(5), checkLockName),
    6: checkTuple(checkOneOf(6)),
  }))();
const encodeQueryTuple: (tuple: ReturnType<typeof checkQueryTuple>) => Uint8Array = encodeTuple;

/** Encodes and decodes queries. Clients import only their half of each codec. */
export const queryCodec: Codec<LockQuery> = { encode: encodeQuery, decode: decodeQuery };

export function encodeQuery(query: LockQuery): Uint8Array {
  switch (query.kind) {
    case "describe":
      return encodeQueryTuple([1, query.lock]);
    case "list":
      return encodeQueryTuple([2, query.prefix, query.after, query.limit]);
    case "validate":
      return encodeQueryTuple([3, query.lock, query.token]);
    case "claim":
      return encodeQueryTuple([4, query.session, query.claim]);
    case "leader":
      return encodeQueryTuple([5, query.lock]);
    case "audit":
      return encodeQueryTuple([6]);
  }
}

function decodeQuery(bytes: Uint8Array): LockQuery {
  const tuple = checkQueryTuple(decodeTuple(bytes));
  switch (tuple[0]) {
    case 1:
      return { kind: "describe", lock: tuple[1] };
    case 2:
      return { kind: "list", prefix: tuple[1], after: tuple[2], limit: tuple[3] };
    case 3:
      return { kind: "validate", lock: tuple[1], token: tuple[2] };
    case 4:
      return { kind: "claim", session: tuple[1], claim: tuple[2] };
    case 5:
      return { kind: "leader", lock: tuple[1] };
    case 6:
      return { kind: "audit" };
  }
}

type DescribedTuple = readonly [
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  Uint8Array,
];
const checkDescribed: Check<DescribedTuple> = checkTuple(
  checkId,
  checkId,
  checkInt(0, STATES.length - 1),
  checkInt(0, MODES.length - 1),
  checkCount,
  checkCount,
  checkLogTime,
  checkLogTime,
  checkLogTime,
  checkLogTime,
  checkBytes(DESCRIBED_VALUE_BYTES_MAX),
);
type LockTuple = readonly [string, number, readonly DescribedTuple[], number, readonly DescribedTuple[], number];
const checkLock: Check<LockTuple> = checkTuple(
  checkLockName,
  checkCount,
  checkList(checkDescribed, DESCRIBED_REQUESTS_MAX),
  checkCount,
  checkList(checkDescribed, DESCRIBED_REQUESTS_MAX),
  checkCount,
);
type LeaderTuple = readonly [number, number, Uint8Array, number, number];
const checkLeader: Check<LeaderTuple | null> = checkNullable(
  checkTuple(checkId, checkId, checkBytes(VALUE_BYTES_MAX), checkCount, checkLogTime),
);
/** Encoded form of an `AuditEntry`, in answers and images. */
export type AuditTuple = readonly [
  number,
  number,
  string,
  number,
  boolean,
  string,
  readonly (readonly [number, number])[],
];
export const checkAudit: Check<AuditTuple> = checkTuple(
  checkId,
  checkLogTime,
  checkLockName,
  checkCount,
  checkBoolean,
  checkText(REASON_LENGTH_MAX),
  checkList(checkTuple(checkId, checkId), Number.MAX_SAFE_INTEGER),
);

function encodeDescribedRequest(request: DescribedClaim): DescribedTuple {
  const { session, claim: id, permits, token, queuedAtMs, grantedAtMs, endsAtMs, sessionTtlMs, value } = request;
  const state = STATES.indexOf(request.state);
  const mode = MODES.indexOf(request.mode);
  return [session, id, state, mode, permits, token, queuedAtMs, grantedAtMs, endsAtMs, sessionTtlMs, value];
}

function decodeDescribedRequest(tuple: DescribedTuple): DescribedClaim {
  const [session, claim, state, mode, permits, token, queuedAtMs, grantedAtMs, endsAtMs, sessionTtlMs, value] = tuple;
  return {
    session,
    claim,
    ...(claim === LEASE_REQUEST_NUMBER ? { isLease: true } : {}),
    state: STATES[state]!,
    mode: MODES[mode]!,
    permits,
    token,
    queuedAtMs,
    grantedAtMs,
    endsAtMs,
    sessionTtlMs,
    value,
  };
}

function encodeLock(lock: DescribedLock): LockTuple {
  const { name, permitsMax, occupants, occupantCount, waiters, waiterCount } = lock;
  return [
    name,
    permitsMax,
    occupants.map(encodeDescribedRequest),
    occupantCount,
    waiters.map(encodeDescribedRequest),
    waiterCount,
  ];
}

function decodeLock([name, permitsMax, occupants, occupantCount, waiters, waiterCount]: LockTuple): DescribedLock {
  return {
    name,
    permitsMax,
    occupants: occupants.map(decodeDescribedRequest),
    occupantCount,
    waiters: waiters.map(decodeDescribedRequest),
    waiterCount,
  };
}

function encodeLeader(leader: Leader | null): LeaderTuple | null {
  return leader === null ? null : [leader.session, leader.token, leader.value, leader.valueRevision, leader.endsAtMs];
}

function decodeLeader(tuple: LeaderTuple | null): Leader | null {
  if (tuple === null) return null;
  const [session, token, value, valueRevision, endsAtMs] = tuple;
  return { session, token, value, valueRevision, endsAtMs };
}

export function encodeAudit({ revision, logTimeMs, lock, session, now, reason, taken }: AuditEntry): AuditTuple {
  return [revision, logTimeMs, lock, session, now, reason, taken];
}

export function decodeAudit([revision, logTimeMs, lock, session, now, reason, taken]: AuditTuple): AuditEntry {
  return { revision, logTimeMs, lock, session, now, reason, taken };
}

const answerTuples = tupleCodec(
  checkKinds({
    1: checkTuple(checkOneOf(1), checkLock),
    2: checkTuple(checkOneOf(2), checkList(checkLock, LISTED_LOCKS_MAX), checkBoolean),
    3: checkTuple(checkOneOf(3), checkBoolean),
    4: checkTuple(checkOneOf(4), checkStatus),
    5: checkTuple(checkOneOf(5), checkLeader),
    6: checkTuple(checkOneOf(6), checkList(checkAudit, AUDIT_ENTRIES_MAX)),
  }),
);

/** Encodes and decodes answers. */
export const answerCodec: Codec<LockAnswer> = { encode: encodeAnswer, decode: decodeAnswer };

function encodeAnswer(answer: LockAnswer): Uint8Array {
  switch (answer.kind) {
    case "describe":
      return answerTuples.encode([1, encodeLock(answer.lock)]);
    case "list":
      return answerTuples.encode([2, answer.locks.map(encodeLock), answer.more]);
    case "validate":
      return answerTuples.encode([3, answer.held]);
    case "claim":
      return answerTuples.encode([4, encodeStatus(answer.status)]);
    case "leader":
      return answerTuples.encode([5, encodeLeader(answer.leader)]);
    case "audit":
      return answerTuples.encode([6, answer.entries.map(encodeAudit)]);
  }
}

export function decodeAnswer(bytes: Uint8Array): LockAnswer {
  const tuple = answerTuples.decode(bytes);
  switch (tuple[0]) {
    case 1:
      return { kind: "describe", lock: decodeLock(tuple[1]) };
    case 2:
      return { kind: "list", locks: tuple[1].map(decodeLock), more: tuple[2] };
    case 3:
      return { kind: "validate", held: tuple[1] };
    case 4:
      return { kind: "claim", status: decodeStatus(tuple[1]) };
    case 5:
      return { kind: "leader", leader: decodeLeader(tuple[1]) };
    case 6:
      return { kind: "audit", entries: tuple[1].map(decodeAudit) };
  }
}

const checkWatchTuple = /* @__PURE__ */ (() =>
  checkKinds({
    1: checkTuple(checkOneOf(1), checkId, checkId),
    2: checkTuple(checkOneOf(2), checkLockName),
  }))();
const encodeWatchTuple: (tuple: ReturnType<typeof checkWatchTuple>) => Uint8Array = encodeTuple;

/** Encodes and decodes watch requests. */
export const watchCodec: Codec<LockWatch> = { encode: encodeWatch, decode: decodeWatch };

export function encodeWatch(watch: LockWatch): Uint8Array {
  return watch.kind === "claim" ? encodeWatchTuple([1, watch.session, watch.claim]) : encodeWatchTuple([2, watch.lock]);
}

/** False also for a request that is invalid, which the machine refuses with the reason. */
export function isLockRequestWatch(bytes: Uint8Array): boolean {
  try {
    return decodeWatch(bytes).kind === "claim";
  } catch {
    return false;
  }
}

function decodeWatch(bytes: Uint8Array): LockWatch {
  const tuple = checkWatchTuple(decodeTuple(bytes));
  return tuple[0] === 1 ? { kind: "claim", session: tuple[1], claim: tuple[2] } : { kind: "leader", lock: tuple[1] };
}

const eventTuples = tupleCodec(
  checkKinds({ 1: checkTuple(checkOneOf(1), checkStatus), 2: checkTuple(checkOneOf(2), checkLeader) }),
);

/** Encodes and decodes events. */
export const eventCodec: Codec<LockEvent> = { encode: encodeEvent, decode: decodeEvent };

function encodeEvent(event: LockEvent): Uint8Array {
  return event.kind === "claim"
    ? eventTuples.encode([1, encodeStatus(event.status)])
    : eventTuples.encode([2, encodeLeader(event.leader)]);
}

export function decodeEvent(bytes: Uint8Array): LockEvent {
  const tuple = eventTuples.decode(bytes);
  return tuple[0] === 1
    ? { kind: "claim", status: decodeStatus(tuple[1]) }
    : { kind: "leader", leader: decodeLeader(tuple[1]) };
}
