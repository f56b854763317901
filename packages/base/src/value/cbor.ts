import { addExtension, Encoder, Tag } from "cbor-x";
import type { Check } from "../check.ts";
import { bundledCbor } from "./bundled-cbor.ts";
import { type Codec, SizeExceeded } from "../codec.ts";
import { doubleLostMarks, type TextPlace } from "./byte-order-mark.ts";
import { MISUSED_TAG, PERSISTENT_MAP_TAG, SPECIAL_VALUE_TAG } from "./cbor-types.ts";
import { MISPLACED_MAP } from "./flaws.ts";
import { decodeMisusedTag, wrapMisusedTags } from "./misused-tags.ts";
import { isObject, partsOf, withParts } from "./parts.ts";
import { type PreparedMap, type PrepareMap, prepareValue } from "./prepare.ts";
import { scanValue } from "./scan.ts";
import { SpecialValue, decodeSpecialValue } from "./special-value.ts";

addExtension({
  Class: SpecialValue,
  tag: SPECIAL_VALUE_TAG,
  encode: ({ content }: SpecialValue, encode: (value: unknown) => Uint8Array) => encode(content),
  decode: (content: unknown) => decodeSpecialValue(content) as unknown as SpecialValue,
});
// The types of cbor-x demand a class and an encoder, which it does not need.
addExtension({ tag: MISUSED_TAG, decode: decodeMisusedTag } as never);

/**
 * With these options, equal values always give equal bytes. Replicas need this, because they
 * compare digests of the bytes. Records, shared structures, and packed or bundled strings must stay
 * off. With them, the bytes would also depend on the values that were encoded before.
 */
const CBOR_X_OPTIONS = {
  useRecords: false,
  mapsAsObjects: true,
  useTag259ForMaps: true,
  variableMapSize: true,
  structuredClone: false,
  bundleStrings: false,
  pack: false,
  copyBuffers: true,
  tagUint8Array: false,
  useToJSON: false,
};
const encoder = new Encoder(CBOR_X_OPTIONS);
const losesMarks = encoder.decode(encoder.encode("\uFEFF".repeat(100))).length < 100;

/**
 * Short inputs are decoded from a copy in this buffer. cbor-x and the scan each need a `DataView` of
 * their input, and creating one takes longer than the copy.
 */
const shortInput = new Uint8Array(4096);
const shortInputView = new DataView(shortInput.buffer);
/** The types of cbor-x lack the second parameters. */
const cborX = encoder as {
  encode(value: unknown, mode?: number): Uint8Array;
  decode(bytes: Uint8Array, end?: number): unknown;
};
/**
 * Lets the next value overwrite this one in the buffer of cbor-x, which otherwise allocates as many bytes as it ever
 * writes. Its `encode.js` exports this option, but its entry for Node does not.
 */
const RESET_BUFFER_MODE = 1024;

/** The most common results have one byte each, from this one on (RFC 8949, section 3.3). */
const FIRST_SIMPLE_BYTE = 0xf4;
const SIMPLE_VALUES: readonly unknown[] = [false, true, null, undefined];
const SIMPLE_ENCODINGS = SIMPLE_VALUES.map((_value, index) => Uint8Array.of(FIRST_SIMPLE_BYTE + index));

/**
 * Encodes a value as CBOR (RFC 8949). Equal values give equal bytes. Objects, maps and sets count
 * as equal only if their entries are in the same order.
 *
 * Supported are null, undefined, booleans, numbers, bigints of up to 8,192 bits, texts, arrays,
 * plain objects, `Map`, `Set`, `Date` and typed arrays, at most 64 levels deep. Each is decoded to
 * an equal value; a `Buffer` becomes a `Uint8Array`. Several references to one object become
 * separate, equal objects.
 *
 * @param bytesMax - maximum length of the encoded value. If the value needs more, throws
 * `SizeExceeded`, if possible before encoding it. By default, there is no limit.
 * @throws TypeError with the path to the part that is not supported: a function, a symbol, a
 * getter, an instance of another class, a cycle, an array with holes, half a surrogate pair, or the
 * key `__proto__`.
 */
export function encodeCbor(value: unknown, bytesMax: number = Infinity): Uint8Array {
  return new Uint8Array(encodeAsView(value, bytesMax, null));
}

/**
 * Like `encodeCbor`. With `prepareMap`, it also takes a `PersistentMap`. Copy the result at once: the next value that is
 * encoded overwrites it.
 */
