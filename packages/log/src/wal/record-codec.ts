import { crc32c, xxh32 } from "@quorate/base";
import { type DurableRecord, type Entry, type EntryKind, type MembershipEpoch, NO_BYTES } from "@quorate/paxos";
import {
  alignUp,
  FLAG_ANCHORED,
  FLAG_LEFT,
  FLAG_MOVED,
  FLAG_PROMISED_LOST,
  getUint64,
  placeChecksum,
  setUint64,
  RECORD_ALIGNMENT,
  RECORD_CHECKSUM_AT,
  RECORD_HEADER_BYTES,
  RECORD_PAYLOAD_CHECKSUM_AT,
  RecordType,
  type RecordTypeNumber,
  type SegmentKey,
  viewOf,
} from "./format.ts";
import type { GroupSummary } from "./group-summary.ts";
import {
  decodeEpoch,
  decodeLease,
  decodePeers,
  decodeSlots,
  encodeEpoch,
  encodeLease,
  encodePeers,
  encodeSlots,
} from "./record-payload.ts";
import { decodeWitness, encodeWitness, type Witness } from "./witness.ts";

/**
 * This record says that the log no longer needs the entries of the slots up to `base`. `membership`
 * is the membership in force there.
 */
export interface TrimRecord {
  readonly kind: "trim";
  readonly base: number;
  readonly membership: MembershipEpoch;
  /**
   * False: a durable checkpoint covers the slots up to `base`.
   *
   * True: the replica has left the group. Its snapshots are deleted, and so are all votes before this
   * record. It needs a snapshot of a slot above `base` before it votes or promises again.
   */
  readonly hasLeft: boolean;
}

/**
 * This record says that the group's promised ballot may have been lost. The node then neither
 * promises nor accepts until it has regained its vote (rule 5).
 */
export interface PromisedLostRecord {
  readonly kind: "promised-lost";
}

/**
 * Marks the beginning of a group in the log. So unreadable records before this one cannot belong to
 * the group.
 */
export interface BornRecord {
  readonly kind: "born";
}

/**
 * All slots up to `slot` are chosen. The newest votes of this log from `vouchedFrom` to `slot` are the chosen
 * entries, even if a snapshot covers them (rule 62).
 */
export interface VouchRecord {
  readonly kind: "chosen";
  readonly slot: number;
  readonly vouchedFrom: number;
}

/** Carries a witness in a copy of a promise that the log has anyway. */
export interface WitnessRecord {
  readonly kind: "promised";
  readonly ballot: number;
  readonly witness: Witness;
}

export function isWitness(record: StoredRecord): record is WitnessRecord {
  return "witness" in record;
}

/** Every record that the log can store. */
export type StoredRecord = DurableRecord | VouchRecord | TrimRecord | PromisedLostRecord | BornRecord;

/** A reader ignores a `vouchedFrom` of any other version. */
const VOUCH_VERSION = 1;
/** A reader ignores a witness of any other version. */
const WITNESS_VERSION = 1;

const KINDS: readonly EntryKind[] = ["batch", "noop", "members"];

/** Returns the number that stands for the record's kind on disk. */
export function typeOf(record: StoredRecord): RecordTypeNumber {
  return record.kind === "promised-lost" ? RecordType.promisedLost : RecordType[record.kind];
}

/**
 * Returns the subject of a record: the ballot of a promise, the length of a lease in milliseconds
 * (rounded up), or the slot of any other record that has one; otherwise 0.
 *
 * This number is stored twice, in the header of the record and in the directory of its unit. So it
 * survives if one of them is damaged.
 */
export function subjectOf(record: StoredRecord): number {
  switch (record.kind) {
    case "accepted":
      return record.entry.slot;
    case "members":
      return record.membership.slot;
    case "chosen":
      return record.slot;
    case "trim":
      return record.base;
    case "promised":
      return record.ballot;
    case "lease":
      return Math.ceil(record.leaseMsMax);
    case "faulty":
      return record.regainedAt ?? 0;
    default:
      return 0;
  }
}

/** Returns the payload of a record. The bytes of an entry are not copied. */
export function payloadOf(record: StoredRecord): Uint8Array {
  switch (record.kind) {
    case "accepted":
      return record.entry.bytes;
    case "members":
    case "trim":
      return encodeEpoch(record.membership);
    case "faulty":
      return encodeSlots(record.slots);
    case "heard":
      return encodePeers(record.peers);
    case "lease":
      return encodeLease(record);
    case "promised":
      return isWitness(record) ? encodeWitness(record.witness) : NO_BYTES;
    default:
      return NO_BYTES;
  }
}

