/**
 * Packs the key of a `PersistentMap` into a string, so that `<` gives the order of keys, and a prefix stays a prefix.
 * Numbers come first, then strings by their UTF-16 code units, then arrays, item by item. Snapshots and the results of
 * commands depend on this order, so it must never change.
 *
 * A packed key begins with its type. A number continues with eight bytes. In an array, each string has an end mark.
 */
import { flawOfPrimitive } from "../value/flaws.ts";
import { showData } from "../value/show-data.ts";

/** A key of a `PersistentMap`: a string, a finite number, or an array of those. */
export type MapKey = string | number | readonly (string | number)[];

const NUMBER = "\x01";
const TEXT = "\x02";
const LIST = "\x03";
const TEXT_END = "\x00\x01";
const ESCAPED_ZERO = "\x00\x02";
const NUMBER_BYTES = 8;
const PACKED_LENGTH_MAX = 65_536;

const numberView = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(NUMBER_BYTES));

/** @throws TypeError if it is not a `MapKey`, or too long. */
export function packKey(key: unknown): string {
  const packed = Array.isArray(key) ? packList(key) : packScalar(key);
  if (packed.length <= PACKED_LENGTH_MAX) return packed;
  throw new TypeError(
    `A key of a PersistentMap must have fewer than ${PACKED_LENGTH_MAX} characters. Use a shorter id.`,
  );
}

/** Returns a new array each time. */
export function unpackKey(packed: string): MapKey {
  if (packed[0] === TEXT) return packed.slice(1);
  if (packed[0] === NUMBER) return unpackNumber(packed, 1);
  const items: (string | number)[] = [];
  let at = LIST.length;
  while (at < packed.length) {
    const type = packed[at++];
    if (type === NUMBER) {
      items.push(unpackNumber(packed, at));
      at += NUMBER_BYTES;
    } else {
      const end = packed.indexOf(TEXT_END, at);
      items.push(packed.slice(at, end).replaceAll(ESCAPED_ZERO, "\x00"));
      at = end + TEXT_END.length;
    }
  }
  return items;
}

function packList(items: readonly unknown[]): string {
  let packed = LIST;
  for (const item of items) {
    const scalar = packScalar(item);
    packed += typeof item === "string" ? scalar.replaceAll("\x00", ESCAPED_ZERO) + TEXT_END : scalar;
  }
  return packed;
}

function packScalar(value: unknown): string {
  const flaw = flawOfPrimitive(value);
  if (typeof value === "string" && flaw === null) return TEXT + value;
  if (Number.isFinite(value)) return NUMBER + packNumber(value as number);
  throw new TypeError(
    `A key of a PersistentMap cannot have ${flaw ?? showData(value)}. Use a string, a finite number, or an array of those.`,
  );
}

/** The bits of a double sort by its magnitude. So a positive one gets its sign bit set, and a negative one is inverted. */
function packNumber(value: number): string {
  const isNegative = value < 0;
  numberView.setFloat64(0, -Math.abs(value));
  let packed = "";
  for (let at = 0; at < NUMBER_BYTES; at++)
    packed += String.fromCharCode(numberView.getUint8(at) ^ (isNegative ? 0xff : 0));
  return packed;
}

function unpackNumber(packed: string, start: number): number {
  const isNegative = packed.charCodeAt(start) < 0x80;
  for (let at = 0; at < NUMBER_BYTES; at++)
    numberView.setUint8(at, packed.charCodeAt(start + at) ^ (isNegative ? 0xff : 0));
  return isNegative ? numberView.getFloat64(0) : -numberView.getFloat64(0);
}
