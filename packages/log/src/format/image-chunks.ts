/** The header of a snapshot, and the image behind it in chunks. Both formats begin like this. */
import type { Image } from "@quorate/machine";
import { logCorrupt, logNewer, wrongCluster } from "../errors.ts";
import { viewOf } from "../wal/format.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { Reads } from "./file-reads.ts";
import {
  CHUNK_HEADER_BYTES,
  chunkChecksum,
  decodeHeader,
  encodeChunkHeader,
  encodeHeader,
  HEADER_BYTES_MAX,
  ROWS_VERSION,
} from "./snapshot-format.ts";

const NO_CHUNK = new Uint8Array(0);
/** Enough for the header of all but the largest groups. A start reads the header of each file. */
const SHORT_HEADER_BYTES = 4_096;

/** Gets the state of the machines in chunks, in order. Discard them if the read fails later. */
export type Push = (chunk: Uint8Array) => void;

export interface Header {
  readonly head: SnapshotHead;
  readonly version: number;
  readonly bytes: number;
  readonly checksum: number;
}

/** Where an image ends, counted from its header, and the checksum of its last chunk. */
export interface ImageEnd {
  readonly end: number;
  readonly checksum: number;
}

/** Chains the checksums of the chunks behind a header. */
export class ChunkEncoder implements ImageEnd {
  readonly header: Uint8Array;
  end: number;
  checksum: number;

  constructor(cluster: string, head: SnapshotHead, version?: number) {
    this.header = encodeHeader(cluster, head, version);
    const decoded = decodeHeader(this.header, cluster);
    if (decoded.state !== "whole") throw new RangeError("the head of the snapshot is too large for its header");
    this.end = this.header.length;
    this.checksum = decoded.checksum;
  }

  /** An empty chunk ends the image. */
  encode(chunk: Uint8Array): readonly Uint8Array[] {
    this.checksum = chunkChecksum(this.checksum, chunk);
    this.end += CHUNK_HEADER_BYTES + chunk.length;
    return [encodeChunkHeader(chunk.length, this.checksum), chunk];
  }
}

/** Yields the header, and then one chunk at a time. Does not release the image. */
export function* encodeImage(
  cluster: string,
  head: SnapshotHead,
  image: Image,
  chunkBytes: number,
  version?: number,
): Generator<readonly Uint8Array[], ImageEnd> {
  const encoder = new ChunkEncoder(cluster, head, version);
  yield [encoder.header];
  for (let chunk = image.next(chunkBytes); chunk !== null; chunk = image.next(chunkBytes))
    if (chunk.length > 0) yield encoder.encode(chunk);
  yield encoder.encode(NO_CHUNK);
  return encoder;
}

/** Errors: `LOG_CORRUPT`, `LOG_NEWER`, `WRONG_CLUSTER`. */
export function* readHeader(path: string, offset: number, cluster: string): Reads<Header> {
  const start = yield { path, position: offset, bytes: SHORT_HEADER_BYTES };
  let header = decodeHeader(start, cluster);
  if (header.state === "damaged" && start.length === SHORT_HEADER_BYTES)
    header = decodeHeader(yield { path, position: offset, bytes: HEADER_BYTES_MAX }, cluster);
  switch (header.state) {
    case "whole":
      return header;
    case "newer":
      throw logNewer(path, header.version, ROWS_VERSION);
    case "other cluster":
      throw wrongCluster("another cluster", cluster);
    case "damaged":
      throw logCorrupt(path, offset, "the header of the snapshot is damaged");
  }
}

/** Reads the chunks behind the header at `offset`. They must end within `bytesMax` of it. */
export function* readChunks(
  path: string,
  offset: number,
  bytesMax: number,
  found: Header,
  push: Push,
): Reads<ImageEnd> {
  let position = offset + found.bytes;
  let { checksum } = found;
  let header = yield { path, position, bytes: CHUNK_HEADER_BYTES };
  for (;;) {
    if (header.length < CHUNK_HEADER_BYTES) throw logCorrupt(path, position, "the snapshot is cut short");
    const length = viewOf(header).getUint32(0, true);
    const from = position + CHUNK_HEADER_BYTES;
    if (from + length > offset + bytesMax) throw logCorrupt(path, position, "the length of a chunk is damaged");
    // Read each chunk together with the header of the next chunk. This halves the number of reads.
    const bytes = length === 0 ? NO_CHUNK : yield { path, position: from, bytes: length + CHUNK_HEADER_BYTES };
    const chunk = bytes.subarray(0, length);
    checksum = chunkChecksum(checksum, chunk);
    if (checksum !== viewOf(header).getUint32(4, true)) throw logCorrupt(path, position, "a chunk is damaged");
    if (length === 0) return { end: from - offset, checksum };
    header = bytes.slice(length);
    pushFrom(path, position, push, chunk);
    position = from + length;
  }
}

export function pushFrom(path: string, position: number, push: Push, chunk: Uint8Array): void {
  try {
    push(chunk);
  } catch (thrown) {
    throw logCorrupt(path, position, `the image cannot be restored: ${String(thrown)}`, thrown);
  }
}
