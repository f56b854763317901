import {
  type Check,
  checkBoolean,
  checkBytes,
  checkInt,
  checkKinds,
  checkList,
  checkNumber,
  checkOneOf,
  checkText,
  checkTuple,
  expectList,
  expectText,
  type Codec,
  commandVersions,
  decodeTuple,
  encodeTuple,
  tupleCodec,
  type Versions,
} from "@quorate/base";

import type { Deadline, LockMode, Requester, Want } from "./lock-request.ts";
import {
  SESSION_TTL_MS_MAX,
  CONFIRMED_REQUESTS_MAX,
  DELAY_MS_MAX,
  FORCED_REQUESTS_MAX,
  LEASE_TTL_MS_MAX,
  LOCK_NAME_LENGTH_MAX,
  PERMITS_MAX,
  REASON_LENGTH_MAX,
  TOKEN_NAME_LENGTH_MAX,
  VALUE_BYTES_MAX,
  LOCKS_PER_REQUEST_MAX,
} from "./limits.ts";
import { checkStatus, type ClaimStatus, decodeStatus, encodeStatus } from "./status.ts";

/**
 * Commands of the lock machine. `claim` is the number that the client gave to a lock request.
 * Within a session, the client must use each number for one lock request only.
 */
export type LockCommand =
  /**
   * Adds a lock request to the queues of its locks. With `wait` false, the lock request is granted immediately or
   * not created. If the lock request already exists, the command returns its status. With a `deadline`, it also does
   * what `collect` does. If a lock request with its secret exists, the command repeats the one that created it
   * (lock rule 10).
   */
  | {
      readonly kind: "acquire";
      readonly claim: number;
      /** Sorted by the name of the lock. Each lock occurs only once. */
      readonly wants: readonly Want[];
      readonly wait: boolean;
      /**
       * Lock delay: how long the locks stay closed if the owner disappears without releasing them,
       * in milliseconds of log time.
       */
      readonly delayMs: number;
      /**
       * Time to live of the client's session, in milliseconds. The client may rely on a
       * confirmation by the log for at most this time. The log no longer confirms a revoked lock request,
       * so the request ends at most `sessionTtlMs` after its revocation.
       */
      readonly sessionTtlMs: number;
      readonly value: Uint8Array;
      readonly deadline?: Deadline | undefined;
      /** Present if the secret of `deadline` is a `requestId`, so that further copies of this request may come. */
      readonly requester?: Requester | undefined;
    }
  /**
   * Starts the deadline of a held lock request, or starts it again. Returns the request's status, or the lease that it has
   * become.
   */
  | { readonly kind: "collect"; readonly claim: number }
  /** Moves the deadline of a lease to at least `ttlMs` from now. 0 stands for the time to live that it was requested with. */
  | { readonly kind: "extend"; readonly lease: LeaseKey; readonly ttlMs: number }
  /** Releases a lease. */
  | { readonly kind: "release-lease"; readonly lease: LeaseKey }
  /**
   * Ends the request with this `requestId`, whether it waits, is a lease, or has not arrived yet (lock rule 14). The other
   * fields must be those of its `acquire`.
   */
  | {
      readonly kind: "withdraw";
      readonly secret: string;
      readonly locks: readonly string[];
      readonly value: Uint8Array;
      readonly requester: Requester;
    }
  /** Cancels a waiting lock request. Releases it if it was granted in the meantime. Its other copies keep it alive. */
  | { readonly kind: "cancel"; readonly claim: number }
  /** Cancels those of the lock requests that still wait, and then returns the status of all, as `confirm` does. */
  | { readonly kind: "dequeue"; readonly claims: readonly number[] }
  /** Releases a held lock request. Does nothing unless this session holds the request under this token. */
  | { readonly kind: "release"; readonly claim: number; readonly token: number }
  /**
   * Returns the status of lock requests. If a request is `held`, the client may rely on it for a limited
   * time: the time to live of its session, less clock drift. This time starts when the client sends
   * the command.
   */
  | { readonly kind: "confirm"; readonly claims: readonly number[] }
  /**
   * Takes a lock away from all holders, or only from the holder with this token (0 means all). A
   * holder that does not release the lock loses it after the time to live of its session. With
   * `now`, the holders lose the lock immediately.
   */
  | {
      readonly kind: "force";
      readonly lock: string;
      readonly token: number;
      readonly now: boolean;
      readonly reason: string;
    }
  /** Changes the value that a holder publishes. */
  | { readonly kind: "proclaim"; readonly claim: number; readonly token: number; readonly value: Uint8Array };

