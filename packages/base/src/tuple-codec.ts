import type { Check } from "./check.ts";
import { type Codec, SizeExceeded } from "./codec.ts";
import { freeBytes, LARGE_BYTES_MIN } from "./free-bytes.ts";
import { plainBytes } from "./plain-bytes.ts";
import { copyOf } from "./small-copies.ts";
import { decodeUtf8 } from "./utf8.ts";
import { type Gap, TupleParts } from "./tuple-parts.ts";

/**
 * A CBOR codec for fixed tuples, which writes each value in its shortest form. It encodes frames
 * (the messages on the network), and the commands and results of the key-value store and the locks.
 * It exists for speed: ARCHITECTURE.md has the measurements. Use `encodeCbor` for values of any
 * other shape.
 *
 * One call reads or writes all items of an array. A lightly used node runs this code before V8 has inlined anything,
 * and calls for each item would be a tenth of all that a write makes.
 */

/** Maximum nesting depth of arrays. */
const DEPTH_MAX = 64;
const TOO_SHORT = "it ends too early";
const HEAD_BYTES_MAX = 9;
/** Up to this many characters, a loop is faster than `TextEncoder`. */
const LOOP_TEXT_MAX = 64;
/** Major types: the upper three bits of the first byte of an item (RFC 8949, section 3.1). */
const INTEGER = 0;
const NEGATIVE = 1;
const BYTES = 2;
const TEXT = 3;
const ARRAY = 4;
const SIMPLE = 7;
/** The first byte of each of these values. */
const FALSE = 0xf4;
const TRUE = 0xf5;
const NULL = 0xf6;
const FLOAT_64 = 0xfb;
/**
 * The bits with which every NaN is encoded. Processors create NaNs with different bits, but all
 * replicas must write equal bytes.
 */
const NAN_BITS = 0x7ff8000000000000n;
/** For one UTF-16 code unit. */
const UTF8_BYTES_MAX = 3;
/**
 * The smallest arguments that take 1, 2, 4 and 8 bytes after the first byte of a CBOR item. The
 * argument of an item is its value or its length. An argument below 24 is part of the first byte.
 */
const LEAST_ARGUMENTS = [24, 0x100, 0x10000, 0x100000000] as const;
/** Arrays of nulls to copy, by length. V8 would make a new array for integers, and convert it at its first other item. */
const BLANKS = Array.from({ length: 16 }, (_, length): unknown[] => new Array<unknown>(length).fill(null));
const utf8Encoder = new TextEncoder();
const floatBytes = new Uint8Array(8);
const floatView = new DataView(floatBytes.buffer);
let scratch: Uint8Array<ArrayBuffer> = new Uint8Array(4096);
let view: DataView = new DataView(scratch.buffer);
let writtenBytes = 0;
let readBytes = 0;
/** The large byte strings that were left out of `scratch`; null except in `encodeTupleInParts`. */
let gaps: Gap[] | null = null;

/**
 * Encodes a tuple of numbers, texts, byte strings, booleans, nulls and arrays. Throws `TypeError`
 * for any other value, and `SizeExceeded` if it needs more than `bytesMax` bytes.
 */
export function encodeTuple(value: unknown, bytesMax: number = Infinity): Uint8Array {
  writtenBytes = 0;
  writeItems([value], 1, 0, bytesMax);
  if (writtenBytes > bytesMax) throw new SizeExceeded(bytesMax);
  const bytes = copyOf(scratch, 0, writtenBytes);
  if (scratch.length > 1 << 20) resizeScratch(4096, 0);
  return bytes;
}

/** Like `encodeTuple`, but does not copy large byte strings. If there are any, the result refers to them. */
export function encodeTupleInParts(value: unknown): Uint8Array | TupleParts {
  gaps = [];
  try {
    const rest = encodeTuple(value);
    return gaps.length === 0 ? rest : new TupleParts(rest, gaps);
  } finally {
    gaps = null;
  }
}

/**
 * Decodes a tuple. Each byte string in it is a copy with a buffer of its own. Throws `TypeError` for bytes that
 * `encodeTuple` cannot have made.
 */
export function decodeTuple(bytes: Uint8Array): unknown {
  return readTuple(bytes, false);
}

/** Like `decodeTuple`, but small byte strings share their buffers (see `copyOf`). Never pass them to a user. */
export function decodePooledTuple(bytes: Uint8Array): unknown {
  return readTuple(bytes, true);
}

