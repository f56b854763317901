/**
 * The first release encoded values as a subset of CBOR: no tags, only 64-bit floats, and integers of
 * up to 64 bits that stand for numbers. cbor-x would decode the large ones as bigints.
 */

const utf8Encoder = new TextEncoder();
const utf8Decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const DEPTH_MAX = 64;
const FLOAT_64 = 0xfb;
const SIMPLE_VALUES = new Map<number, unknown>([
  [0xf4, false],
  [0xf5, true],
  [0xf6, null],
  [0xf7, undefined],
]);

/** @throws TypeError or RangeError if the first release cannot have written `bytes`. */
export function decodeOldValue(bytes: Uint8Array): unknown {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let position = 0;
  const take = (length: number): Uint8Array => {
    if (length > bytes.length - position) throw new TypeError("Cannot decode a value: it ends too early.");
    return bytes.subarray(position, (position += length));
  };
  const read = (depth: number): unknown => {
    const first = take(1)[0]!;
    if (SIMPLE_VALUES.has(first)) return SIMPLE_VALUES.get(first);
    if (first === FLOAT_64) return view.getFloat64((position += 8) - 8);
    const info = first & 0x1f;
    if (info > 27 || depth > DEPTH_MAX) throw new TypeError(`Cannot decode a value: byte ${first}.`);
    const argument = info < 24 ? info : take(1 << (info - 24)).reduce((sum, byte) => sum * 0x100 + byte, 0);
    const items = (count: number): unknown[] => {
      const list: unknown[] = [];
      while (list.length < count) list.push(read(depth + 1));
      return list;
    };
    switch (first >>> 5) {
      case 0:
        return argument;
      case 1:
        return -1 - argument;
      case 2:
        return Uint8Array.from(take(argument));
      case 3:
        return utf8Decoder.decode(take(argument));
      case 4:
        return items(argument);
      case 5:
        return Object.fromEntries(items(2 * argument).flatMap((key, at, all) => (at % 2 ? [] : [[key, all[at + 1]]])));
      default:
        throw new TypeError(`Cannot decode a value: byte ${first}.`);
    }
  };
  const value = read(0);
  if (position < bytes.length) throw new TypeError("Cannot decode a value: bytes follow it.");
  return value;
}

/**
 * Returns a copy of a value with the keys of all objects in the order in which the first release
 * stored them. In that release, the order on a replica depended on the slot of its last checkpoint.
 * Today it is part of the state.
 */
export function withSortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedKeys);
  if (typeof value !== "object" || value === null) return value;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return value;
  const entries = Object.entries(value).map(([key, content]) => ({ key, content, bytes: utf8Encoder.encode(key) }));
  entries.sort(({ bytes: one }, { bytes: other }) => {
    const at = one.findIndex((byte, index) => byte !== other[index]);
    return one.length - other.length || (at < 0 ? 0 : one[at]! - other[at]!);
  });
  return Object.fromEntries(entries.map(({ key, content }) => [key, withSortedKeys(content)]));
}