/** What the id of a lease contains. A command concerns a lease only if all fields match (lock rule 9). */
export interface LeaseKey {
  /**
   * `LockRequest.sequence`. A requester that gives up before it knows that number releases with 0, which matches any lock
   * request.
   */
  readonly sequence: number;
  readonly secret: string;
  /** Sorted. A node checks the sender's rights by them. */
  readonly locks: readonly string[];
}

/**
 * Why an acquire command was refused.
 * - `no-session`: the session does not exist or has ended.
 * - `claim-in-use`: the session has another lock request with this number.
 * - `permits-differ`: the semaphore is in use with a different size.
 * - `locks-max`: `LOCKS_MAX` or `REQUESTS_MAX` is reached.
 * - `waiters-max`, `claims-per-session-max`, `leases-max`: the limit of that name in `limits.ts` is reached.
 * - `secret-in-use`: a request with this secret has other terms, or another requester.
 */
export type LockRefusal =
  | "no-session"
  | "claim-in-use"
  | "permits-differ"
  | "locks-max"
  | "waiters-max"
  | "claims-per-session-max"
  | "leases-max"
  | "secret-in-use";

/** A lock request that a forced release revoked or removed. */
export interface ForcedClaim {
  readonly session: number;
  readonly claim: number;
  readonly token: number;
  /**
   * Log time at which the holder loses the lock at the latest. By then, all confirmations that the
   * log sent to the holder have expired. 0 means that the lock request was removed immediately.
   */
  readonly endsAtMs: number;
}

/**
 * Results of the commands. An `acquire` returns `claim`, `lease`, `busy` or `refused`, and a `collect` one of the first
 * two. A `withdraw` returns `released` or `refused`. Each other command has one kind of result.
 */
export type LockResult =
  | { readonly kind: "claim"; readonly session: number; readonly status: ClaimStatus }
  /**
   * The locks are not free. If only lock delays keep them closed, `delayedUntilMs` is the log time
   * at which the last delay ends. 0 means that others hold the locks or wait for them.
   */
  | { readonly kind: "busy"; readonly delayedUntilMs: number }
  | { readonly kind: "refused"; readonly reason: LockRefusal }
  /** `remainingMs` is the log time from this step to the deadline. The numbers are 0 if the lease has ended. */
  | {
      readonly kind: "lease";
      readonly state: (typeof LEASE_STATES)[number];
      readonly sequence: number;
      readonly token: number;
      readonly remainingMs: number;
    }
  | { readonly kind: "cancelled"; readonly was: "queued" | "held" | "none" }
  | { readonly kind: "released"; readonly released: boolean }
  | { readonly kind: "confirmed"; readonly session: number; readonly statuses: readonly ClaimStatus[] }
  | { readonly kind: "forced"; readonly claims: readonly ForcedClaim[] }
  | { readonly kind: "proclaimed"; readonly proclaimed: boolean };

const NUMBER_MAX = Number.MAX_SAFE_INTEGER;
const MODES: readonly LockMode[] = ["exclusive", "shared", "permits"];
const REFUSALS: readonly LockRefusal[] = [
  "no-session",
  "claim-in-use",
  "permits-differ",
  "locks-max",
  "waiters-max",
  "claims-per-session-max",
  "leases-max",
  "secret-in-use",
];
const LEASE_STATES = ["ended", "held", "revoked"] as const;
const STATES_BEFORE_CANCEL = ["queued", "held", "none"] as const;

