import { BLOCK_BYTES, type DiskOperation, MemoryDisk, SECTOR_BYTES } from "@quorate/log";
import { keyedBits, keyedFraction, Purpose, hashText } from "./facts/keyed-random.ts";
import type { Observer } from "./facts/observer.ts";
import type { Coverage } from "./facts/coverage.ts";
import { isCheckerReading } from "./state/live-image.ts";
import { DiskDamage, type Place } from "./disk-damage.ts";
import type { Process } from "./process.ts";
import type { RollingHash } from "./rolling-hash.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** The parts of the simulated world that a disk uses. */
export interface DiskWorld {
  readonly seed: number;
  readonly time: VirtualTime;
  readonly hash: RollingHash;
  readonly observer: Observer;
  readonly coverage: Coverage;
}

/** How little space a fault leaves on a disk. */
export interface SpaceShortage {
  /** The free space when the fault strikes, in bytes. */
  readonly freeBytes: number;
  /** Whether overwriting needs free space too, as on a copy-on-write file system. */
  readonly copiesOnWrite: boolean;
}

/** What happens to a share of the reads of some files. A synchronous read cannot stall. */
export interface ReadFault {
  readonly kind: "error" | "stall";
  readonly share: number;
  /** Whether the node leaves out all prefetches meanwhile, so that the fault hits steps. */
  readonly omitsPrefetch?: boolean;
}

/** The machine that contains the disk. */
interface Owner {
  readonly id: number;
  /** The running process; null if there is none. */
  readonly process: Process | null;
}

/** Whether the operation includes a sync of a file or of its folder. */
function isDurableWhenDone(kind: DiskOperation["kind"]): boolean {
  return kind === "sync" || kind === "create" || kind === "rename" || kind === "remove";
}

/**
 * How many of eight unsynced sectors survive a power loss intact, on average: two, four or seven.
 */
function sectorsKeptOf8(randomBits: number): number {
  return [2, 4, 7][(randomBits >>> 20) % 3]!;
}

const SLOW_MS_MAX = 500;

/** A Pareto distribution from 1 ms on: a fifth of the delays exceed 10 ms, and a twentieth 100 ms. */
function slowMsOf(fraction: number): number {
  // Unlike `**`, a square root gives the same result on each version of Node.
  return Math.min(SLOW_MS_MAX, 1 / (fraction * Math.sqrt(fraction)));
}

/** The disk of one machine. It decides how long operations take and which of them fail. */
export class FaultyDisk {
  readonly damage: DiskDamage;
  /** Above 512 bytes, a power cut may destroy a whole block that the disk is writing. */
  physicalSectorBytes: number = BLOCK_BYTES;
  readonly #world: DiskWorld;
  readonly #owner: Owner;
  readonly #onOperation: (operation: DiskOperation) => void;
  #memory: MemoryDisk;
  /** Selects the files whose next sync fails; null if no sync is to fail. */
  #syncToFail: ((path: string) => boolean) | null = null;
  /**
   * Path of the file whose current sync fails. It is set when the sync begins, and empty again once
   * the completion of the sync is scheduled.
   */
  #failingPath = "";
  /** For each file: when the last operation that was scheduled for it completes. */
  readonly #completedMs = new Map<string, number>();
  #operations = 0;
  #reads = 0;
  /** The active faults of reads, each with the files that it hits. */
  readonly #readFaults = new Map<ReadFault, (path: string) => boolean>();
  /** The latest write to the log. */
  #logWrite: DiskOperation | null = null;
  /** For each active fault that leaves little space: the maximum size of all files together. */
  readonly #spaceShortages = new Map<SpaceShortage, number>();
  /** Number of active faults that leave processes without file descriptors. */
  #shortages = 0;
  /** Number of active faults that stall the disk. */
  #stalls = 0;
  #writtenBytesPerMs = Infinity;
  #limitedPrefix = "";
  /** Operations that wait for the end of the stall, in order. */
  #stalledOperations: (() => void)[] = [];
  #slowShare = 0;
  /** Operations that have had their usual time, and wait for their extra delay. */
  readonly #slowOperations = new Set<() => void>();

  /** @param onOperation - called when each operation begins. */
  constructor(world: DiskWorld, owner: Owner, onOperation: (operation: DiskOperation) => void) {
    this.#world = world;
    this.#owner = owner;
    this.#onOperation = onOperation;
    this.damage = new DiskDamage(
      () => this.#memory,
      (run) => world.time.after(0, run),
    );
    this.#memory = this.#createMemoryDisk();
  }

  get memory(): MemoryDisk {
    return this.#memory;
  }

  /** Whether processes have no free file descriptors. */
  get lacksDescriptors(): boolean {
    return this.#shortages > 0;
  }

  get omitsPrefetch(): boolean {
    return this.#readFaults.size > 0 && [...this.#readFaults.keys()].some(({ omitsPrefetch }) => omitsPrefetch);
  }

  /** Whether a fault will make a sync fail. */
  get failsSync(): boolean {
    return this.#syncToFail !== null;
  }

