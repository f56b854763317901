/**
 * Stores the newest `Results` of each group whose only voter is this node, by one write without a sync (stop rule 10).
 * "Acknowledged" in FORMAT.md has the bytes.
 *
 * Invariants:
 * - A write touches neither the newest record of any group, nor one of an earlier process that `applied` lacks. So if it is
 *   cut short, it loses only itself, and nobody has been told its results.
 * - Serial numbers rise, and `applied` names the last one that it includes. So a record that a power cut has left is
 *   never taken for a newer one.
 */
import { checkTuple, crc32c, tupleCodec } from "@quorate/base";
import type { Disk, Done } from "../../disk/disk.ts";
import { SECTOR_BYTES } from "../../disk/sector.ts";
import { readWholeFile } from "../../disk/whole-file.ts";
import { checkMarks, checkNatural, type Results } from "./results.ts";

export const ACKNOWLEDGED_FILE = "acknowledged";
const FORMAT_VERSION = 1;
const HEAD_BYTES = 12;
const FILE_BYTES_MAX = 256 << 20;

const recordCodec = tupleCodec(checkTuple(checkNatural, checkNatural, checkNatural, checkNatural, checkMarks));

/** Two adjacent cells of the file, which the records of one group use in turn. */
interface CellPair {
  readonly position: number;
  readonly cellBytes: number;
  usesSecond: boolean;
}

export class AcknowledgedFile {
  /** That of the newest record. Before `load`, it must be set to the last one that `applied` includes. */
  serial = 0;
  readonly #disk: Disk;
  readonly #pairs = new Map<number, CellPair>();
  /** From here on, the file has nothing that is still needed. */
  #freePosition = 0;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Returns the newest record of each group, if it is above `serial`. */
  load(done: Done<ReadonlyMap<number, Results>>): void {
    readWholeFile(this.#disk, ACKNOWLEDGED_FILE, FILE_BYTES_MAX, (error, file) => {
      const newest = new Map<number, Results>();
      if (error !== null) return done(error, newest);
      const serials = new Map<number, number>();
      const includedSerial = this.serial;
      for (let position = 0; position < file.length; position += SECTOR_BYTES) {
        const content = findContent(file.subarray(position));
        if (content === null) continue;
        const [serial, group, slot, digest, marks] = recordCodec.decode(content);
        if (serial <= (serials.get(group) ?? includedSerial)) continue;
        serials.set(group, serial);
        newest.set(group, { slot, digest, marks });
        this.serial = Math.max(this.serial, serial);
        this.#freePosition = position + roundUpToSectors(HEAD_BYTES + content.length);
      }
      done(null, newest);
    });
  }

  /**
   * Does nothing on a disk without `writeNow`.
   *
   * @throws QuorateError if the disk fails.
   */
  write(group: number, { slot, digest, marks }: Results): void {
    if (this.#disk.writeNow === undefined) return;
    const record = frame(recordCodec.encode([++this.serial, group, slot, digest, marks]));
    let pair = this.#pairs.get(group);
    if (pair === undefined || record.length > pair.cellBytes) {
      pair = { position: this.#freePosition, cellBytes: roundUpToSectors(record.length), usesSecond: false };
      this.#pairs.set(group, pair);
      this.#freePosition += 2 * pair.cellBytes;
    }
    this.#disk.writeNow(ACKNOWLEDGED_FILE, pair.position + (pair.usesSecond ? pair.cellBytes : 0), record);
    pair.usesSecond = !pair.usesSecond;
  }
}

function roundUpToSectors(bytes: number): number {
  return Math.ceil(bytes / SECTOR_BYTES) * SECTOR_BYTES;
}

/** To make a view of a short array, V8 would move its bytes off the heap. */
const newHeadBytes = new Uint8Array(HEAD_BYTES);
const newHead = new DataView(newHeadBytes.buffer);

function frame(content: Uint8Array): Uint8Array {
  const record = new Uint8Array(HEAD_BYTES + content.length);
  newHead.setUint32(0, crc32c(content), true);
  newHead.setUint32(4, FORMAT_VERSION, true);
  newHead.setUint32(8, content.length, true);
  record.set(newHeadBytes);
  record.set(content, HEAD_BYTES);
  return record;
}

/** Returns null unless `bytes` begin with a whole record. */
function findContent(bytes: Uint8Array): Uint8Array | null {
  if (bytes.length < HEAD_BYTES) return null;
  const head = new DataView(bytes.buffer, bytes.byteOffset, HEAD_BYTES);
  if (head.getUint32(4, true) !== FORMAT_VERSION) return null;
  const content = bytes.subarray(HEAD_BYTES, HEAD_BYTES + head.getUint32(8, true));
  return content.length > 0 && head.getUint32(0, true) === crc32c(content) >>> 0 ? content : null;
}