export const checkId: Check<number> = checkInt(1, NUMBER_MAX);
export const checkCount: Check<number> = checkInt(0, NUMBER_MAX);
export const checkLogTime: Check<number> = checkNumber(0, Number.MAX_VALUE);
export const checkLockName: Check<string> = (value) => {
  const name = expectText(value, LOCK_NAME_LENGTH_MAX);
  if (name === "") throw new TypeError("expected the name of a lock, got an empty text");
  return name;
};
const checkDuration = (max: number): Check<number> => checkNumber(0, max);

const checkPermits = /* @__PURE__ */ checkInt(0, PERMITS_MAX);
const checkWantFields = /* @__PURE__ */ (() =>
  checkTuple(checkLockName, checkInt(0, MODES.length - 1), checkPermits, checkPermits))();

const checkWant: Check<readonly [string, number, number, number]> = (value) => {
  const want = checkWantFields(value);
  const [, mode, permits, permitsMax] = want;
  const valid = MODES[mode] === "permits" ? permits >= 1 && permits <= permitsMax : permits === 0 && permitsMax === 0;
  if (!valid) throw new TypeError(`${permits} of ${permitsMax} permits do not go with the mode ${MODES[mode]}`);
  return want;
};

const checkWants: Check<readonly (readonly [string, number, number, number])[]> = (value) => {
  const wants = expectList(value, LOCKS_PER_REQUEST_MAX).map(checkWant);
  if (wants.length === 0) throw new TypeError("a claim for no lock");
  for (let index = 1; index < wants.length; index++) {
    if (!(wants[index - 1]![0] < wants[index]![0]))
      throw new TypeError("the locks of a claim are not sorted, or one stands there twice");
  }
  return wants;
};

const checkSecret: Check<string> = (value) => {
  const secret = expectText(value, 32);
  if (!/^[\da-f]{32}$/u.test(secret)) throw new TypeError("the secret of a lease is not 32 hexadecimal digits");
  return secret;
};

export type DeadlineTuple = readonly [ttlMs: number, secret: string];

/** `holdMsMax` has no upper limit, because its lock request ends with its session. */
export const checkDeadline: Check<DeadlineTuple> = (value) => {
  const [ttlMs, secret] = checkTuple(checkId, checkText(32))(value);
  return secret === "" ? [ttlMs, secret] : [checkInt(1, LEASE_TTL_MS_MAX)(ttlMs), checkSecret(secret)];
};

const checkLeaseDeadline: Check<DeadlineTuple> = /* @__PURE__ */ checkTuple(
  /* @__PURE__ */ checkInt(1, LEASE_TTL_MS_MAX),
  checkSecret,
);

export type RequesterTuple = readonly [tokenName: string, hasOwner: boolean];

export const checkRequester: Check<RequesterTuple> = /* @__PURE__ */ checkTuple(
  /* @__PURE__ */ checkText(TOKEN_NAME_LENGTH_MAX),
  checkBoolean,
);

export function encodeRequester({ tokenName, hasOwner }: Requester): RequesterTuple {
  return [tokenName.slice(0, TOKEN_NAME_LENGTH_MAX).toWellFormed(), hasOwner];
}

export function decodeRequester([tokenName, hasOwner]: RequesterTuple): Requester {
  return { tokenName, hasOwner };
}

const checkLockNames = /* @__PURE__ */ checkList(checkLockName, LOCKS_PER_REQUEST_MAX);

/** A node checks rights by the names, so a `withdraw` without any would let every token leave tombstones. */
const checkSomeLockNames: Check<readonly string[]> = (value) => {
  const names = checkLockNames(value);
  if (names.length === 0) throw new TypeError("a request for no lock");
  return names;
};

type LeaseKeyTuple = readonly [sequence: number, secret: string, locks: readonly string[]];

