import { BLOCK_BYTES, type DiskOperation, type MemoryDisk, SECTOR_BYTES } from "@quorate/log";

const WAL_FILE = /^wal\/\d+\.seg$/u;
/** One time in three, the damage is within this many bytes of the end of the synced data. */
const NEAR_END_BYTES = 4096;
/** Number of recent log writes whose positions are remembered. */
const PLACES_KEPT = 16;
const UNIT_HEADER_BYTES = 32;

/** The position where a write begins. */
export interface Place {
  readonly path: string;
  readonly position: number;
}

/** The bytes of one write. `end` is the position after the last one. */
interface WrittenRange extends Place {
  readonly end: number;
}

/** A fault that makes one log write go wrong: the disk loses it, or stores it in a wrong place. */
interface BadWrite {
  readonly kind: "lost" | "misdirected";
  readonly randomBits: number;
  /**
   * The position of the write that goes wrong, and the bytes that were there before it. Null until
   * the next write to the log.
   */
  captured: (Place & { readonly before: Uint8Array }) | null;
  /** What the write has put there. The next write may begin on its last block, so this is read before that. */
  written: Uint8Array | null;
  /** The first log write after the one that goes wrong; null until there is one. */
  nextWrite: WrittenRange | null;
}

/** Silently corrupts one disk: damages bytes whose sync had succeeded. */
export class DiskDamage {
  readonly #disk: () => MemoryDisk;
  readonly #runAfterStep: (run: () => void) => void;
  /** How far each log file was written, in bytes. */
  readonly #writtenTo = new Map<string, number>();
  /**
   * How far each log file was synced. This class damages only synced bytes. Power losses and disk
   * errors are separate faults, which lose unsynced bytes.
   */
  readonly #syncedTo = new Map<string, number>();
  /**
   * The running syncs of each log file, the oldest first. Each number is the length of the written
   * data when the sync began, in bytes. This data is durable once the sync completes.
   */
  readonly #writtenAtSyncBegin = new Map<string, number[]>();
  /** Positions of the latest log writes. */
  readonly #places: (Place & { readonly bytes: number })[] = [];
  #badWrite: BadWrite | null = null;
  /**
   * The log write that followed the last bad write. It shows a node that something before it is
   * missing. If a fault damaged this write too, the node could not notice the loss.
   */
  #revealingWrite: WrittenRange | null = null;
  /** Where bad writes are missing: those of the running process, and those of earlier ones. */
  #newGaps: Place[] = [];
  #gaps: Place[] = [];
  /** Caches for each written path whether it is a log file. */
  readonly #isLogByPath = new Map<string, boolean>();

  /**
   * @param runAfterStep - runs a callback after the current event of the simulation, at the same
   * simulated time.
   */
  constructor(disk: () => MemoryDisk, runAfterStep: (run: () => void) => void) {
    this.#disk = disk;
    this.#runAfterStep = runAfterStep;
  }

  /** Forgets everything about the disk, because another one has replaced it. */
  reset(): void {
    this.#writtenTo.clear();
    this.#syncedTo.clear();
    this.#writtenAtSyncBegin.clear();
    this.#places.length = 0;
    this.#badWrite = null;
    this.#revealingWrite = null;
    this.#newGaps = [];
    this.#gaps = [];
  }

  /**
   * Called when the process ends. A planned bad write is cancelled, unless the log write after it
   * was already synced.
   */
  processEnded(): void {
    this.#writtenAtSyncBegin.clear();
    this.#badWrite = null;
    this.#gaps.push(...this.#newGaps.splice(0));
  }

  /** Returns a place in the log that lacks a synced write of an earlier process. Recovery must have noticed this. */
  findGap(): Place | undefined {
    return this.#gaps.find(({ path }) => this.#disk().paths().includes(path));
  }

