import { type Clock, Knob, plainBytes, QuorateError } from "@quorate/base";
import type { Disk } from "../disk/disk.ts";
import { Block } from "../format/block.ts";
import { BlockCache } from "./block-cache.ts";
import { OpenFiles } from "./open-files.ts";
import { type BlockPointer, checkBlock, type Part } from "../format/part.ts";

/** A block that cannot be read counts as damaged after these pauses, in milliseconds. A shortage is awaited for good. */
const RETRY_MS = [10, 100, 500];
/** The operating system caches more of them. */
const ROW_BLOCKS_BYTES_MAX = 32 << 20;
/** One piece of work may hold this many bytes of blocks, however small the budget is. */
const HELD_BYTES_MIN = new Knob("rows.heldBytesMin", 8 << 20);

/** See `DataStatus`. */
type ReadCounts = Record<"coldReads" | "coldReadMs" | "unforeseenReads", number>;

export interface BlockWaiter {
  /** Gets the block, or why it cannot be read. Null if its part was forgotten before the read began. */
  arrived(id: number, block: Block | QuorateError | null, part: Part): void;
}

/** Adjacent blocks, which are read at once. */
interface Load {
  readonly part: Part;
  readonly pointers: readonly BlockPointer[];
  readonly cache: BlockCache;
  failures: number;
}

/** Reads and caches the blocks of all groups of a node. */
export class BlockReader {
  readonly counts: ReadCounts = { coldReads: 0, coldReadMs: 0, unforeseenReads: 0 };
  /** Each lookup needs these, so they do not compete with blocks of rows. */
  readonly indexBlocks: BlockCache = new BlockCache();
  readonly rowBlocks: BlockCache = new BlockCache();
  /** The most bytes of blocks that one batch or query may hold. */
  heldBytesMax: number = Infinity;
  /** Without `Disk.readNow`, a step could not get a block that nobody has foreseen. So all rows stay in memory. */
  readonly canReadNow: boolean;
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #runningMax: number;
  readonly #files: OpenFiles;
  /** The id of a block is that of its part plus its position. */
  readonly #ids = new WeakMap<Part, number>();
  #nextId = 0;
  /** The parts that nobody has requested since `forget`. Their files may be gone, which no retry can mend. */
  readonly #forgotten = new WeakSet<Part>();
  readonly #waiters = new Map<number, BlockWaiter[]>();
  /** Loads for new work, and for work that has begun. They take turns, so that neither starves. */
  #queues: [usual: Load[], urgent: Load[]] = [[], []];
  #lastQueue = 0;
  #running = 0;
  #isClosed = false;

  /** @param runningMax - how many reads may be in progress. */
  constructor(disk: Disk, clock: Clock, runningMax: number, openFilesMax?: number) {
    this.canReadNow = disk.readNow !== undefined;
    this.#disk = disk;
    this.#clock = clock;
    this.#runningMax = runningMax;
    this.#files = new OpenFiles(disk, openFilesMax);
    this.limitTo(Infinity);
  }

  get bytes(): number {
    return this.indexBlocks.bytes + this.rowBlocks.bytes;
  }

  /** @param dataBytesMax - the budget for rows and blocks together. */
  limitTo(dataBytesMax: number): void {
    this.indexBlocks.limitTo(dataBytesMax / 3);
    this.rowBlocks.limitTo(Math.min(ROW_BLOCKS_BYTES_MAX, dataBytesMax / 8));
    this.heldBytesMax = Math.max(HELD_BYTES_MIN.value, dataBytesMax / 2);
  }

  idOf(part: Part): number {
    let id = this.#ids.get(part);
    if (id === undefined) {
      this.#ids.set(part, (id = this.#nextId));
      this.#nextId += part.bytes;
    }
    return id;
  }

  /**
   * Requests adjacent blocks, in ascending order.
   *
   * @param isUrgent - for work that holds other blocks already.
   */
  request(
    part: Part,
    pointers: readonly BlockPointer[],
    cache: BlockCache,
    waiter: BlockWaiter,
    isUrgent: boolean,
  ): void {
    const partId = this.idOf(part);
    this.#forgotten.delete(part);
    let isNew = false;
    for (const { position } of pointers) {
      const waiters = this.#waiters.get(partId + position);
      if (waiters === undefined) this.#waiters.set(partId + position, [waiter]);
      else waiters.push(waiter);
      isNew ||= waiters === undefined;
    }
    if (isNew) this.#enqueue({ part, pointers, cache, failures: 0 }, isUrgent);
  }