export const checkLeaseKey: Check<LeaseKeyTuple> = checkTuple(checkCount, checkSecret, checkLockNames);

export function encodeLeaseKey({ sequence, secret, locks }: LeaseKey): LeaseKeyTuple {
  return [sequence, secret, locks];
}

export function decodeLeaseKey([sequence, secret, locks]: LeaseKeyTuple): LeaseKey {
  return { sequence, secret, locks };
}

/** The fields with which each form of `acquire` begins. */
const ACQUIRE_CHECKS = [
  checkId,
  checkWants,
  checkBoolean,
  /* @__PURE__ */ checkDuration(DELAY_MS_MAX),
  /* @__PURE__ */ checkDuration(SESSION_TTL_MS_MAX),
  /* @__PURE__ */ checkBytes(VALUE_BYTES_MAX),
] as const;

const checkCommandTuple = /* @__PURE__ */ (() =>
  checkKinds({
    1: checkTuple(checkOneOf(1), ...ACQUIRE_CHECKS),
    2: checkTuple(checkOneOf(2), checkId),
    3: checkTuple(checkOneOf(3), checkId, checkId),
    4: checkTuple(checkOneOf(4), checkList(checkId, CONFIRMED_REQUESTS_MAX)),
    5: checkTuple(checkOneOf(5), checkLockName, checkCount, checkBoolean, checkText(REASON_LENGTH_MAX)),
    6: checkTuple(checkOneOf(6), checkId, checkId, checkBytes(VALUE_BYTES_MAX)),
    7: checkTuple(checkOneOf(7), checkList(checkId, CONFIRMED_REQUESTS_MAX)),
    8: checkTuple(checkOneOf(8), ...ACQUIRE_CHECKS, checkDeadline),
    9: checkTuple(checkOneOf(9), checkId),
    10: checkTuple(checkOneOf(10), checkLeaseKey, checkInt(0, LEASE_TTL_MS_MAX)),
    11: checkTuple(checkOneOf(11), checkLeaseKey),
    12: checkTuple(checkOneOf(12), ...ACQUIRE_CHECKS, checkLeaseDeadline, checkRequester),
    13: checkTuple(checkOneOf(13), checkSecret, checkSomeLockNames, checkBytes(VALUE_BYTES_MAX), checkRequester),
  }))();
const encodeCommandTuple: (tuple: ReturnType<typeof checkCommandTuple>) => Uint8Array = encodeTuple;

/** Encodes the locks of a lock request as tuples, for commands and images. */
export function encodeWants(wants: readonly Want[]): readonly (readonly [string, number, number, number])[] {
  return wants.map((want) => [want.lock, MODES.indexOf(want.mode), want.permits, want.permitsMax]);
}

/** Decodes the result of `encodeWants`. Throws `TypeError` for anything else. */
export function decodeWants(value: unknown): readonly Want[] {
  return checkWants(value).map(([lock, mode, permits, permitsMax]) => ({
    lock,
    mode: MODES[mode]!,
    permits,
    permitsMax,
  }));
}

/** The first version of the machine that has the command `dequeue`. */
export const DEQUEUES_SINCE = 3;
/** The first version of the machine whose lock requests can have deadlines. */
export const DEADLINES_SINCE = 4;
/** The first version of the machine whose commands can have a requester. */
export const REQUESTERS_SINCE = 5;

type VersionedKind = LockCommand["kind"] | "acquire-with-deadline" | "acquire-with-requester";

function findVersionedKind(command: LockCommand): VersionedKind {
  if (command.kind !== "acquire" || command.deadline === undefined) return command.kind;
  return command.requester === undefined ? "acquire-with-deadline" : "acquire-with-requester";
}

export const lockCommandVersions: Versions<LockCommand, "lock"> = /* @__PURE__ */ commandVersions<
  LockCommand,
  "lock",
  VersionedKind