  /** Called before each disk operation. */
  operationBegins({ kind, path, position, bytes }: DiskOperation): void {
    if (kind === "sync" && this.#writtenTo.has(path)) this.#syncBegins(path);
    if (kind !== "write" || !this.#isLog(path)) return;
    this.#writtenTo.set(path, Math.max(this.#writtenTo.get(path) ?? 0, position + bytes));
    if (this.#places.push({ path, position, bytes }) > PLACES_KEPT) this.#places.shift();
    const bad = this.#badWrite;
    if (bad === null || bad.nextWrite !== null) return;
    const { captured } = bad;
    if (captured === null) {
      bad.captured = { path, position, before: this.#read(path, position, bytes) };
      return;
    }
    bad.written = this.#read(captured.path, captured.position, captured.before.length);
    bad.nextWrite = { path, position, end: position + bytes };
  }

  /** The log may have deleted the segment in the meantime. */
  #read(path: string, position: number, bytes: number): Uint8Array {
    const disk = this.#disk();
    return disk.paths().includes(path) ? disk.bytes(path).slice(position, position + bytes) : new Uint8Array(0);
  }

  #isLog(path: string): boolean {
    let isLog = this.#isLogByPath.get(path);
    if (isLog === undefined) this.#isLogByPath.set(path, (isLog = WAL_FILE.test(path)));
    return isLog;
  }

  #syncBegins(path: string): void {
    const runningSyncs = this.#writtenAtSyncBegin.get(path);
    const to = this.#writtenTo.get(path)!;
    if (runningSyncs === undefined) this.#writtenAtSyncBegin.set(path, [to]);
    else runningSyncs.push(to);
  }

  /** Called when a sync of a file completes. */
  synced(path: string): void {
    const to = this.#writtenAtSyncBegin.get(path)?.shift();
    if (to !== undefined) this.#syncedTo.set(path, to);
    const bad = this.#badWrite;
    if (bad?.nextWrite?.path !== path) return;
    this.#badWrite = null;
    this.#revealingWrite = bad.nextWrite;
    this.#runAfterStep(() => this.#applyBadWrite(bad));
  }

  /**
   * Makes the next log write go wrong: it is lost, or lands at another position in the log.
   *
   * The damage happens only after a later write was synced. If the last write of a log is missing,
   * a node cannot distinguish this from a power loss during the write.
   */
  spoilNextWrite(kind: BadWrite["kind"], randomBits: number): void {
    this.#badWrite ??= { kind, randomBits, captured: null, written: null, nextWrite: null };
  }

  /** Makes a synced block unreadable. Returns false if there is no block that may be damaged. */
  spoilBlock(randomBits: number): boolean {
    const place = this.#pickSyncedPosition(randomBits);
    if (place === null) return false;
    const { path, position } = place;
    const from = position - (position % BLOCK_BYTES);
    if (this.#overlapsRevealingWrite({ path, position: from, end: from + BLOCK_BYTES })) return false;
    this.#disk().makeBlockUnreadable(path, position);
    return true;
  }

  #overlapsRevealingWrite({ path, position, end }: WrittenRange): boolean {
    const proof = this.#revealingWrite;
    return proof !== null && proof.path === path && position < proof.end && end > proof.position;
  }

  /** Picks a random synced position; null if there is none. */
  #pickSyncedPosition(randomBits: number): WrittenRange | null {
    const path = this.#pickSyncedFile(randomBits);
    if (path === null) return null;
    const end = WAL_FILE.test(path) ? this.#syncedTo.get(path)! : this.#disk().bytes(path).length;
    if (end === 0) return null;
    const spread = (randomBits >>> 7) % 3 === 0 ? Math.min(end, NEAR_END_BYTES) : end;
    return { path, position: end - 1 - ((randomBits >>> 4) % spread), end };
  }

