/**
 * The body of a large command: records, each a 32-bit big-endian length and that many bytes of CBOR. It is cut into
 * chunks at any byte. This is a stored format.
 */
import { decodeCbor, encodeCbor, QuorateError, reasonOf } from "@quorate/base";
import { Refusal } from "../driver.ts";

const CHUNK_BYTES = 512 << 10;
const LENGTH_BYTES = 4;

export class RecordWriter {
  byteLength = 0;
  readonly #full: Uint8Array[] = [];
  /** What follows the full chunks. */
  #rest: Uint8Array[] = [];

  get chunks(): Uint8Array[] {
    return [...this.#full, Buffer.concat(this.#rest)];
  }

  add(value: unknown): void {
    const bytes = encode(value);
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeUInt32BE(bytes.length);
    this.#rest.push(length, bytes);
    this.byteLength += LENGTH_BYTES + bytes.length;
    if (this.byteLength <= (this.#full.length + 1) * CHUNK_BYTES) return;
    let rest = Buffer.concat(this.#rest);
    for (; rest.length > CHUNK_BYTES; rest = rest.subarray(CHUNK_BYTES)) this.#full.push(rest.subarray(0, CHUNK_BYTES));
    this.#rest = [rest];
  }
}

/** Holds only the chunks of the present record. */
export function* readRecords(chunks: Iterable<Uint8Array>): Generator<unknown> {
  let unread: Uint8Array[] = [];
  let missingBytes = LENGTH_BYTES;
  for (const chunk of chunks) {
    unread.push(chunk);
    missingBytes -= chunk.length;
    if (missingBytes > 0) continue;
    let bytes = Buffer.concat(unread);
    for (let end = endOfRecord(bytes); end <= bytes.length; end = endOfRecord(bytes)) {
      yield decode(bytes.subarray(LENGTH_BYTES, end));
      bytes = bytes.subarray(end);
    }
    unread = [bytes];
    missingBytes = endOfRecord(bytes) - bytes.length;
  }
  if (unread.some(({ length }) => length > 0)) throw new Refusal("the parts of the command end within a record");
}

function endOfRecord(bytes: Buffer): number {
  return LENGTH_BYTES + (bytes.length < LENGTH_BYTES ? 0 : bytes.readUInt32BE());
}

function encode(value: unknown): Uint8Array {
  try {
    return encodeCbor(value);
  } catch (error) {
    const message = `The statement cannot be stored in a log: ${reasonOf(error)}`;
    throw new QuorateError("BAD_COMMAND", message, { outcome: "not-applied", cause: error });
  }
}

function decode(bytes: Uint8Array): unknown {
  try {
    return decodeCbor(bytes);
  } catch (error) {
    throw error instanceof TypeError ? new Refusal("the parts of the command have an invalid record") : error;
  }
}