>(findVersionedKind, {
  acquire: { since: { lock: 1 } },
  cancel: { since: { lock: 1 } },
  release: { since: { lock: 1 } },
  confirm: { since: { lock: 1 } },
  force: { since: { lock: 1 } },
  proclaim: { since: { lock: 1 } },
  dequeue: { since: { lock: DEQUEUES_SINCE } },
  "acquire-with-deadline": { since: { lock: DEADLINES_SINCE } },
  collect: { since: { lock: DEADLINES_SINCE } },
  extend: { since: { lock: DEADLINES_SINCE } },
  "release-lease": { since: { lock: DEADLINES_SINCE } },
  "acquire-with-requester": { since: { lock: REQUESTERS_SINCE } },
  withdraw: { since: { lock: REQUESTERS_SINCE } },
});

/** Encodes and decodes commands. Decoding throws `TypeError` if a limit is exceeded. Clients import only their half of each codec. */
export const commandCodec: Codec<LockCommand> = { encode: encodeCommand, decode: decodeCommand };

export function encodeCommand(command: LockCommand): Uint8Array {
  switch (command.kind) {
    case "acquire": {
      const { claim, wants, wait, delayMs, sessionTtlMs, value, deadline, requester } = command;
      const terms = [claim, encodeWants(wants), wait, delayMs, sessionTtlMs, value] as const;
      if (deadline === undefined) return encodeCommandTuple([1, ...terms]);
      const leaseTerms = [...terms, [deadline.ttlMs, deadline.secret]] as const;
      return encodeCommandTuple(
        requester === undefined ? [8, ...leaseTerms] : [12, ...leaseTerms, encodeRequester(requester)],
      );
    }
    case "withdraw":
      return encodeCommandTuple([13, command.secret, command.locks, command.value, encodeRequester(command.requester)]);
    case "collect":
      return encodeCommandTuple([9, command.claim]);
    case "extend":
      return encodeCommandTuple([10, encodeLeaseKey(command.lease), command.ttlMs]);
    case "release-lease":
      return encodeCommandTuple([11, encodeLeaseKey(command.lease)]);
    case "cancel":
      return encodeCommandTuple([2, command.claim]);
    case "release":
      return encodeCommandTuple([3, command.claim, command.token]);
    case "confirm":
      return encodeCommandTuple([4, command.claims]);
    case "force":
      return encodeCommandTuple([5, command.lock, command.token, command.now, command.reason]);
    case "proclaim":
      return encodeCommandTuple([6, command.claim, command.token, command.value]);
    case "dequeue":
      return encodeCommandTuple([7, command.claims]);
  }
}

function decodeCommand(bytes: Uint8Array): LockCommand {
  const tuple = checkCommandTuple(decodeTuple(bytes));
  switch (tuple[0]) {
    case 1: {
      const [, claim, wants, wait, delayMs, sessionTtlMs, value] = tuple;
      return { kind: "acquire", claim, wants: decodeWants(wants), wait, delayMs, sessionTtlMs, value };
    }
    case 2:
      return { kind: "cancel", claim: tuple[1] };
    case 3:
      return { kind: "release", claim: tuple[1], token: tuple[2] };
    case 4:
      return { kind: "confirm", claims: tuple[1] };
    case 5:
      return { kind: "force", lock: tuple[1], token: tuple[2], now: tuple[3], reason: tuple[4] };
    case 6:
      return { kind: "proclaim", claim: tuple[1], token: tuple[2], value: tuple[3] };
    case 7:
      return { kind: "dequeue", claims: tuple[1] };
    case 8:
    case 12: {
      const [, claim, wants, wait, delayMs, sessionTtlMs, value, [ttlMs, secret]] = tuple;
      const terms = {
        claim,
        wants: decodeWants(wants),
        wait,
        delayMs,
        sessionTtlMs,
        value,
        deadline: { ttlMs, secret },
      };
      return { kind: "acquire", ...terms, ...(tuple[0] === 12 && { requester: decodeRequester(tuple[8]) }) };
    }
    case 9:
      return { kind: "collect", claim: tuple[1] };
    case 10:
      return { kind: "extend", lease: decodeLeaseKey(tuple[1]), ttlMs: tuple[2] };
    case 11:
      return { kind: "release-lease", lease: decodeLeaseKey(tuple[1]) };
    case 13: {
      const [, secret, locks, value, requester] = tuple;
      return { kind: "withdraw", secret, locks, value, requester: decodeRequester(requester) };
    }
  }
}

