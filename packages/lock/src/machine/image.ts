import {
  checkBoolean,
  checkBytes,
  checkInt,
  checkKinds,
  checkList,
  checkOneOf,
  checkTuple,
  QuorateError,
  tupleCodec,
} from "@quorate/base";
import { type Image, recordImage, recordRestore, type Restore } from "@quorate/machine";

import type { LockRequest, ClaimState, Repetitions } from "./lock-request.ts";
import {
  checkCount,
  checkDeadline,
  checkId,
  checkLogTime,
  checkRequester,
  decodeRequester,
  decodeWants,
  encodeRequester,
  encodeWants,
} from "./command.ts";
import { ENDED_PAGE_LENGTH_MAX, type EndedPage } from "./ended-requests.ts";
import { COPIES_MAX, VALUE_BYTES_MAX } from "./limits.ts";
import { type AuditEntry, decodeAudit, encodeAudit, checkAudit } from "./query.ts";

const STATES: readonly ClaimState[] = ["queued", "held", "revoked", "lost"];
const SECRET_BYTES = 16;

/**
 * An image contains the state of the lock machine as records. The first record has the number of
 * lock requests and the number of audit entries. Then come the requests by ascending `sequence`, and the
 * audit entries, oldest first.
 *
 * From version 4 on, the deadline of a request follows its record. If there are leases, the last record has the revision of the
 * image.
 *
 * From version 5 on, the copies of a request follow its deadline, and the pages of ended requests follow the first record.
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
    6: checkTuple(
      checkOneOf(6),
      checkRequester,
      checkList(checkTuple(checkId, checkId, checkBoolean), COPIES_MAX),
      checkBoolean,
    ),
    7: checkTuple(checkOneOf(7), checkLogTime, checkBytes(ENDED_PAGE_LENGTH_MAX * SECRET_BYTES)),
  }),
);

/** The state that an image contains. Locks, queues and indexes are derived from it. */
export interface LockMachineState {
  /** In ascending order of their sequence. */
  readonly requests: readonly LockRequest[];
  /** Oldest first. */
  readonly audit: readonly AuditEntry[];
  /** Oldest first. */
  readonly ended: readonly EndedPage[];
  /** The revision of the log when the image was made; absent if there are no leases. */
  readonly revision?: number | undefined;
}

/**
 * Creates an image of the state. The lists are read later, so the caller must pass copies that
 * it does not change. The lock requests and audit entries in them need not be copied, because they are
 * immutable.
 */
export function lockImage(state: LockMachineState): Image {
  return recordImage(encodeRecords(state));
}

function* encodeRecords({ requests, audit, ended, revision }: LockMachineState): Generator<Uint8Array> {
  yield recordCodec.encode([1, requests.length, audit.length]);
  for (const { endedAtMs, secrets } of ended)
    yield recordCodec.encode([7, endedAtMs, Uint8Array.fromHex(secrets.join(""))]);
  for (const request of requests) {
    yield recordCodec.encode(encodeRequest(request));
    if (request.deadline !== undefined)
      yield recordCodec.encode([4, [request.deadline.ttlMs, request.deadline.secret]]);
    if (request.repetitions !== undefined) yield recordCodec.encode(encodeRepetitions(request.repetitions));
  }
  for (const entry of audit) yield recordCodec.encode([3, encodeAudit(entry)]);
  if (revision !== undefined) yield recordCodec.encode([5, revision]);
}

type RecordTuple<Kind> = Extract<ReturnType<typeof recordCodec.decode>, { 0: Kind }>;
type RequestTuple = RecordTuple<2>;

function encodeRepetitions({ requester, copies, hasUnlistedRecipient }: Repetitions): RecordTuple<6> {
  const copyTuples = copies.map(({ session, id, isRecipient }) => [session, id, isRecipient] as const);
  return [6, encodeRequester(requester), copyTuples, hasUnlistedRecipient];
}

function decodeRepetitions([, requester, copyTuples, hasUnlistedRecipient]: RecordTuple<6>): Repetitions {
  const copies = copyTuples.map(([session, id, isRecipient]) => ({ session, id, isRecipient }));
  return { requester: decodeRequester(requester), copies, hasUnlistedRecipient };
}

function decodeEndedPage([, endedAtMs, bytes]: RecordTuple<7>): EndedPage {
  const secrets = Array.from({ length: bytes.length / SECRET_BYTES }, (_, index) =>
    bytes.subarray(index * SECRET_BYTES, (index + 1) * SECRET_BYTES).toHex(),
  );
  return { endedAtMs, secrets };
}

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
  const ended: EndedPage[] = [];
  let revision: number | undefined;
  return recordRestore(
    (bytes) => {
      const tuple = recordCodec.decode(bytes);
      if (tuple[0] === 1) counts = [tuple[1], tuple[2]];
      else if (tuple[0] === 2) requests.push(decodeRequest(tuple));
      else if (tuple[0] === 3) audit.push(decodeAudit(tuple[1]));
      else if (tuple[0] === 4)
        requests.push({ ...requests.pop()!, deadline: { ttlMs: tuple[1][0], secret: tuple[1][1] } });
      else if (tuple[0] === 5) revision = tuple[1];
      else if (tuple[0] === 6) requests.push({ ...requests.pop()!, repetitions: decodeRepetitions(tuple) });
      else ended.push(decodeEndedPage(tuple));
    },
    () => {
      if (counts === null || counts[0] !== requests.length || counts[1] !== audit.length) {
        throw new QuorateError(
          "LOG_CORRUPT",
          `Restoring the locks: ${requests.length} claims and ${audit.length} audit entries came, but not all, or not as many as the image says. Fetch it again.`,
          { outcome: "not-applied" },
        );
      }
      return make({ requests, audit, ended, revision });
    },
  );
}