  /** Replaces the disk by an empty one. */
  replaceByEmpty(): void {
    for (const path of this.#memory.paths()) this.#world.observer.fileRemoved(this.#owner.id, path);
    this.damage.reset();
    this.#memory = this.#createMemoryDisk();
    this.#spaceShortages.clear();
    this.#syncToFail = null;
  }

  /** Replaces the content of the disk by that of `copy`. */
  replaceBy(copy: MemoryDisk): void {
    this.damage.reset();
    this.#memory = this.#connectObservers(copy.copy((run, operation) => this.#schedule(run, operation)));
    this.#limitSpace();
  }

  processEnded(): void {
    this.damage.processEnded();
    this.#readFaults.clear();
    this.#failingPath = "";
  }

  /**
   * Loses power: each unsynced sector is kept, lost or torn, depending on `randomBits` and its position. With large
   * physical sectors, most power cuts keep or lose whole blocks instead, and destroy one. Returns whether the last log
   * write was torn.
   */
  losePower(randomBits: number): boolean {
    const blockBits = keyedBits(randomBits, Purpose.blockTorn, this.#owner.id);
    const hitsBlocks = this.physicalSectorBytes > SECTOR_BYTES && blockBits % 4 > 0;
    const unsynced: Place[] = [];
    let isTorn = false;
    this.#memory.crash(({ kind, path, sector }) => {
      const part = hitsBlocks ? Math.floor((sector * SECTOR_BYTES) / BLOCK_BYTES) : sector;
      const bits = keyedBits(randomBits, Purpose.sectorKept, this.#owner.id, hashText(path), part);
      if (kind === "name") return bits & 1;
      unsynced.push({ path, position: sector * SECTOR_BYTES });
      if (bits % 8 < sectorsKeptOf8(randomBits)) return SECTOR_BYTES;
      if (hitsBlocks || (bits >>> 3) % 3 > 0) return 0;
      isTorn ||= this.#isInLogWrite(path, sector * SECTOR_BYTES);
      return (bits >>> 8) % SECTOR_BYTES;
    });
    if (!hitsBlocks || unsynced.length === 0) return isTorn;
    const place = unsynced[(blockBits >>> 4) % unsynced.length]!;
    this.#destroyBlock(place, blockBits);
    return this.#isInLogWrite(place.path, place.position);
  }

  /** Leaves the whole block as garbage or unreadable, including its synced sectors. */
  #destroyBlock({ path, position }: Place, randomBits: number): void {
    const from = position - (position % BLOCK_BYTES);
    const length = Math.min(BLOCK_BYTES, this.#memory.bytes(path).length - from);
    if (length <= 0) return;
    const garbage = Uint8Array.from({ length }, (_, at) => keyedBits(randomBits, Purpose.blockTorn, at));
    this.#memory.overwrite(path, from, garbage);
    if (randomBits % 4 === 1) this.#memory.makeBlockUnreadable(path, from);
    if (path.startsWith("wal/")) this.#world.coverage.hit("block of a log destroyed by a power cut");
  }

  /** Leaves little or no free space until the returned function is called. */
  fill(shortage: SpaceShortage): () => void {
    this.#spaceShortages.set(shortage, this.#memory.bytesUsed + shortage.freeBytes);
    this.#limitSpace();
    return () => {
      this.#spaceShortages.delete(shortage);
      this.#limitSpace();
    };
  }

  #limitSpace(): void {
    this.#memory.bytesMax = Math.min(...this.#spaceShortages.values());
    this.#memory.copiesOnWrite = [...this.#spaceShortages.keys()].some(({ copiesOnWrite }) => copiesOnWrite);
  }