/** Returns how many bytes a record with a payload of this length takes in a unit. */
export function recordBytesOf(payloadBytes: number): number {
  return alignUp(RECORD_HEADER_BYTES + payloadBytes, RECORD_ALIGNMENT);
}

/**
 * A record that is ready to be written, with every field of its header. So the code that lays out
 * units need not know the kinds of records.
 */
export interface RecordToWrite {
  readonly group: number;
  readonly type: RecordTypeNumber;
  readonly flags: number;
  /** For an entry, the number of its kind; otherwise 0. */
  readonly entryKind: number;
  /**
   * A number whose meaning depends on the type, such as the slot of a vote (see {@link subjectOf}).
   */
  readonly subject: number;
  readonly ballot: number;
  readonly origin: number;
  readonly summary: GroupSummary;
  readonly payload: Uint8Array;
  /**
   * XXH32 of the payload. It is computed when the record is appended, while the disk still writes
   * the previous unit.
   */
  readonly payloadChecksum: number;
}

/**
 * Prepares a record of `group` for writing.
 *
 * @param moved - whether the record is moved here from an older segment.
 */
export function prepareRecord(
  group: number,
  record: StoredRecord,
  moved: boolean,
  summary: GroupSummary,
): RecordToWrite {
  const entry = record.kind === "accepted" ? record.entry : null;
  const vouchedFrom = "vouchedFrom" in record ? record.vouchedFrom : undefined;
  const payload = payloadOf(record);
  return {
    group,
    type: typeOf(record),
    flags:
      (entry?.anchored === true ? FLAG_ANCHORED : 0) |
      (moved ? FLAG_MOVED : 0) |
      (summary.promisedLost ? FLAG_PROMISED_LOST : 0) |
      (record.kind === "trim" && record.hasLeft ? FLAG_LEFT : 0),
    entryKind: entry === null ? 0 : KINDS.indexOf(entry.kind),
    subject: subjectOf(record),
    ballot: vouchedFrom ?? ballotOfRecord(record),
    origin: entry?.origin ?? versionOf(record),
    summary,
    payload,
    payloadChecksum: xxh32(payload),
  };
}

function versionOf(record: StoredRecord): number {
  if ("vouchedFrom" in record) return VOUCH_VERSION;
  return isWitness(record) ? WITNESS_VERSION : 0;
}

/**
 * Writes the header of a record to the start of `bytes`. `view` must be a view of `bytes`; `offset`
 * is the record's offset in the segment.
 */
export function putRecordHeader(
  bytes: Uint8Array,
  view: DataView,
  key: SegmentKey,
  offset: number,
  record: RecordToWrite,
): void {
  const { summary } = record;
  view.setUint32(0, record.payload.length, true);
  bytes[4] = record.type;
  bytes[5] = record.flags;
  bytes[6] = record.entryKind;
  bytes[7] = 0;
  view.setUint32(8, record.group, true);
  view.setUint32(12, 0, true);
  setUint64(view, 16, record.subject);
  setUint64(view, 24, record.ballot);
  setUint64(view, 32, record.origin);
  setUint64(view, 40, summary.promised);
  setUint64(view, 48, summary.slotLast);
  view.setUint32(RECORD_PAYLOAD_CHECKSUM_AT, record.payloadChecksum, true);
  const checksum = crc32c(bytes, placeChecksum(key, offset), 0, RECORD_CHECKSUM_AT);
  view.setUint32(RECORD_CHECKSUM_AT, checksum, true);
}

/**
 * Returns the ballot in a record's header: that of a vote or promise, or the ballot floor of a
 * membership; otherwise 0.
 */
export function ballotOfRecord(record: StoredRecord): number {
  switch (record.kind) {
    case "promised":
      return record.ballot;
    case "accepted":
      return record.entry.ballot;
    case "members":
    case "trim":
      return record.membership.floor;
    default:
      return 0;
  }
}

/** A record that recovery read. */
export interface FoundRecord {
  readonly group: number;
  readonly moved: boolean;
  /** Offset of its header in the segment. */
  readonly offset: number;
  /** Size in the segment, in bytes. */
  readonly bytes: number;
  readonly record: StoredRecord;
  readonly summary: GroupSummary;
}

/**
 * Result of reading at an offset where a record may begin. `whole`: the record is intact.
 * `payload`: its header is intact, but its payload is damaged. `header`: there is no intact header.
 */
export type RecordReadResult =
  | { readonly state: "whole"; readonly found: FoundRecord }
  | { readonly state: "payload"; readonly lost: LostRecord; readonly bytes: number }
  | { readonly state: "header" };

