/**
 * etcd's keys are bytes, and those of the store are texts. Valid UTF-8 stays as it is. From the first invalid byte on,
 * a key becomes: the last character that sorts below this tail, `MARK`, and the tail as Latin-1. That keeps the order.
 */
import { type KeyRange, KV_LIMITS } from "@quorate/kv";
import { ownError } from "./errors.ts";

/** Sorts after all other characters. It counts as invalid itself, so that no two keys get the same text. */
const MARK = "\uffff";
/** The bound of a range may be longer than any key. The store checks the keys that it gets. */
const BOUND_BYTES_MAX = 4 * KV_LIMITS.keyBytesMax;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export function keyToText(key: Uint8Array): string {
  if (key.length > BOUND_BYTES_MAX)
    throw ownError("invalidArgument", `a key has ${key.length} bytes, the limit is ${KV_LIMITS.keyBytesMax}`);
  const text = decoder.decode(key);
  if (!/[\ufffd\uffff]/.test(text)) return text;
  let [offset, length] = [0, 0];
  for (const character of text) {
    const isReplacement = character === "\ufffd" && toLatin1(key.subarray(offset, offset + 3)) !== "\xef\xbf\xbd";
    if (character === MARK || isReplacement) break;
    offset += character < "\x80" ? 1 : character < "\u0800" ? 2 : 2 + character.length;
    length += character.length;
  }
  if (offset === key.length) return text;
  const tail = toLatin1(key.subarray(offset));
  return text.slice(0, length) + findCharacterBelow(tail) + MARK + tail;
}

export function textToKey(text: string): Uint8Array {
  const key = new Uint8Array(text.length);
  let index = 0;
  // For short keys, this loop is several times faster than `TextEncoder`.
  for (; index < text.length && text.charCodeAt(index) < 0x80; index++) key[index] = text.charCodeAt(index);
  if (index === text.length) return key;
  const mark = text.indexOf(MARK);
  if (mark < 1) return encoder.encode(text);
  const tail = Array.from(text.slice(mark + 1), (character) => character.charCodeAt(0));
  const restored = Uint8Array.from([...encoder.encode(text.slice(0, mark - 1)), ...tail]);
  // A client of Quorate may have put the mark into a key.
  return keyToText(restored) === text ? restored : encoder.encode(text);
}

/** An empty `end` selects one key, and the single byte 0 all keys from there on. */
export function toKeyRange(key: Uint8Array, end: Uint8Array): KeyRange {
  const from = keyToText(key);
  if (end.length === 0) return { kind: "key", from, end: "" };
  if (end.length === 1 && end[0] === 0) return { kind: "span", from, end: "" };
  // The end of a prefix becomes one that begins with the prefix, so that a right to the prefix covers the range.
  const prefix = key.subarray(0, end.length);
  const isPrefixEnd = end.every((byte, index) => byte - Number(index === end.length - 1) === prefix[index]);
  const prefixText = isPrefixEnd ? keyToText(prefix) : MARK;
  return { kind: "span", from, end: prefixText.includes(MARK) ? keyToText(end) : prefixText + MARK };
}

/** Characters above U+FFFF are left out, because the store does not order them by their bytes. */
function findCharacterBelow(tail: string): string {
  const SURROGATES = 0x800;
  const codeAt = (index: number): number => (index < 0xd800 ? index : index + SURROGATES);
  const start = (tail.charCodeAt(0) << 16) | (tail.charCodeAt(1) << 8) | tail.charCodeAt(2);
  let [low, high] = [0x7f, 0xfffe - SURROGATES];
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (toThreeBytes(codeAt(middle)) < start) low = middle;
    else high = middle - 1;
  }
  return String.fromCharCode(codeAt(low));
}

/** Returns the UTF-8 of a character from U+0080 on, padded with 0. */
function toThreeBytes(code: number): number {
  if (code < 0x800) return 0xc0_80_00 | ((code >> 6) << 16) | ((code & 0x3f) << 8);
  return 0xe0_80_80 | ((code >> 12) << 16) | (((code >> 6) & 0x3f) << 8) | (code & 0x3f);
}

function toLatin1(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes);
}
