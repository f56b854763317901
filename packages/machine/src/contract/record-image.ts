import { argument, concatenate, plainBytes, QuorateError } from "@quorate/base";
import type { Image, Restore } from "./state-machine.ts";

/** Largest record of an image, in bytes. A greater length means that the image is damaged. */
const RECORD_BYTES_MAX = 1 << 30;
const LENGTH_BYTES = 4;
/** Minimum growth of the buffer for a chunk, in bytes. It keeps allocations rare. */
const GROWTH_BYTES_MIN = 4 << 10;
const NO_BYTES: Uint8Array = new Uint8Array(0);

/**
 * Makes an image from records. Each record is written as its length (u32, little-endian) and its
 * bytes. An image is read in chunks, and the reader chooses their size. Joined together, the chunks
 * give the same bytes for every chunk size.
 *
 * @param records - must read from a state that never changes, because the replica applies further
 * batches while the image is read. Each record has at most 2^30 bytes.
 * @param release - called once, when the image was read to its end or released.
 */
export function recordImage(records: Iterator<Uint8Array>, release: () => void = () => {}): Image {
  const { callback, fields, optional } = argument;
  argument.checkArguments(
    "recordImage",
    { records: fields({ next: callback }), release: optional(callback) },
    arguments,
  );
  return new RecordImage(records, release);
}

class RecordImage implements Image {
  /** Null after the release, so that an image that is kept does not keep its state alive. */
  #source: { readonly records: Iterator<Uint8Array>; readonly onRelease: () => void } | null;
  /** The record that is being read; null at the end of the image. */
  #record: Uint8Array | null = NO_BYTES;
  /** Position of the next unread byte of the record. The bytes of its length are at −4 to −1. */
  #position = 0;
  #isRecordCopied = false;
  /** The length of the last chunk. The next one is probably as long. */
  #chunkBytes = 0;

  constructor(records: Iterator<Uint8Array>, onRelease: () => void) {
    this.#source = { records, onRelease };
  }