export function encodeAsView(value: unknown, bytesMax: number, prepareMap: PrepareMap | null): Uint8Array {
  const simple =
    value === null || value === undefined || typeof value === "boolean" ? SIMPLE_VALUES.indexOf(value) : -1;
  const encoded =
    simple < 0 ? cborX.encode(prepareValue(value, bytesMax, prepareMap), RESET_BUFFER_MODE) : SIMPLE_ENCODINGS[simple]!;
  if (encoded.length > bytesMax) throw new SizeExceeded(bytesMax);
  return encoded;
}

export function tagAsMap(pages: Uint8Array): PreparedMap {
  return new Tag(pages, PERSISTENT_MAP_TAG);
}

/**
 * Encodes a value that `prepareValue` returned. Use the result at once: it is a view of a large buffer of cbor-x, and
 * keeps that in memory.
 */
export function encodePreparedAsView(prepared: unknown): Uint8Array {
  return encoder.encode(prepared);
}

/**
 * Decodes bytes that `encodeCbor` made. The value shares no memory with `bytes`. Its type is not
 * checked: pass it through a `Check`, or use `cbor`.
 *
 * @throws TypeError if the bytes are not valid CBOR, or contain a type or tag that `encodeCbor`
 * does not use.
 */
export function decodeCbor(bytes: Uint8Array): unknown {
  return decodeValue(bytes, null);
}

/** Returns the map that the argument of `tagAsMap` stands for. */
export type ReviveMap = (pages: Uint8Array) => object;

/** Like `decodeCbor`. With `reviveMap`, it also takes a `PersistentMap`. */
export function decodeValue(bytes: Uint8Array, reviveMap: ReviveMap | null): unknown {
  const { length } = bytes;
  const isShort = length <= shortInput.length;
  if (isShort) shortInput.set(bytes);
  // Make a new view, because cbor-x adds a property to the object that it reads from.
  const plain = isShort ? shortInput : new Uint8Array(bytes.buffer, bytes.byteOffset, length);
  const { markedTexts, mapCount, misusedTags } = scanValue(
    plain,
    isShort ? shortInputView : new DataView(plain.buffer, plain.byteOffset, length),
    length,
  );
  let value: unknown;
  try {
    const isPlain = misusedTags.length === 0 && !(losesMarks && markedTexts.length > 0);
    value = isPlain ? cborX.decode(plain, length) : cborX.decode(adapt(plain.subarray(0, length), markedTexts));
  } catch (cause) {
    throw new TypeError(`Cannot decode a value: ${cause instanceof Error ? cause.message : String(cause)}.`, { cause });
  }
  if (mapCount === 0) return value;
  if (reviveMap === null) throw new TypeError(`Cannot decode a value: it has ${MISPLACED_MAP}.`);
  let revivedCount = 0;
  const revived = reviveMaps(value, (pages) => {
    revivedCount++;
    return reviveMap(pages);
  });
  // A repeated key or another tag can hide a map from `reviveMap`, which must refuse whatever older replicas refuse.
  if (revivedCount < mapCount) throw new TypeError("Cannot decode a value: decoding would drop a PersistentMap in it.");
  return revived;
}

/** Rewrites the rare bytes that cbor-x would not decode as all other replicas do. */
function adapt(bytes: Uint8Array, markedTexts: readonly TextPlace[]): Uint8Array {
  const marked = losesMarks ? doubleLostMarks(bytes, markedTexts) : bytes;
  // The marks have moved the tags.
  const { misusedTags } = scanValue(
    marked,
    new DataView(marked.buffer, marked.byteOffset, marked.length),
    marked.length,
  );
  return wrapMisusedTags(marked, misusedTags);
}

/** An extension of cbor-x cannot do this, because all copies of this package in a process would share it. */
function reviveMaps(value: unknown, reviveMap: ReviveMap): unknown {
  if (!isObject(value)) return value;
  if (value instanceof Tag && value.tag === PERSISTENT_MAP_TAG) return reviveMap(value.value as Uint8Array);
  const parts = partsOf(value);
  if (!parts.some(isObject)) return value;
  return withParts(
    value,
    parts.map((part) => reviveMaps(part, reviveMap)),
  );
}

/**
 * Returns a codec for the values that `encodeCbor` supports. Its `decode` passes each value through
 * `check`.
 */
export function cbor<T>(check: Check<T>): Codec<T> {
  return {
    encode: encodeCbor,
    decode: (bytes) => check(decodeCbor(bytes)),
  };
}

bundledCbor.decode = decodeCbor;