  /**
   * Blocks the process until the block is there.
   *
   * @throws QuorateError if it cannot be read.
   */
  readNow(part: Part, pointer: BlockPointer): Block {
    const bytes = this.#disk.readNow!(part.path, part.offset + pointer.position, pointer.bytes);
    return checkBlock(part, pointer, plainBytes(bytes));
  }

  /** Drops the blocks of a part, and closes its file. */
  forget(part: Part): void {
    const id = this.#ids.get(part);
    if (id === undefined) return;
    this.#forgotten.add(part);
    this.#files.close(part);
    for (const cache of [this.indexBlocks, this.rowBlocks]) cache.drop(id, id + part.bytes);
  }

  /** Frees descriptors for more urgent work. Later reads open their files again. */
  closeFiles(): void {
    this.#files.closeAll();
  }

  /** No waiter is called afterwards. */
  close(): void {
    this.#isClosed = true;
    this.#queues = [[], []];
    this.#files.closeAll();
  }

  #enqueue(load: Load, isUrgent: boolean): void {
    if (this.#isClosed) return;
    // Its part may have been forgotten during the pause before a retry.
    if (this.#forgotten.has(load.part)) return this.#finish(load, null);
    if (this.#running < this.#runningMax) this.#begin(load);
    else this.#queues[isUrgent ? 1 : 0].push(load);
  }

  #takeNext(): Load | undefined {
    if (this.#queues[1 - this.#lastQueue]!.length > 0) this.#lastQueue = 1 - this.#lastQueue;
    return this.#queues[this.#lastQueue]!.shift();
  }

  /** The file of a forgotten part may be gone. If not, nobody would close it. */
  #beginNext(): void {
    for (let next = this.#takeNext(); next !== undefined; next = this.#takeNext()) {
      if (!this.#forgotten.has(next.part)) return this.#begin(next);
      this.#finish(next, null);
    }
  }

  #begin(load: Load): void {
    const { part, pointers } = load;
    const [from, last] = [pointers[0]!.position, pointers.at(-1)!];
    const beganMs = this.#clock.nowMs();
    this.#running++;
    this.#files.read(part, from, last.position + last.bytes - from, (error, bytes) => {
      this.#running--;
      if (this.#isClosed) return;
      this.counts.coldReads++;
      this.counts.coldReadMs += this.#clock.nowMs() - beganMs;
      this.#beginNext();
      this.#finish(load, error ?? splitBlocks(load, plainBytes(bytes)));
    });
  }

  #finish(load: Load, blocks: readonly Block[] | QuorateError | null): void {
    const { part, pointers, cache } = load;
    const mayRetry = blocks instanceof QuorateError && !this.#forgotten.has(part);
    const isShortage = blocks instanceof QuorateError && blocks.code === "OVERLOADED";
    const pauseMs = mayRetry ? RETRY_MS[isShortage ? 1 : load.failures++] : undefined;
    if (pauseMs !== undefined) return void this.#clock.after(pauseMs, () => this.#enqueue(load, true));
    for (const [index, { position }] of pointers.entries()) {
      const id = this.idOf(part) + position;
      const block = blocks === null || blocks instanceof QuorateError ? blocks : blocks[index]!;
      if (block instanceof Block) cache.add(id, block);
      const waiters = this.#waiters.get(id) ?? [];
      this.#waiters.delete(id);
      for (const waiter of waiters) waiter.arrived(id, block, part);
    }
  }
}

function splitBlocks({ part, pointers }: Load, bytes: Uint8Array): readonly Block[] | QuorateError {
  try {
    return pointers.map((pointer) => {
      const from = pointer.position - pointers[0]!.position;
      // A view would keep all of them in memory.
      return checkBlock(part, pointer, pointers.length === 1 ? bytes : bytes.slice(from, from + pointer.bytes));
    });
  } catch (thrown) {
    if (thrown instanceof QuorateError) return thrown;
    throw thrown;
  }
}
