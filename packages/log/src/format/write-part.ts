import { Knob, xxh32 } from "@quorate/base";
import { countRow, encodeRowKey, type FrozenTable, type Image, noRows, type RowTotals } from "@quorate/machine";
import { logCorrupt } from "../errors.ts";
import type { Writes } from "./file-reads.ts";
import { encodeImage } from "./image-chunks.ts";
import { ROWS_VERSION, snapshotPath } from "./snapshot-format.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { Block, BlockWriter } from "./block.ts";
import { type Cursor, cursorsOf, MergedCursor } from "./cursor.ts";
import { createFilter } from "./filter.ts";
import {
  decodeTail,
  encodePointer,
  encodePosition,
  encodeTail,
  type Footer,
  type Part,
  type PartTable,
} from "./part.ts";
import { Stretches } from "./stretches.ts";

/** A block ends with the first row that makes it this large. Each cold key costs the read of one. */
export const BLOCK_BYTES: Knob = new Knob("rows.blockBytes", 8 << 10);
/** An index block points to this many blocks, or to fewer that have as many bytes. */
const INDEXED_BLOCKS = new Knob("rows.indexedBlocks", 128);
/** A run of dropped rows must not block the event loop either. */
const ROWS_PER_TURN = 4_096;
/** In a full snapshot, a block with more rows has no filter, because the index blocks should fit into memory. */
const FILTERED_ROWS_MAX = 32;
const NO_FILTER: Uint8Array = new Uint8Array(0);

/** What the next part of a snapshot consists of. */
export interface PartContent {
  readonly image: Image;
  readonly tables: readonly FrozenTable[];
  /** The newest parts, whose rows go into the new one. */
  readonly merged: readonly Part[];
  /** The part below these, which stays. Null makes the new part a full snapshot. */
  readonly previous: { readonly slot: number; readonly part: Part } | null;
}

/**
 * Generates one part (rule 54). It does not release the image.
 *
 * Each pointer has the checksum of its block, so a block must precede its parent. That allows one pass without a seek,
 * with only one block of each level in memory.
 */
export function* writePart(
  cluster: string,
  head: SnapshotHead,
  content: PartContent,
  chunkBytes: number,
): Writes<Part> {
  const path = snapshotPath(head.group, head.slot);
  const image = yield* encodeImage(cluster, head, content.image, chunkBytes, ROWS_VERSION);
  const output = new Output(image.end, chunkBytes);
  const tables = new Map<string, PartTable>();
  for (const table of content.tables) tables.set(table.name, yield* writeTable(path, table, content, output));
  const footer = {
    previousSlot: content.previous?.slot ?? 0,
    previousChecksum: content.previous?.part.checksum ?? 0,
    imageEnd: image.end,
    imageChecksum: image.checksum,
    tables,
  };
  return yield* endPart(path, footer, output);
}

export function* endPart(path: string, footer: Footer, output: Output): Writes<Part> {
  const tail = encodeTail(footer, output.position);
  output.append(tail);
  yield output.take();
  return decodeTail(path, output.position, tail);
}

function* writeTable(path: string, table: FrozenTable, content: PartContent, output: Output): Writes<PartTable> {
  const isFull = content.previous === null;
  const stretches = new Stretches();
  const changes = new ChangeCursor(table);
  // The newest comes first, because of equal keys the first counts.
  const cursor = new MergedCursor([changes, ...cursorsOf(stretches, content.merged, table.name)], false);
  const writer = new TableWriter(output, isFull);
  const written = noRows();
  for (let rows = 1, hasRow = stretches.settle(cursor); hasRow !== false; hasRow = stretches.settle(cursor), rows++) {
    if (hasRow === null) {
      yield* stretches.read();
      continue;
    }
    const { key, value } = cursor;
    // A deletion stays as a tombstone while an older part may still have the row.
    if (value !== null || !isFull) writer.add(key, value);
    if (value !== null && isFull) countRow(written, key, value);
    cursor.step();
    if (output.isFull || (rows % ROWS_PER_TURN === 0 && !output.isGrowing())) yield output.take();
  }
  const { totals } = changes;
  // Checksums cover only single blocks. This also finds a row that an earlier merge has lost or revived (rule 56).
  if (isFull && (written.count !== totals.count || written.sum !== totals.sum))
    throw logCorrupt(
      content.merged[0]?.path ?? path,
      0,
      `the rows of ${table.name} on disk are not those of the state`,
    );
  return { totals, ...writer.finish() };
}

