import { QuorateError, xxh32 } from "@quorate/base";
import { decodeRowKey, encodeRowKey, noRows, type RowFiles, ROWS_MISSING, type RowTotals } from "@quorate/machine";
import { diskFailed } from "../disk/disk-errors.ts";
import type { Snapshot } from "./snapshot-chain.ts";
import { type Block, compareBytes } from "../format/block.ts";
import type { BlockCache } from "./block-cache.ts";
import type { BlockReader } from "./block-reader.ts";
import { type BlockSource, cursorsOf, MergedCursor } from "../format/cursor.ts";
import { mayContain } from "../format/filter.ts";
import { type BlockPointer, filterAt, type Part, pointerAt, stretchFromAt } from "../format/part.ts";
import type { Reading } from "./reading.ts";

/** A read that blocks the process is repeated at once, because it cannot pause. */
const ATTEMPTS_NOW = 3;
/** A span with fewer is read, because the first stretch of each part may lie outside of it almost entirely. */
const GUESSED_STRETCHES_MIN = 2;
/** An attempt holds the blocks that have arrived, and requests as many. Both must fit into what it may hold. */
const READ_AHEAD_SHARE = 0.4;
const READ_AHEAD_HELD_MAX = 16 << 20;

type Span = Parameters<RowFiles["scan"]>[1];
type Rows = ReturnType<RowFiles["scan"]>;

/** The rows of one snapshot, as the machines see them. */
export class SnapshotRows implements RowFiles, BlockSource {
  readonly snapshot: Snapshot;
  failure: QuorateError | null = null;
  /** Called once, when `failure` is set. That may be within a step. */
  onFailure: (error: QuorateError) => void = () => undefined;
  readonly #parts: readonly Part[];
  readonly #reader: BlockReader;
  /** The work that runs now, if it can wait. Otherwise a missing block is read at once (rule 55). */
  #reading: Reading | null = null;
  #prefetched: Reading | null = null;

  constructor(snapshot: Snapshot, reader: BlockReader) {
    this.snapshot = snapshot;
    this.#parts = snapshot.files.flatMap(({ parts }) => parts);
    this.#reader = reader;
  }

  /** Makes an attempt at `work`. If it misses a block, `reading` waits afterwards, and `work` may throw `ROWS_MISSING`. */
  run<T>(reading: Reading, work: () => T): T {
    reading.beginAttempt();
    this.#reading = reading;
    try {
      return work();
    } finally {
      this.#reading = null;
      reading.endAttempt();
    }
  }

  /** Runs a step with the blocks that its prefetch holds. */
  runStep(prefetch: Reading, step: () => void): void {
    this.#prefetched = prefetch;
    try {
      step();
    } finally {
      this.#prefetched = null;
    }
  }