  /**
   * Stalls the disk until the returned function is called. All waiting operations complete then.
   */
  stall(): () => void {
    this.#stalls++;
    return () => {
      if (--this.#stalls === 0) for (const completes of this.#stalledOperations.splice(0)) completes();
    };
  }

  /** Delays a share of all operations until the returned function is called. The delayed ones complete then. */
  slowDown(share: number): () => void {
    this.#slowShare = share;
    return () => {
      this.#slowShare = 0;
      for (const complete of this.#slowOperations) this.#world.time.after(0, complete);
    };
  }

  /** Limits the speed at which each file under `prefix` is written, until the returned function is called. */
  limitWrites(bytesPerMs: number, prefix: string = ""): () => void {
    this.#limitedPrefix = prefix;
    this.#writtenBytesPerMs = bytesPerMs;
    return () => {
      this.#writtenBytesPerMs = Infinity;
    };
  }

  /** Leaves processes without free file descriptors until the returned function is called. */
  lackDescriptors(): () => void {
    this.#shortages += 1;
    return () => {
      this.#shortages -= 1;
    };
  }

  /** Makes the next sync of a matching file fail, unless the returned function is called first. */
  failSync(matches: (path: string) => boolean): () => void {
    this.#syncToFail = matches;
    return () => {
      this.#syncToFail = null;
    };
  }

  /** Spoils reads of matching files, until the process ends or the returned function is called. */
  spoilReads(matches: (path: string) => boolean, fault: ReadFault): () => void {
    this.#readFaults.set(fault, matches);
    return () => {
      this.#readFaults.delete(fault);
      for (const completes of this.#stalledOperations.splice(0)) completes();
    };
  }

  #hitsRead(kind: ReadFault["kind"], path: string): boolean {
    for (const [fault, matches] of this.#readFaults) {
      if (fault.kind !== kind || !matches(path)) continue;
      if (keyedFraction(this.#world.seed, Purpose.diskDelay, -this.#owner.id, ++this.#reads) < fault.share) return true;
    }
    return false;
  }

  #createMemoryDisk(): MemoryDisk {
    return this.#connectObservers(new MemoryDisk({ runLater: (run, operation) => this.#schedule(run, operation) }));
  }

  /** Connects a disk with the observers and the faults. */
  #connectObservers(disk: MemoryDisk): MemoryDisk {
    disk.onSynced = (path, synced) => {
      this.#world.observer.bytesSynced(this.#owner.id, path, synced);
      this.damage.synced(path);
    };
    disk.fault = (operation) => {
      if (isCheckerReading()) return null;
      const { kind, path, position, bytes } = operation;
      if (kind === "write") {
        this.#world.observer.writeIssued(this.#owner.id, path, position, bytes);
        if (path.startsWith("wal/")) this.#logWrite = operation;
      }
      this.damage.operationBegins(operation);
      this.#onOperation(operation);
      // The sync that was to fail has not run if its write found no space.
      if (kind === "sync" && path === this.#failingPath) this.#failingPath = "";
      if (this.#shortages > 0) return { kind: "shortage", position: 0 };
      if (kind === "read" && this.#hitsRead("error", path)) return { kind: "error", position: 0 };
      if (kind !== "sync" || !(this.#syncToFail?.(path) ?? false)) return null;
      this.#syncToFail = null;
      this.#failingPath = path;
      if (!path.startsWith("wal/")) this.#world.coverage.hit("sync of a snapshot failed");
      return { kind: "error", position: 0 };
    };
    return disk;
  }

  #isInLogWrite(path: string, position: number): boolean {
    const last = this.#logWrite;
    if (last === null || last.path !== path) return false;
    return position < last.position + last.bytes && position + SECTOR_BYTES > last.position;
  }

  /** Schedules the completion of an operation. Operations on one file complete in order, unless one is slow. */
  #schedule(run: () => void, { kind, path, position, bytes }: DiskOperation): void {
    const world = this.#world;
    const { process } = this.#owner;
    world.hash.addText(kind);
    world.hash.add(position);
    world.hash.add(bytes);
    const fraction = keyedFraction(world.seed, Purpose.diskDelay, this.#owner.id, ++this.#operations);
    const durationMs = isDurableWhenDone(kind) ? 0.5 + 2.5 * fraction : 0.02 + 0.1 * fraction;
    const begunMs = Math.max(world.time.nowMs, this.#completedMs.get(path) ?? 0);
    // A write-through is scheduled as one sync, with the size of its write.
    const isLimited = (kind === "write" || kind === "sync") && path.startsWith(this.#limitedPrefix);
    const writingMs = isLimited ? bytes / this.#writtenBytesPerMs : 0;
    const atMs = begunMs + durationMs + writingMs;
    this.#completedMs.set(path, atMs);
    const { observer } = world;
    const isFailing = kind === "sync" && path === this.#failingPath;
    if (isFailing) this.#failingPath = "";
    const complete =
      kind === "rename" || kind === "remove"
        ? () => {
            run();
            if (kind === "rename") observer.fileRenamed(this.#owner.id, path);
            else observer.fileRemoved(this.#owner.id, path);
          }
        : isFailing
          ? () => {
              observer.syncFailed(this.#owner.id, path);
              run();
            }
          : run;
    const completeUnlessStalled = (): void => {
      if (this.#stalls > 0 || (kind === "read" && this.#hitsRead("stall", path)))
        this.#stalledOperations.push(completeUnlessStalled);
      else if (process === this.#owner.process) process?.enter(complete);
    };
    const number = this.#operations;
    world.time.at(
      atMs,
      this.#slowShare === 0 ? completeUnlessStalled : () => this.#delay(number, completeUnlessStalled),
    );
  }

  /** Node runs operations in a thread pool, so a slow one holds up no other, not even on its own file. */
  #delay(operationNumber: number, complete: () => void): void {
    const { seed, time } = this.#world;
    const fraction = keyedFraction(seed, Purpose.diskTail, this.#owner.id, operationNumber);
    if (fraction >= this.#slowShare) return complete();
    const completeOnce = (): void => {
      if (this.#slowOperations.delete(completeOnce)) complete();
    };
    this.#slowOperations.add(completeOnce);
    time.after(slowMsOf(fraction / this.#slowShare), completeOnce);
  }
}