/** An unreadable record, as its header or the directory of its unit describes it. */
export interface LostRecord {
  readonly type: number;
  readonly group: number;
  /**
   * A number whose meaning depends on the type, such as the slot of a vote (see {@link subjectOf}).
   */
  readonly subject: number;
  /** `null` if the record's own header is damaged. */
  readonly summary: GroupSummary | null;
}

/**
 * Reads the record at `offset` of a segment. In the given bytes, the record begins at index `at`.
 * The payload of an entry is copied.
 */
export function getRecord(segment: Uint8Array, key: SegmentKey, offset: number, at: number = offset): RecordReadResult {
  if (at + RECORD_HEADER_BYTES > segment.length) return { state: "header" };
  const type = segment[at + 4]!;
  if (type === 0 || type > RecordType.born || segment[at + 7] !== 0) return { state: "header" };
  const view = viewOf(segment);
  const checksum = crc32c(segment, placeChecksum(key, offset), at, at + RECORD_CHECKSUM_AT);
  if (view.getUint32(at + RECORD_CHECKSUM_AT, true) !== checksum) {
    return { state: "header" };
  }
  const length = view.getUint32(at, true);
  const group = view.getUint32(at + 8, true);
  const subject = getUint64(view, at + 16);
  const flags = segment[at + 5]!;
  const summary: GroupSummary = {
    promised: getUint64(view, at + 40),
    promisedLost: (flags & FLAG_PROMISED_LOST) !== 0,
    slotLast: getUint64(view, at + 48),
  };
  const bytes = alignUp(RECORD_HEADER_BYTES + length, RECORD_ALIGNMENT);
  const from = at + RECORD_HEADER_BYTES;
  const damaged: RecordReadResult = { state: "payload", lost: { type, group, subject, summary }, bytes };
  if (from + length > segment.length) return damaged;
  if (view.getUint32(at + RECORD_PAYLOAD_CHECKSUM_AT, true) !== xxh32(segment, from, from + length)) return damaged;
  const kind = KINDS[segment[at + 6]!];
  if (kind === undefined) return damaged;
  const ballot = getUint64(view, at + 24);
  const origin = getUint64(view, at + 32);
  // An entry keeps its payload, so the payload is copied. Otherwise, the entry would keep all of
  // `segment` in memory. Other payloads are decoded immediately, and need no copy.
  const payload =
    type === RecordType.accepted ? segment.slice(from, from + length) : segment.subarray(from, from + length);
  const anchored = (flags & FLAG_ANCHORED) !== 0;
  const record = decodeRecord(type, flags, { slot: subject, ballot, origin, anchored, kind, bytes: payload });
  if (record === null) return damaged;
  return { state: "whole", found: { group, moved: (flags & FLAG_MOVED) !== 0, offset, bytes, record, summary } };
}

function decodeRecord(type: number, flags: number, entry: Entry): StoredRecord | WitnessRecord | null {
  switch (type) {
    case RecordType.promised: {
      const { ballot, origin, bytes } = entry;
      const witness = origin === WITNESS_VERSION ? decodeWitness(bytes) : null;
      return witness === null ? { kind: "promised", ballot } : { kind: "promised", ballot, witness };
    }
    case RecordType.accepted:
      return { kind: "accepted", entry };
    case RecordType.members: {
      const membership = decodeEpoch(entry.bytes);
      return membership === null ? null : { kind: "members", membership };
    }
    case RecordType.chosen:
      return entry.origin === VOUCH_VERSION
        ? { kind: "chosen", slot: entry.slot, vouchedFrom: entry.ballot }
        : { kind: "chosen", slot: entry.slot };
    case RecordType.faulty: {
      const slots = decodeSlots(entry.bytes);
      if (slots === null) return null;
      return entry.slot === 0 ? { kind: "faulty", slots } : { kind: "faulty", slots, regainedAt: entry.slot };
    }
    case RecordType.heard:
      return { kind: "heard", peers: decodePeers(entry.bytes) };
    case RecordType.lease:
      return decodeLease(entry.bytes);
    case RecordType.trim: {
      const membership = decodeEpoch(entry.bytes);
      const hasLeft = (flags & FLAG_LEFT) !== 0;
      return membership === null ? null : { kind: "trim", base: entry.slot, membership, hasLeft };
    }
    case RecordType.promisedLost:
      return { kind: "promised-lost" };
    case RecordType.born:
      return { kind: "born" };
    default:
      return null;
  }
}