function readTuple(bytes: Uint8Array, isPooled: boolean): unknown {
  readBytes = 0;
  const value = readItems(plainBytes(bytes), 1, 0, isPooled)[0];
  if (readBytes !== bytes.length) throw malformed(`${bytes.length - readBytes} bytes follow the value`);
  return value;
}

/** Returns a codec for tuples. Its `decode` passes the tuple through `check`. */
export function tupleCodec<T>(check: Check<T>): Codec<T> {
  return { encode: encodeTuple, decode: (bytes) => check(decodeTuple(bytes)) };
}

function writeItems(items: readonly unknown[], count: number, depth: number, bytesMax: number): void {
  for (let index = 0; index < count; index++) {
    const value = items[index];
    if (writtenBytes > bytesMax || writtenBytes + HEAD_BYTES_MAX > scratch.length) reserve(0, bytesMax);
    if (typeof value === "number") {
      if (!Number.isSafeInteger(value) || Object.is(value, -0)) writeFloat(value);
      else if (value < 0) writeHead(NEGATIVE, -1 - value);
      else if (value < 24) scratch[writtenBytes++] = value;
      else writeHead(INTEGER, value);
    } else if (typeof value === "string") writeText(value, bytesMax);
    else if (Array.isArray(value)) {
      if (depth >= DEPTH_MAX) throw new TypeError(`Cannot encode a tuple: it has more than ${DEPTH_MAX} levels.`);
      const { length } = value;
      writeHead(ARRAY, length);
      writeItems(value, length, depth + 1, bytesMax);
    } else if (gaps !== null && value instanceof Uint8Array && value.length >= LARGE_BYTES_MIN.value) {
      writeHead(BYTES, value.length);
      gaps.push({ position: writtenBytes, bytes: value });
    } else if (value instanceof Uint8Array) {
      reserve(value.length, bytesMax);
      writeHead(BYTES, value.length);
      scratch.set(value, writtenBytes);
      writtenBytes += value.length;
    } else {
      if (value !== null && typeof value !== "boolean")
        throw new TypeError(`Cannot encode a ${typeof value} in a tuple.`);
      scratch[writtenBytes++] = value === null ? NULL : value ? TRUE : FALSE;
    }
  }
}

function writeFloat(value: number): void {
  scratch[writtenBytes++] = FLOAT_64;
  if (Number.isNaN(value)) view.setBigUint64(writtenBytes, NAN_BITS);
  else view.setFloat64(writtenBytes, value);
  writtenBytes += 8;
}

function writeText(text: string, bytesMax: number): void {
  const { length } = text;
  reserve(length, bytesMax);
  if (length <= LOOP_TEXT_MAX) {
    const start = writtenBytes;
    writeHead(TEXT, length);
    const bytes = scratch;
    const from = writtenBytes;
    let index = 0;
    for (let unit = 0; index < length && (unit = text.charCodeAt(index)) < 0x80; index++) bytes[from + index] = unit;
    writtenBytes += length;
    if (index === length) return;
    writtenBytes = start;
  }
  writeUtf8(text, bytesMax);
}

/** The length of the head depends on that of the UTF-8. So this writes behind the longest head, and then moves the bytes. */
function writeUtf8(text: string, bytesMax: number): void {
  const start = writtenBytes + HEAD_BYTES_MAX;
  const { read, written: fitted } = utf8Encoder.encodeInto(text, scratch.subarray(start));
  let written = fitted;
  if (read < text.length) {
    resizeScratch(
      Math.max(start + written + UTF8_BYTES_MAX * (text.length - read), scratch.length * 2),
      start + written,
    );
    written += utf8Encoder.encodeInto(text.slice(read), scratch.subarray(start + written)).written;
  }
  if (written !== text.length && !text.isWellFormed())
    throw new TypeError("Cannot encode a string with half a surrogate pair: it has no UTF-8.");
  if (writtenBytes + written > bytesMax) throw new SizeExceeded(bytesMax);
  writeHead(TEXT, written);
  scratch.copyWithin(writtenBytes, start, start + written);
  writtenBytes += written;
}