  /**
   * Flips one synced bit, or many bits that are close together. Returns false if there are no bits
   * that may be damaged.
   */
  flipSyncedBits(randomBits: number): boolean {
    const place = this.#pickSyncedPosition(randomBits);
    if (place === null) return false;
    const { path, position, end } = place;
    const flipsManyBits = (randomBits >>> 3) % 4 === 0;
    const to = Math.min(end, flipsManyBits ? position + SECTOR_BYTES / 2 : position + 1);
    if (this.#overlapsRevealingWrite({ path, position, end: to })) return false;
    for (let at = position; at < to; at += 7) this.flipBit(path, at, (randomBits >>> 9) % 8);
    return true;
  }

  flipBit(path: string, position: number, bit: number): void {
    this.#disk().flipBit(path, position, bit);
  }

  #pickSyncedFile(randomBits: number): string | null {
    const paths = this.#disk().paths();
    const pick = (of: readonly string[]): string | null => of[(randomBits >>> 5) % Math.max(1, of.length)] ?? null;
    const logs = paths.filter((path) => (this.#syncedTo.get(path) ?? 0) > 0);
    if (randomBits % 16 === 0) return pick(paths.filter((path) => path === "identity"));
    if (randomBits % 16 <= 3) return pick(paths.filter((path) => path.endsWith(".snap"))) ?? pick(logs);
    return pick(logs);
  }

  #applyBadWrite({ kind, randomBits, captured, written, nextWrite }: BadWrite): void {
    const { path, position, before } = captured!;
    const disk = this.#disk();
    // The log may have deleted the segment in the meantime.
    if (!disk.paths().includes(path)) return;
    const intendedBytes = written!;
    const wrong = kind === "lost" ? null : this.#pickWrongPlace(randomBits, captured!, before.length);
    // An arbitrary position may happen to be the right one.
    if (wrong?.path === path && wrong.at === position) return;
    const isOverlapped = nextWrite!.path === path && nextWrite!.position > position;
    this.#put(path, position, isOverlapped ? before.subarray(0, nextWrite!.position - position) : before);
    // Recovery writes the last unit again, and a write that has failed is repeated. Neither leaves a gap.
    const isRepeated = nextWrite!.path === path && nextWrite!.position === position;
    if (!isRepeated && isOtherUnit(intendedBytes, before)) this.#newGaps.push({ path, position });
    if (wrong === null) return;
    const { path: other, at } = wrong;
    const hitsUnsynced =
      at < (this.#writtenTo.get(other) ?? 0) && at + intendedBytes.length > (this.#syncedTo.get(other) ?? 0);
    if (!hitsUnsynced) this.#put(other, at, intendedBytes);
  }

  /**
   * Picks where a misdirected write lands: at the position of another recent write, or anywhere.
   * A write of the same length is preferred, because no remains of it are left.
   * Half of the arbitrary positions are in the used part of the log, because most of its space is
   * preallocated and empty.
   */
  #pickWrongPlace(randomBits: number, intended: Place, length: number): { readonly path: string; readonly at: number } {
    const disk = this.#disk();
    const logs = disk.paths().filter((each) => WAL_FILE.test(each));
    const places = this.#places.filter(
      ({ path, position }) => logs.includes(path) && (path !== intended.path || position !== intended.position),
    );
    const equals = places.filter(({ bytes }) => bytes === length);
    const choice = (randomBits >>> 2) % 8;
    const candidates = choice > 1 && equals.length > 0 ? equals : places;
    if (choice > 0 && candidates.length > 0) {
      const { path, position } = candidates[(randomBits >>> 6) % candidates.length]!;
      return { path, at: position };
    }
    const used = logs.filter((each) => (this.#syncedTo.get(each) ?? 0) > 0);
    const isInUsedPart = (randomBits >>> 5) % 2 === 0 && used.length > 0;
    const path = isInUsedPart ? used[randomBits % used.length]! : logs[randomBits % logs.length]!;
    const end = isInUsedPart ? this.#syncedTo.get(path)! : disk.bytes(path).length;
    return { path, at: ((randomBits >>> 6) % Math.ceil(end / SECTOR_BYTES)) * SECTOR_BYTES };
  }

  /** Changes bytes on the disk durably and silently. */
  #put(path: string, position: number, bytes: Uint8Array): void {
    const disk = this.#disk();
    const there = disk.bytes(path).subarray(position, position + bytes.length);
    for (let index = 0; index < there.length; index++) {
      const differing = there[index]! ^ bytes[index]!;
      for (let bit = 0; bit < 8; bit++) if (((differing >>> bit) & 1) === 1) disk.flipBit(path, position + index, bit);
    }
  }
}

/** Whether `written` begins with the header of a write unit that was not there `before`. */
function isOtherUnit(written: Uint8Array, before: Uint8Array): boolean {
  const header = written.subarray(0, UNIT_HEADER_BYTES);
  return String.fromCharCode(...header).startsWith("UNIT") && header.some((byte, index) => byte !== before[index]);
}