  /** Ignores a part that a checkpoint has replaced meanwhile. */
  reportUnreadable(part: Part, error: QuorateError): void {
    if (this.failure !== null || !this.#parts.includes(part)) return;
    this.failure = error;
    this.onFailure(error);
  }

  /** Frees the cache and the descriptors, except for the parts that `kept` has too. */
  forgetBlocks(kept: SnapshotRows | null = null): void {
    for (const part of this.#parts) if (kept === null || !kept.#parts.includes(part)) this.#reader.forget(part);
  }

  totalsOf(table: string): RowTotals {
    return this.#parts[0]!.tables.get(table)?.totals ?? noRows();
  }

  get(table: string, text: string): Uint8Array | null {
    const key = encodeRowKey(text);
    const hash = xxh32(key);
    for (const part of this.#parts) {
      const root = part.tables.get(table)?.root;
      const rootAt = root?.findFrom(key) ?? 0;
      if (root === undefined || rootAt === root.count) continue;
      const index = this.indexBlock(part, root, rootAt);
      const indexAt = index.findFrom(key);
      if (!mayContain(filterAt(index, indexAt), hash)) continue;
      const rows = this.rowBlock(part, index, indexAt, 0);
      const rowAt = rows.findFrom(key);
      // A tombstone ends the search too: the older parts have the row that it hides.
      if (rows.compareKeyAt(rowAt, key) === 0) return rows.valueAt(rowAt);
    }
    return null;
  }

  scan(table: string, span: Span, descending: boolean): Rows {
    return scanParts(this, this.#parts, table, span, descending);
  }

  scanAside(table: string): Rows {
    const read = (part: Part, parent: Block, index: number): Block =>
      this.#reader.readNow(part, pointerAt(parent, index));
    return scanParts({ indexBlock: read, rowBlock: read }, this.#parts, table, { from: "", end: "" }, false);
  }

  weigh(table: string, { from, end }: Span): number {
    let bytes = 0;
    for (const { tables } of this.#parts) {
      const root = tables.get(table)?.root;
      if (root === undefined) continue;
      // The first and the last stretch may lie outside of the span almost entirely.
      const first = root.findFrom(encodeRowKey(from)) + 1;
      const last = Math.min(root.count - 1, end === "" ? Infinity : root.findFrom(encodeRowKey(end)));
      if (first < last) bytes += stretchFromAt(root, last) - stretchFromAt(root, first);
    }
    return bytes;
  }

  /** Each stretch counts at its last key. */
  divide(table: string, { from, end }: Span, bytesMax: number): ReturnType<RowFiles["divide"]> {
    const stretches: (readonly [lastKey: Uint8Array, bytes: number])[] = [];
    let storedBytes = 0;
    for (const { root, rowBytes } of this.#parts.flatMap(({ tables }) => tables.get(table) ?? [])) {
      const endAt = end === "" ? root.count : root.findFrom(encodeRowKey(end));
      for (let at = root.findFrom(encodeRowKey(`${from}\0`)); at < endAt; at++)
        stretches.push([root.keyAt(at), pointerAt(root, at).position - stretchFromAt(root, at)]);
      storedBytes += rowBytes;
    }
    if (stretches.length <= this.#parts.length + GUESSED_STRETCHES_MIN) return null;
    // Newer parts have replaced some rows.
    const liveShare = this.totalsOf(table).bytes / storedBytes;
    stretches.sort(([one], [other]) => compareBytes(one, other));
    let bytes = 0;
    const last = stretches.find(([, own]) => (bytes += liveShare * own) >= bytesMax) ?? stretches.at(-1)!;
    return { end: decodeRowKey(last[0]), bytes };
  }

  prefetch(read: () => unknown): void {
    if (this.#reading !== null) this.attempt(read);
  }

  attempt(read: () => unknown): boolean {
    try {
      read();
      return true;
    } catch (thrown) {
      if (thrown === ROWS_MISSING) return false;
      throw thrown;
    }
  }

  /** Each part gets its share, because a scan passes all at once. */
  readAhead(table: string, from: string): void {
    if (this.#reading === null) return;
    const key = encodeRowKey(from).slice();
    const totalBytes = this.#parts.reduce((sum, { tables }) => sum + (tables.get(table)?.rowBytes ?? 0), 0);
    for (const part of this.#parts) {
      const { root, rowBytes = 0 } = part.tables.get(table) ?? {};
      if (root === undefined || rowBytes === 0) continue;
      let leftBytes =
        (READ_AHEAD_SHARE * Math.min(this.#reader.heldBytesMax, READ_AHEAD_HELD_MAX) * rowBytes) / totalBytes;
      for (let rootAt = root.findFrom(key); rootAt < root.count; rootAt++) {
        const isLast = leftBytes <= 0;
        // The index block behind the last one is requested for the next attempt.
        const isAtHand = this.attempt(
          () => (leftBytes -= this.#requestRows(part, this.indexBlock(part, root, rootAt), key, leftBytes)),
        );
        if (!isAtHand) leftBytes -= pointerAt(root, rootAt).position - stretchFromAt(root, rootAt);
        if (isLast) break;
      }
    }
  }

  /** Requests about `bytesMax` of the blocks from `key` on, and returns their size. */
  #requestRows(part: Part, index: Block, key: Uint8Array, bytesMax: number): number {
    const first = index.findFrom(key);
    let [end, bytes] = [first, 0];
    while (end < index.count && bytes < bytesMax) bytes += pointerAt(index, end++).bytes;
    for (let at = first; at < end; at++) this.attempt(() => this.rowBlock(part, index, at, end - 1 - at));
    return bytes;
  }

  noteProgress(): void {
    this.#reading?.noteProgress();
  }

  indexBlock(part: Part, root: Block, index: number): Block {
    return this.#findBlock(part, root, index, 0, this.#reader.indexBlocks);
  }

  rowBlock(part: Part, indexBlock: Block, index: number, ahead: number): Block {
    return this.#findBlock(part, indexBlock, index, ahead, this.#reader.rowBlocks);
  }

  #findBlock(part: Part, parent: Block, index: number, ahead: number, cache: BlockCache): Block {
    const [reader, reading, pointer] = [this.#reader, this.#reading, pointerAt(parent, index)];
    const id = reader.idOf(part) + pointer.position;
    const block = cache.get(id) ?? (reading ?? this.#prefetched)?.find(id);
    if (block !== undefined) {
      reading?.hold(id, block);
      return block;
    }
    if (this.failure !== null || reading?.isPending(id) === true) throw ROWS_MISSING;
    // Work that can wait does, unless it needs more blocks at once than it may hold. Then waiting would never end: a
    // prefetch gives up, and a query reads as a step does.
    const permission = reading?.mayRequest(reader.heldBytesMax) ?? "never";
    if (permission === "now") this.#request(reading!, part, parent, index, ahead, cache);
    if (permission !== "never" || reading?.isOptional === true) throw ROWS_MISSING;
    const read = this.#readNow(part, pointer);
    cache.add(id, read);
    return read;
  }

  #request(reading: Reading, part: Part, parent: Block, index: number, ahead: number, cache: BlockCache): void {
    const partId = this.#reader.idOf(part);
    const pointers: BlockPointer[] = [];
    const [first, last] = [
      Math.max(0, Math.min(index, index + ahead)),
      Math.min(parent.count - 1, Math.max(index, index + ahead)),
    ];
    for (let at = first; at <= last; at++) pointers.push(pointerAt(parent, at));
    for (const { position, bytes } of pointers) reading.expect(partId + position, bytes);
    this.#reader.request(part, pointers, cache, reading, reading.hasBegun);
  }

  #readNow(part: Part, pointer: BlockPointer): Block {
    this.#reader.counts.unforeseenReads++;
    for (let attempt = 1; ; attempt++) {
      try {
        return this.#reader.readNow(part, pointer);
      } catch (thrown) {
        if (attempt < ATTEMPTS_NOW) continue;
        // No other error may reach the machine, which could turn it into a result.
        const error = thrown instanceof QuorateError ? thrown : diskFailed("read", part.path, pointer.position, thrown);
        this.reportUnreadable(part, error);
        throw ROWS_MISSING;
      }
    }
  }
}

function* scanParts(source: BlockSource, parts: readonly Part[], table: string, span: Span, descending: boolean): Rows {
  const [from, end] = [span.from, span.end].map((bound) => (bound === "" ? null : encodeRowKey(bound).slice()));
  const cursor = new MergedCursor(cursorsOf(source, parts, table, descending ? end : from, descending), descending);
  for (; cursor.settle(); cursor.step()) {
    const { key, value } = cursor;
    if (descending ? from && compareBytes(key, from) < 0 : end && compareBytes(key, end) >= 0) return;
    yield [decodeRowKey(key), value];
  }
}