function writeHead(major: number, argument: number): void {
  if (argument < 24) scratch[writtenBytes++] = (major << 5) | argument;
  else if (argument < 0x100) {
    scratch[writtenBytes++] = (major << 5) | 24;
    scratch[writtenBytes++] = argument;
  } else if (argument < 0x10000) {
    scratch[writtenBytes++] = (major << 5) | 25;
    scratch[writtenBytes++] = argument >>> 8;
    scratch[writtenBytes++] = argument;
  } else {
    const size = argument > 0xffffffff ? 8 : 4;
    scratch[writtenBytes++] = (major << 5) | (size === 8 ? 27 : 26);
    if (size === 8) view.setUint32(writtenBytes, argument / 0x100000000);
    view.setUint32(writtenBytes + size - 4, argument % 0x100000000);
    writtenBytes += size;
  }
}

/**
 * Makes room in the buffer for the head of an item and `count` more bytes. Throws `SizeExceeded` if
 * the encoded value would become longer than `bytesMax`.
 */
function reserve(count: number, bytesMax: number): void {
  if (writtenBytes + count > bytesMax) throw new SizeExceeded(bytesMax);
  const needed = writtenBytes + count + HEAD_BYTES_MAX;
  if (needed > scratch.length) resizeScratch(Math.max(needed, scratch.length * 2), writtenBytes);
}

function resizeScratch(length: number, keptBytes: number): void {
  const grown = new Uint8Array(length);
  grown.set(scratch.subarray(0, keptBytes));
  freeBytes(scratch);
  scratch = grown;
  view = new DataView(grown.buffer);
}

/** Reads `count` items, from `readBytes` on. */
function readItems(bytes: Uint8Array, count: number, depth: number, isPooled: boolean): unknown[] {
  // Long arrays grow: hostile input may claim a huge length, which must not cost memory.
  const items = (BLANKS[count] ?? [null]).slice();
  const { length } = bytes;
  for (let index = 0; index < count; index++) {
    if (readBytes >= length) throw malformed(TOO_SHORT);
    const first = bytes[readBytes++]!;
    const major = first >>> 5;
    if (major === SIMPLE) {
      items[index] = readSimple(bytes, first);
      continue;
    }
    let argument = first & 0x1f;
    if (argument >= 24) {
      if (argument > 27) throw malformed("an indefinite length");
      const least = LEAST_ARGUMENTS[argument - 24]!;
      const end = readBytes + (1 << (argument - 24));
      if (end > length) throw malformed(TOO_SHORT);
      argument = 0;
      for (let at = readBytes; at < end; at++) argument = argument * 0x100 + bytes[at]!;
      readBytes = end;
      if (argument < least || argument > Number.MAX_SAFE_INTEGER)
        throw malformed("an integer that is not in its shortest form");
    }
    if (major === INTEGER) items[index] = argument;
    else if (major === NEGATIVE && argument < Number.MAX_SAFE_INTEGER) items[index] = -1 - argument;
    else if (major === BYTES || major === TEXT) {
      if (argument > length - readBytes) throw malformed(TOO_SHORT);
      const from = readBytes;
      readBytes += argument;
      if (major === TEXT) items[index] = decodeUtf8(bytes, from, readBytes);
      else items[index] = isPooled ? copyOf(bytes, from, readBytes) : bytes.slice(from, readBytes);
    } else {
      if (major !== ARRAY || depth >= DEPTH_MAX) throw malformed(`byte ${first}, or more than ${DEPTH_MAX} levels`);
      if (argument > length - readBytes) throw malformed(TOO_SHORT);
      items[index] = readItems(bytes, argument, depth + 1, isPooled);
    }
  }
  return items;
}

function readSimple(bytes: Uint8Array, first: number): null | boolean | number {
  if (first === NULL) return null;
  if (first === TRUE || first === FALSE) return first === TRUE;
  if (first !== FLOAT_64) throw malformed(`byte ${first}`);
  if (readBytes + 8 > bytes.length) throw malformed(TOO_SHORT);
  for (let index = 0; index < 8; index++) floatBytes[index] = bytes[readBytes++]!;
  const value = floatView.getFloat64(0);
  if (Number.isNaN(value) && floatView.getBigUint64(0) !== NAN_BITS) throw malformed("an unusual NaN");
  if (Number.isSafeInteger(value) && !Object.is(value, -0)) throw malformed("an integer written as a float");
  return value;
}

function malformed(what: string): TypeError {
  return new TypeError(`Cannot decode a tuple: ${what}.`);
}
