import { xxh32 } from "@quorate/base";

/** The number, the size and the sum of the hashes of some rows. Equal rows have equal totals, in any order. */
export interface RowTotals {
  count: number;
  bytes: number;
  sum: number;
}

/** A longer key would overflow the stack as the arguments of one call. */
const UNITS_PER_CALL = 4_096;

let keyBuffer = new Uint8Array(1_024);

/**
 * Encodes each UTF-16 code unit in one to three bytes (CESU-8), so that the bytes sort like the texts.
 * Returns a view, which is valid until the next call.
 */
export function encodeRowKey(key: string): Uint8Array {
  if (keyBuffer.length < 3 * key.length) keyBuffer = new Uint8Array(3 * key.length);
  const bytes = keyBuffer;
  let length = 0;
  for (let index = 0; index < key.length; index++) {
    const unit = key.charCodeAt(index);
    if (unit < 0x80) {
      bytes[length++] = unit;
      continue;
    }
    if (unit < 0x800) bytes[length++] = 0xc0 | (unit >> 6);
    else {
      bytes[length++] = 0xe0 | (unit >> 12);
      bytes[length++] = 0x80 | ((unit >> 6) & 0x3f);
    }
    bytes[length++] = 0x80 | (unit & 0x3f);
  }
  return bytes.subarray(0, length);
}

export function decodeRowKey(bytes: Uint8Array): string {
  let key = "";
  for (let at = 0; at < bytes.length;) {
    const units: number[] = [];
    while (at < bytes.length && units.length < UNITS_PER_CALL) {
      const first = bytes[at++]!;
      if (first < 0x80) units.push(first);
      else if (first < 0xe0) units.push(((first & 0x1f) << 6) | (bytes[at++]! & 0x3f));
      else units.push(((first & 0x0f) << 12) | ((bytes[at++]! & 0x3f) << 6) | (bytes[at++]! & 0x3f));
    }
    key += String.fromCharCode(...units);
  }
  return key;
}

/** Adds a row to `totals`, or takes it out. */
export function countRow(totals: RowTotals, key: Uint8Array, value: Uint8Array, sign: 1 | -1 = 1): void {
  // The hash is not linear, so the sum also changes if two keys swap their values.
  const mixed = Math.imul(xxh32(key) ^ Math.imul(xxh32(value), 0x9e3779b1), 0x85ebca77);
  totals.count += sign;
  totals.bytes += sign * (key.length + value.length);
  totals.sum = (totals.sum + sign * (mixed ^ (mixed >>> 15))) >>> 0;
}

export function noRows(): RowTotals {
  return { count: 0, bytes: 0, sum: 0 };
}