/** The changed rows of a table. At their end, `totals` are those of the whole table. */
class ChangeCursor implements Cursor {
  key: Uint8Array = new Uint8Array(0);
  value: Uint8Array | null = null;
  readonly totals: RowTotals;
  readonly #changes: Iterator<readonly [string, Uint8Array | null]>;
  #isSettled = false;
  #buffer = new Uint8Array(0);

  constructor(table: FrozenTable) {
    this.totals = { ...table.unchanged };
    this.#changes = table.changes()[Symbol.iterator]();
  }

  settle(): boolean {
    if (this.#isSettled) return true;
    const next = this.#changes.next();
    if (next.done === true) return false;
    const [key, value] = [encodeRowKey(next.value[0]), next.value[1]];
    // Both are views, and steps may run before this row is written.
    const length = key.length + (value?.length ?? 0);
    if (this.#buffer.length < length) this.#buffer = new Uint8Array(2 * length);
    this.#buffer.set(key);
    this.key = this.#buffer.subarray(0, key.length);
    this.value = value && this.#buffer.subarray(key.length, length);
    if (value !== null) {
      this.#buffer.set(value, key.length);
      countRow(this.totals, key, value);
    }
    return (this.#isSettled = true);
  }

  step(): void {
    this.#isSettled = false;
  }
}

/** Collects blocks until they fill a chunk. */
export class Output {
  /** The position in the part after all that was appended. */
  position: number;
  readonly #chunkBytes: number;
  #blocks: Uint8Array[] = [];
  #takenTo: number;
  #seenTo: number;

  constructor(position: number, chunkBytes: number) {
    this.position = this.#takenTo = this.#seenTo = position;
    this.#chunkBytes = chunkBytes;
  }

  get isFull(): boolean {
    return this.position - this.#takenTo >= this.#chunkBytes;
  }

  /** Returns whether anything was appended since the last call. */
  isGrowing(): boolean {
    return this.#seenTo < (this.#seenTo = this.position);
  }

  append(block: Uint8Array): void {
    this.#blocks.push(block);
    this.position += block.length;
  }

  take(): readonly Uint8Array[] {
    const blocks = this.#blocks;
    this.#blocks = [];
    this.#takenTo = this.position;
    return blocks;
  }
}

/** Builds the three levels of a table. */
export class TableWriter {
  readonly #output: Output;
  readonly #rows = new BlockWriter();
  readonly #index = new BlockWriter();
  readonly #root = new BlockWriter();
  readonly #filteredRowsMax: number;
  /** The hashes of the keys in `#rows`, as far as a filter may need them. */
  #hashes: number[] = [];
  #stretchFrom: number;
  #rowBytes = 0;

  constructor(output: Output, isFull: boolean) {
    this.#output = output;
    this.#filteredRowsMax = isFull ? FILTERED_ROWS_MAX : Infinity;
    this.#stretchFrom = output.position;
  }

  add(key: Uint8Array, value: Uint8Array | null): void {
    this.#rows.add(key, value);
    if (this.#rows.count <= this.#filteredRowsMax) this.#hashes.push(xxh32(key));
    this.#rowBytes += key.length + (value?.length ?? 0);
    if (this.#rows.bytes < BLOCK_BYTES.value) return;
    this.#endRows();
    if (this.#output.position - this.#stretchFrom >= INDEXED_BLOCKS.value * BLOCK_BYTES.value) this.#endIndex();
  }

  finish(): Omit<PartTable, "totals"> {
    if (this.#rows.count > 0) this.#endRows();
    if (this.#index.count > 0) this.#endIndex();
    return { rowBytes: this.#rowBytes, root: new Block(this.#root.take()) };
  }

  #endRows(): void {
    const filter = this.#rows.count <= this.#filteredRowsMax ? createFilter(this.#hashes) : NO_FILTER;
    this.#endBlock(this.#rows, this.#index, filter);
    this.#hashes = [];
  }

  #endIndex(): void {
    this.#endBlock(this.#index, this.#root, encodePosition(this.#stretchFrom));
    this.#stretchFrom = this.#output.position;
  }

  #endBlock(child: BlockWriter, parent: BlockWriter, rest: Uint8Array): void {
    const { lastKey } = child;
    const block = child.take();
    parent.add(lastKey, encodePointer(this.#output.position, block, rest));
    this.#output.append(block);
  }
}
