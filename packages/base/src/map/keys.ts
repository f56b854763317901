/**
 * Packs the key of a `PersistentMap` into bytes, held in a string, so that `<` gives the order of keys, and a prefix stays a prefix.
 * Numbers come first, then strings by their UTF-16 code units, then arrays, item by item. Snapshots and the results of
 * commands depend on this order, so it must never change.
 *
 * A packed key begins with its type. A number continues with eight bytes. A string continues in CESU-8, which encodes each
 * code unit as UTF-8 would, and so keeps their order. In an array, each string has an end mark.
 */
import { flawOfPrimitive } from "../value/flaws.ts";
import { showData } from "../value/show-data.ts";
import { packDouble } from "./byte-strings.ts";

/** A key of a `PersistentMap`: a string, a finite number, or an array of those. */
export type MapKey = string | number | readonly (string | number)[];

const NUMBER = "\x01";
const TEXT = "\x02";
const LIST = "\x03";
const TEXT_END = "\x00\x01";
const ESCAPED_ZERO = "\x00\x02";
const NUMBER_BYTES = 8;
const NOT_ASCII = /[^\0-\x7f]/u;
const PACKED_LENGTH_MAX = 65_536;

const numberView = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(NUMBER_BYTES));

/** @throws TypeError if it is not a `MapKey`, or too long. */
export function packKey(key: unknown): string {
  const packed = Array.isArray(key) ? packList(key) : packScalar(key);
  if (packed.length <= PACKED_LENGTH_MAX) return packed;
  throw new TypeError(`A key of a PersistentMap must have fewer than ${PACKED_LENGTH_MAX} bytes. Use a shorter id.`);
}

/** Returns a new array each time. */
export function unpackKey(packed: string): MapKey {
  if (packed[0] === TEXT) return unpackText(packed.slice(1));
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
      if (end < 0) throw new TypeError("Cannot decode a PersistentMap: a key has no end.");
      items.push(unpackText(packed.slice(at, end).replaceAll(ESCAPED_ZERO, "\x00")));
      at = end + TEXT_END.length;
    }
  }
  return items;
}

function packList(items: readonly unknown[]): string {
  let packed = LIST;
  for (const item of items) {
    const scalar = packScalar(item);
    if (typeof item !== "string") packed += scalar;
    else packed += (item.includes("\x00") ? scalar.replaceAll("\x00", ESCAPED_ZERO) : scalar) + TEXT_END;
  }
  return packed;
}

function packScalar(value: unknown): string {
  const flaw = flawOfPrimitive(value);
  if (typeof value === "string" && flaw === null) return TEXT + packText(value);
  if (Number.isFinite(value)) return NUMBER + packNumber(value as number);
  throw new TypeError(
    `A key of a PersistentMap cannot have ${flaw ?? showData(value)}. Use a string, a finite number, or an array of those.`,
  );
}

function packText(text: string): string {
  if (!NOT_ASCII.test(text)) return text;
  let packed = "";
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit < 0x80) packed += text[at];
    else if (unit < 0x800) packed += String.fromCharCode(0xc0 | (unit >> 6), 0x80 | (unit & 0x3f));
    else packed += String.fromCharCode(0xe0 | (unit >> 12), 0x80 | ((unit >> 6) & 0x3f), 0x80 | (unit & 0x3f));
  }
  return packed;
}

function unpackText(packed: string): string {
  if (!NOT_ASCII.test(packed)) return packed;
  return packed.replace(/[\xc0-\xef][\x80-\xbf]+/gu, (bytes) => {
    let unit = bytes.charCodeAt(0) & 0x1f;
    for (let at = 1; at < bytes.length; at++) unit = (unit << 6) | (bytes.charCodeAt(at) & 0x3f);
    return String.fromCharCode(unit);
  });
}

/** The bits of a double sort by its magnitude. So a positive one gets its sign bit set, and a negative one is inverted. */
function packNumber(value: number): string {
  return packDouble(-Math.abs(value), value < 0 ? 0xff : 0);
}

function unpackNumber(packed: string, start: number): number {
  const isNegative = packed.charCodeAt(start) < 0x80;
  for (let at = 0; at < NUMBER_BYTES; at++)
    numberView.setUint8(at, packed.charCodeAt(start + at) ^ (isNegative ? 0xff : 0));
  return isNegative ? numberView.getFloat64(0) : -numberView.getFloat64(0);
}