const resultTuples = tupleCodec(
  checkKinds({
    1: checkTuple(checkOneOf(1), checkCount, checkStatus),
    2: checkTuple(checkOneOf(2), checkLogTime),
    3: checkTuple(checkOneOf(3), checkInt(0, REFUSALS.length - 1)),
    4: checkTuple(checkOneOf(4), checkInt(0, STATES_BEFORE_CANCEL.length - 1)),
    5: checkTuple(checkOneOf(5), checkBoolean),
    6: checkTuple(checkOneOf(6), checkCount, checkList(checkStatus, CONFIRMED_REQUESTS_MAX)),
    7: checkTuple(checkOneOf(7), checkList(checkTuple(checkId, checkId, checkId, checkLogTime), FORCED_REQUESTS_MAX)),
    8: checkTuple(checkOneOf(8), checkBoolean),
    9: checkTuple(checkOneOf(9), checkInt(0, LEASE_STATES.length - 1), checkCount, checkCount, checkLogTime),
  }),
);

/** Encodes and decodes results. */
export const resultCodec: Codec<LockResult> = { encode: encodeResult, decode: decodeResult };

function encodeResult(result: LockResult): Uint8Array {
  switch (result.kind) {
    case "claim":
      return resultTuples.encode([1, result.session, encodeStatus(result.status)]);
    case "busy":
      return resultTuples.encode([2, result.delayedUntilMs]);
    case "refused":
      return resultTuples.encode([3, REFUSALS.indexOf(result.reason)]);
    case "cancelled":
      return resultTuples.encode([4, STATES_BEFORE_CANCEL.indexOf(result.was)]);
    case "released":
      return resultTuples.encode([5, result.released]);
    case "confirmed":
      return resultTuples.encode([6, result.session, result.statuses.map(encodeStatus)]);
    case "forced":
      return resultTuples.encode([
        7,
        result.claims.map(({ session, claim, token, endsAtMs }) => [session, claim, token, endsAtMs] as const),
      ]);
    case "proclaimed":
      return resultTuples.encode([8, result.proclaimed]);
    case "lease":
      return resultTuples.encode([
        9,
        LEASE_STATES.indexOf(result.state),
        result.sequence,
        result.token,
        result.remainingMs,
      ]);
  }
}

export function decodeResult(bytes: Uint8Array): LockResult {
  const tuple = resultTuples.decode(bytes);
  switch (tuple[0]) {
    case 1:
      return { kind: "claim", session: tuple[1], status: decodeStatus(tuple[2]) };
    case 2:
      return { kind: "busy", delayedUntilMs: tuple[1] };
    case 3:
      return { kind: "refused", reason: REFUSALS[tuple[1]]! };
    case 4:
      return { kind: "cancelled", was: STATES_BEFORE_CANCEL[tuple[1]]! };
    case 5:
      return { kind: "released", released: tuple[1] };
    case 6:
      return { kind: "confirmed", session: tuple[1], statuses: tuple[2].map(decodeStatus) };
    case 7:
      return {
        kind: "forced",
        claims: tuple[1].map(([session, claim, token, endsAtMs]) => ({ session, claim, token, endsAtMs })),
      };
    case 8:
      return { kind: "proclaimed", proclaimed: tuple[1] };
    case 9:
      return {
        kind: "lease",
        state: LEASE_STATES[tuple[1]]!,
        sequence: tuple[2],
        token: tuple[3],
        remainingMs: tuple[4],
      };
  }
}
