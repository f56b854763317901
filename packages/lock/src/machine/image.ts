import { checkBytes, checkInt, checkKinds, checkOneOf, checkTuple, QuorateError, tupleCodec } from "@quorate/base";
import { type Image, recordImage, recordRestore, type Restore } from "@quorate/machine";

import type { LockRequest, ClaimState } from "./lock-request.ts";
import { checkCount, checkDeadline, checkId, checkLogTime, decodeWants, encodeWants } from "./command.ts";
import { VALUE_BYTES_MAX } from "./limits.ts";
import { type AuditEntry, decodeAudit, encodeAudit, checkAudit } from "./query.ts";

const STATES: readonly ClaimState[] = ["queued", "held", "revoked", "lost"];

/**
 * An image contains the state of the lock machine as records. The first record has the number of
 * lock requests and the number of audit entries. Then come the requests by ascending `sequence`, and the
 * audit entries, oldest first.
 *
 * From version 4 on, the deadline of a request follows its record. If there are leases, the last record has the revision of the
 * image.
 */
const recordCodec = tupleCodec(
  checkKinds({
    1: checkTuple(checkOneOf(1), checkCount, checkCount),
    2: checkTuple(
      checkOneOf(2),
      checkId,
      checkId,
      checkId,
      (value) => encodeWants(decodeWants(value)),
      checkInt(0, STATES.length - 1),
      checkCount,
      checkLogTime,
      checkLogTime,
      checkBytes(VALUE_BYTES_MAX),
      checkCount,
      checkLogTime,
      checkLogTime,
      checkLogTime,
    ),
    3: checkTuple(checkOneOf(3), checkAudit),
    4: checkTuple(checkOneOf(4), checkDeadline),
    5: checkTuple(checkOneOf(5), checkCount),
  }),
);

/** The state that an image contains. Locks, queues and indexes are derived from it. */
export interface LockMachineState {
  /** In ascending order of their sequence. */
  readonly requests: readonly LockRequest[];
  /** Oldest first. */
  readonly audit: readonly AuditEntry[];
  /** The revision of the log when the image was made; absent if there are no leases. */
  readonly revision?: number | undefined;
}

/**
 * Creates an image of the state. The two lists are read later, so the caller must pass copies that
 * it does not change. The lock requests and audit entries in them need not be copied, because they are
 * immutable.
 */
export function lockImage(state: LockMachineState): Image {
  return recordImage(encodeRecords(state));
}

function* encodeRecords({ requests, audit, revision }: LockMachineState): Generator<Uint8Array> {
  yield recordCodec.encode([1, requests.length, audit.length]);
  for (const request of requests) {
    yield recordCodec.encode(encodeRequest(request));
    if (request.deadline !== undefined)
      yield recordCodec.encode([4, [request.deadline.ttlMs, request.deadline.secret]]);
  }
  for (const entry of audit) yield recordCodec.encode([3, encodeAudit(entry)]);
  if (revision !== undefined) yield recordCodec.encode([5, revision]);
}

type RequestTuple = Extract<ReturnType<typeof recordCodec.decode>, { 0: 2 }>;

function encodeRequest(request: LockRequest): RequestTuple {
  return [
    2,
    request.sequence,
    request.session,
    request.id,
    encodeWants(request.wants),
    STATES.indexOf(request.state),
    request.token,
    request.delayMs,
    request.sessionTtlMs,
    request.value,
    request.valueRevision,
    request.queuedAtMs,
    request.grantedAtMs,
    request.endsAtMs,
  ];
}

function decodeRequest(tuple: RequestTuple): LockRequest {
  const [
    ,
    sequence,
    session,
    id,
    wants,
    state,
    token,
    delayMs,
    sessionTtlMs,
    value,
    valueRevision,
    queuedAtMs,
    grantedAtMs,
    endsAtMs,
  ] = tuple;
  return {
    sequence,
    session,
    id,
    wants: decodeWants(wants),
    state: STATES[state]!,
    token,
    delayMs,
    sessionTtlMs,
    value,
    valueRevision,
    queuedAtMs,
    grantedAtMs,
    endsAtMs,
  };
}

/**
 * Decodes an image that `lockImage` made, and passes the state to `make`.
 *
 * @throws QuorateError `LOG_CORRUPT` if the image is incomplete.
 */
export function lockRestore<M>(make: (state: LockMachineState) => M): Restore<M> {
  let counts: readonly [requests: number, audit: number] | null = null;
  const requests: LockRequest[] = [];
  const audit: AuditEntry[] = [];
  let revision: number | undefined;
  return recordRestore(
    (bytes) => {
      const tuple = recordCodec.decode(bytes);
      if (tuple[0] === 1) counts = [tuple[1], tuple[2]];
      else if (tuple[0] === 2) requests.push(decodeRequest(tuple));
      else if (tuple[0] === 3) audit.push(decodeAudit(tuple[1]));
      else if (tuple[0] === 4)
        requests.push({ ...requests.pop()!, deadline: { ttlMs: tuple[1][0], secret: tuple[1][1] } });
      else revision = tuple[1];
    },
    () => {
      if (counts === null || counts[0] !== requests.length || counts[1] !== audit.length) {
        throw new QuorateError(
          "LOG_CORRUPT",
          `Restoring the locks: ${requests.length} claims and ${audit.length} audit entries came, but not all, or not as many as the image says. Fetch it again.`,
          { outcome: "not-applied" },
        );
      }
      return make({ requests, audit, revision });
    },
  );
}