  next(bytesMax: number): Uint8Array | null {
    let chunk = NO_BYTES;
    let length = 0;
    while (length < bytesMax) {
      const record = this.#findUnreadRecord();
      if (record === null) break;
      const end = Math.min(bytesMax, length + record.length - this.#position);
      if (end > chunk.length)
        chunk = grow(chunk, Math.min(bytesMax, Math.max(this.#chunkBytes, length + end + GROWTH_BYTES_MIN)));
      for (; this.#position < 0 && length < end; this.#position++)
        chunk[length++] = record.length >>> (8 * (LENGTH_BYTES + this.#position));
      if (length === end) continue;
      const count = end - length;
      chunk.set(count === record.length ? record : record.subarray(this.#position, this.#position + count), length);
      this.#position += count;
      length = end;
    }
    if (length === 0) return null;
    this.#keepUnreadRecord();
    this.#chunkBytes = length;
    return length === chunk.length ? chunk : chunk.slice(0, length);
  }

  release(): void {
    const source = this.#source;
    this.#source = null;
    this.#record = null;
    source?.onRelease();
  }

  /**
   * Copies the current record if it did not fit into the chunk. Its producer may overwrite the
   * original before `next` is called again.
   */
  #keepUnreadRecord(): void {
    if (this.#record === null || this.#isRecordCopied || this.#position === this.#record.length) return;
    this.#record = plainBytes(this.#record).slice();
    this.#isRecordCopied = true;
  }

  /** Loads the next record if the last one was read completely. Returns null at the end. */
  #findUnreadRecord(): Uint8Array | null {
    if (this.#record === null || this.#position < this.#record.length) return this.#record;
    const next = this.#source!.records.next();
    if (next.done === true) {
      this.release();
      return null;
    }
    if (next.value.length > RECORD_BYTES_MAX)
      throw new RangeError(`a record of ${next.value.length} bytes is above ${RECORD_BYTES_MAX}`);
    this.#position = -LENGTH_BYTES;
    this.#record = next.value;
    this.#isRecordCopied = false;
    return next.value;
  }
}

function grow(bytes: Uint8Array, length: number): Uint8Array {
  const grown = new Uint8Array(length);
  grown.set(bytes);
  return grown;
}

/**
 * Reads an image made by `recordImage`. Its chunks may be cut at any position.
 *
 * @param record - called with each record, in order. The function may keep the bytes.
 * @param end - called after the last record. Returns the restored value, or throws if a record is
 * missing.
 * @returns a restore that throws QuorateError `LOG_CORRUPT` if the image ends inside a record.
 */
export function recordRestore<M>(record: (bytes: Uint8Array) => void, end: () => M): Restore<M> {
  argument.checkArguments("recordRestore", { record: argument.callback, end: argument.callback }, arguments);
  return new RecordRestore((bytes) => record(bytes.slice()), end);
}

/** Like {@link recordRestore}, but does not copy the records: `record` must not keep the bytes. */
export function recordViewRestore<M>(record: (bytes: Uint8Array) => void, end: () => M): Restore<M> {
  return new RecordRestore(record, end);
}

class RecordRestore<M> implements Restore<M> {
  readonly #onRecord: (bytes: Uint8Array) => void;
  readonly #onEnd: () => M;
  #parts: Uint8Array[] = [];
  #bufferedBytes = 0;
  /** Length of the record that is being read; −1 while that length is not known yet. */
  #length = -1;

  constructor(onRecord: (bytes: Uint8Array) => void, onEnd: () => M) {
    this.#onRecord = onRecord;
    this.#onEnd = onEnd;
  }

  push(bytes: Uint8Array): void {
    const chunk = plainBytes(bytes);
    let position = 0;
    for (;;) {
      if (this.#length < 0 && this.#bufferedBytes === 0 && position + LENGTH_BYTES <= chunk.length) {
        this.#readLength(chunk, position);
        position += LENGTH_BYTES;
      }
      const bytesWanted = this.#length < 0 ? LENGTH_BYTES : this.#length;
      const part = chunk.subarray(position, position + bytesWanted - this.#bufferedBytes);
      position += part.length;
      this.#bufferedBytes += part.length;
      if (this.#bufferedBytes < bytesWanted) {
        // Copy the part: the caller may reuse the chunk.
        if (part.length > 0) this.#parts.push(part.slice());
        return;
      }
      this.#handleCompletePart(this.#parts.length === 0 ? part : concatenate([...this.#parts, part]));
    }
  }

  end(): M {
    if (this.#length >= 0 || this.#bufferedBytes > 0) throw corruptImage("it ends inside a record");
    return this.#onEnd();
  }

  #handleCompletePart(bytes: Uint8Array): void {
    if (this.#parts.length > 0) this.#parts = [];
    this.#bufferedBytes = 0;
    if (this.#length < 0) return this.#readLength(bytes, 0);
    this.#length = -1;
    this.#onRecord(bytes);
  }

  #readLength(bytes: Uint8Array, at: number): void {
    this.#length = (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
    if (this.#length > RECORD_BYTES_MAX) throw corruptImage(`a record claims ${this.#length} bytes`);
  }
}

/**
 * The chunk size with which `readWholeImage` reads an image, in bytes. It is small, because some
 * images allocate a buffer of the requested size even if they have fewer bytes.
 */
const CHUNK_BYTES = 64 << 10;

/** Reads an image to its end, releases it, and returns all its bytes. */
export function readWholeImage(image: Image): Uint8Array {
  const chunks: Uint8Array[] = [];
  for (let chunk = image.next(CHUNK_BYTES); chunk !== null; chunk = image.next(CHUNK_BYTES)) chunks.push(chunk);
  image.release();
  return concatenate(chunks);
}

/** Returns the error for an incomplete or damaged image. */
export function corruptImage(what: string, cause?: unknown): QuorateError {
  return new QuorateError("LOG_CORRUPT", `Restoring an image: ${what}`, { outcome: "not-applied", cause });
}
