/** The number of positions. A position is an integer from 0 to `POSITIONS` − 1. */
export const POSITIONS = 65_536;

/** The polynomial x¹⁶ + x¹² + x⁵ + 1, without its highest term. */
const POLYNOMIAL = 0x1021;
const table: Uint16Array = Uint16Array.from({ length: 256 }, (_, byte) => {
  let remainder = byte << 8;
  for (let bit = 0; bit < 8; bit++) remainder = (remainder << 1) ^ (remainder & 0x8000 ? POLYNOMIAL : 0);
  return remainder;
});
const utf8Encoder = new TextEncoder();

/**
 * Returns the position of a key. The position decides which group owns the key, so this function
 * must never return another position for the same key.
 *
 * The position is a CRC-16 checksum of the key in UTF-8. Clients in other languages can calculate
 * it easily: Redis Cluster uses the same checksum, and in Python it is `binascii.crc_hqx(key, 0)`.
 */
export function positionOf(key: string): number {
  let remainder = 0;
  for (let index = 0; index < key.length; index++) {
    const unit = key.charCodeAt(index);
    if (unit >= 0x80) return remainderOf(utf8Encoder.encode(key));
    remainder = next(remainder, unit);
  }
  return remainder;
}

/** By position: the number whose suffix has it. It is built at the first use. */
let suffixNumbers: Uint16Array | null = null;

/** Returns `start` with four more characters, which give it `position`. Stored keys depend on the result. */
export function keyAtPosition(start: string, position: number): string {
  if (suffixNumbers === null) {
    suffixNumbers = new Uint16Array(POSITIONS);
    for (let number = 0; number < POSITIONS; number++) suffixNumbers[positionOf(suffixOf(number))] = number;
  }
  // A CRC is linear, so the start and the suffix contribute independently.
  return start + suffixOf(suffixNumbers[position ^ positionOf(`${start}\0\0\0\0`)]!);
}

/** With these widths, no two numbers of 16 bits have suffixes with the same position. */
function suffixOf(number: number): string {
  const digit = (shift: number, bits: number): number => 0x40 + ((number >> shift) % 2 ** bits);
  return String.fromCharCode(digit(11, 5), digit(8, 3), digit(4, 4), digit(0, 4));
}

function remainderOf(bytes: Uint8Array): number {
  let remainder = 0;
  for (const byte of bytes) remainder = next(remainder, byte);
  return remainder;
}

function next(remainder: number, byte: number): number {
  return ((remainder << 8) & 0xffff) ^ table[(remainder >>> 8) ^ byte]!;
}
