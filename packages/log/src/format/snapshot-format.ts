/**
 * Byte format of snapshot files; `FORMAT.md` describes it with diagrams. Numbers are little-endian.
 */
import { crc32c } from "@quorate/base";
import { alignUp, dataViewOf, getUint64, setUint64, segmentKey, viewOf } from "../wal/format.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { decodeEpoch, encodeEpoch } from "../wal/record-payload.ts";

/** The format version of a snapshot that consists of an image. */
export const SNAPSHOT_VERSION = 1;
/** The format version of a snapshot whose rows are in blocks, and the newest that this code reads. */
export const ROWS_VERSION = 2;

/** Folder of the snapshots, inside the data folder. */
export const SNAPSHOT_FOLDER = "snapshot";

/**
 * Size in bytes of the header before each chunk: the chunk's length and checksum. A chunk of length
 * 0 ends the file.
 */
export const CHUNK_HEADER_BYTES = 8;

const MAGIC = 0x50414e53; // "SNAP"
const HEADER_PREFIX_BYTES = 24;
const HEAD_BYTES_WITHOUT_MEMBERSHIP = 48;

/** Greatest length of a file header in bytes. Writers never exceed it. */
export const HEADER_BYTES_MAX: number = 64 * 1024;

/** Returns the path of the snapshot of `group` that covers all slots up to `slot`. */
export function snapshotPath(group: number, slot: number): string {
  return `${SNAPSHOT_FOLDER}/${group}-${String(slot).padStart(16, "0")}.snap`;
}

/** Parses group and slot from the file name of a snapshot; returns `null` for other names. */
export function parseSnapshotName(name: string): { readonly group: number; readonly slot: number } | null {
  const parts = /^([0-9]{1,10})-([0-9]{16})\.snap$/.exec(name);
  return parts === null ? null : { group: Number(parts[1]), slot: Number(parts[2]) };
}

/** Encodes the file header, which precedes the first chunk. */
export function encodeHeader(cluster: string, head: SnapshotHead, version: number = SNAPSHOT_VERSION): Uint8Array {
  const membership = encodeEpoch(head.membership);
  const bytes = new Uint8Array(alignUp(HEADER_PREFIX_BYTES + HEAD_BYTES_WITHOUT_MEMBERSHIP + membership.length, 8));
  const view = viewOf(bytes);
  const key = segmentKey(cluster, 0);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, version, true);
  view.setUint32(8, key.clusterLow, true);
  view.setUint32(12, key.clusterHigh, true);
  view.setUint32(16, membership.length, true);
  setUint64(view, HEADER_PREFIX_BYTES, head.group);
  setUint64(view, HEADER_PREFIX_BYTES + 8, head.slot);
  setUint64(view, HEADER_PREFIX_BYTES + 16, head.revision);
  setUint64(view, HEADER_PREFIX_BYTES + 24, head.orderState.origin);
  view.setUint32(HEADER_PREFIX_BYTES + 32, head.orderState.tookEffect ? 1 : 0, true);
  view.setUint32(HEADER_PREFIX_BYTES + 36, head.digest, true);
  bytes.set(membership, HEADER_PREFIX_BYTES + HEAD_BYTES_WITHOUT_MEMBERSHIP);
  view.setUint32(20, headerChecksum(bytes), true);
  return bytes;
}

function headerChecksum(bytes: Uint8Array): number {
  return crc32c(bytes, crc32c(bytes, 0, 0, 20), 24);
}

/** Result of reading a file header. */
export type DecodedHeader =
  | {
      readonly state: "whole";
      readonly head: SnapshotHead;
      readonly version: number;
      readonly bytes: number;
      readonly checksum: number;
    }
  | { readonly state: "newer"; readonly version: number }
  | { readonly state: "other cluster" }
  | { readonly state: "damaged" };

/** Reads the file header from the first bytes of a file. */
export function decodeHeader(bytes: Uint8Array, cluster: string): DecodedHeader {
  if (bytes.length < HEADER_PREFIX_BYTES + HEAD_BYTES_WITHOUT_MEMBERSHIP) return { state: "damaged" };
  const view = viewOf(bytes);
  if (view.getUint32(0, true) !== MAGIC) return { state: "damaged" };
  const version = view.getUint32(4, true);
  const membershipBytes = view.getUint32(16, true);
  const length = alignUp(HEADER_PREFIX_BYTES + HEAD_BYTES_WITHOUT_MEMBERSHIP + membershipBytes, 8);
  if (length > bytes.length || length > HEADER_BYTES_MAX) return { state: "damaged" };
  if (view.getUint32(20, true) !== headerChecksum(bytes.subarray(0, length))) return { state: "damaged" };
  if (version > ROWS_VERSION) return { state: "newer", version };
  const key = segmentKey(cluster, 0);
  if (view.getUint32(8, true) !== key.clusterLow || view.getUint32(12, true) !== key.clusterHigh) {
    return { state: "other cluster" };
  }
  const from = HEADER_PREFIX_BYTES + HEAD_BYTES_WITHOUT_MEMBERSHIP;
  const membership = decodeEpoch(bytes.subarray(from, from + membershipBytes));
  if (membership === null) return { state: "damaged" };
  const head: SnapshotHead = {
    group: getUint64(view, HEADER_PREFIX_BYTES),
    slot: getUint64(view, HEADER_PREFIX_BYTES + 8),
    membership,
    orderState: {
      origin: getUint64(view, HEADER_PREFIX_BYTES + 24),
      tookEffect: view.getUint32(HEADER_PREFIX_BYTES + 32, true) === 1,
    },
    revision: getUint64(view, HEADER_PREFIX_BYTES + 16),
    digest: view.getUint32(HEADER_PREFIX_BYTES + 36, true),
  };
  return { state: "whole", head, version, bytes: length, checksum: view.getUint32(20, true) };
}

/** Reused, because a new `DataView` would take more time than the checksum of a small chunk. */
const chunkPrefix: Uint8Array = new Uint8Array(8);
const chunkPrefixView: DataView = dataViewOf(chunkPrefix);

/**
 * Returns the checksum of a chunk. It covers the chunk's length and bytes, and `previousChecksum`:
 * the checksum of the previous chunk or, for the first one, of the file header. So swapped chunks
 * and chunks of another file are detected. The last chunk has no bytes.
 */
export function chunkChecksum(previousChecksum: number, chunk: Uint8Array): number {
  chunkPrefixView.setUint32(0, previousChecksum, true);
  chunkPrefixView.setUint32(4, chunk.length, true);
  return crc32c(chunk, crc32c(chunkPrefix));
}

/** Encodes the length and checksum that precede a chunk. */
export function encodeChunkHeader(length: number, checksum: number): Uint8Array {
  const bytes = new Uint8Array(CHUNK_HEADER_BYTES);
  const view = viewOf(bytes);
  view.setUint32(0, length, true);
  view.setUint32(4, checksum, true);
  return bytes;
}
