/**
 * CRC-32C (Castagnoli), as used by iSCSI (RFC 3720, appendix B.4), ext4 and most databases. It
 * processes 8 or 16 bytes per step, by the "slicing" method of M. E. Kounavis and F. L. Berry,
 * "A Systematic Approach to Building High Performance Software-based CRC Generators" (2005).
 */

/** The polynomial 0x1EDC6F41, with its bits reversed. */
const POLYNOMIAL = 0x82f63b78;

/**
 * Sixteen tables of 256 entries. Entry b of table k is the value of the CRC register after it has
 * processed byte b and then k zero bytes, starting from 0.
 */
const TABLES: Int32Array = makeTables();

/** From this length on, reading words through a `DataView` saves more time than creating the view costs. */
const DATA_VIEW_BYTES_MIN = 512;

function makeTables(): Int32Array {
  const tables = new Int32Array(16 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    tables[byte] = crc;
  }
  for (let index = 256; index < tables.length; index++) {
    const entryInPreviousTable = tables[index - 256]!;
    tables[index] = (entryInPreviousTable >>> 8) ^ tables[entryInPreviousTable & 0xff]!;
  }
  return tables;
}

/**
 * Returns the CRC-32C of `bytes[from … end)`, an integer from 0 to 2^32 − 1.
 *
 * @param crc - the checksum of the preceding bytes, by default 0. `crc32c(b, crc32c(a))` is the
 * checksum of `a` followed by `b`.
 * @param from - first index, by default 0.
 * @param end - index after the last, by default `bytes.length`.
 */
export function crc32c(bytes: Uint8Array, crc: number = 0, from: number = 0, end: number = bytes.length): number {
  const tables = TABLES;
  let state = ~crc;
  let index = from;
  if (end - from >= DATA_VIEW_BYTES_MIN) {
    index = end - ((end - from) % 16);
    state = addBlocks(state, new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), from, index);
  }
  for (const eightsEnd = end - 7; index < eightsEnd; index += 8) {
    state ^= bytes[index]! | (bytes[index + 1]! << 8) | (bytes[index + 2]! << 16) | (bytes[index + 3]! << 24);
    state =
      tables[0x700 | (state & 0xff)]! ^
      tables[0x600 | ((state >>> 8) & 0xff)]! ^
      tables[0x500 | ((state >>> 16) & 0xff)]! ^
      tables[0x400 | (state >>> 24)]! ^
      tables[0x300 | bytes[index + 4]!]! ^
      tables[0x200 | bytes[index + 5]!]! ^
      tables[0x100 | bytes[index + 6]!]! ^
      tables[bytes[index + 7]!]!;
  }
  for (; index < end; index++) state = tables[(state ^ bytes[index]!) & 0xff]! ^ (state >>> 8);
  return ~state >>> 0;
}

/** Returns the register after blocks of 16 bytes. Only the last four lookups of a block wait for the block before. */
function addBlocks(register: number, view: DataView, from: number, end: number): number {
  const tables = TABLES;
  let state = register | 0;
  for (let at = from; at < end; at += 16) {
    const first = view.getInt32(at, true) ^ state;
    const second = view.getInt32(at + 4, true);
    const third = view.getInt32(at + 8, true);
    const fourth = view.getInt32(at + 12, true);
    state =
      tables[0x300 | (fourth & 0xff)]! ^
      tables[0x200 | ((fourth >>> 8) & 0xff)]! ^
      tables[0x100 | ((fourth >>> 16) & 0xff)]! ^
      tables[fourth >>> 24]! ^
      tables[0x700 | (third & 0xff)]! ^
      tables[0x600 | ((third >>> 8) & 0xff)]! ^
      tables[0x500 | ((third >>> 16) & 0xff)]! ^
      tables[0x400 | (third >>> 24)]! ^
      tables[0xb00 | (second & 0xff)]! ^
      tables[0xa00 | ((second >>> 8) & 0xff)]! ^
      tables[0x900 | ((second >>> 16) & 0xff)]! ^
      tables[0x800 | (second >>> 24)]! ^
      tables[0xf00 | (first & 0xff)]! ^
      tables[0xe00 | ((first >>> 8) & 0xff)]! ^
      tables[0xd00 | ((first >>> 16) & 0xff)]! ^
      tables[0xc00 | (first >>> 24)]!;
  }
  return state;
}
