import { argument, brandClass } from "@quorate/base";
import type { Disk, DiskFile, Done } from "./disk.ts";
import { diskFailed, diskFull, folderInUse, unreadable } from "./disk-errors.ts";
import { canHit, type DiskFault, type DiskOperation, errorOf, IO_ERROR } from "./disk-fault.ts";
import { MemoryFile, type SyncedBytes } from "./memory-file.ts";
import { MemoryHandle } from "./memory-handle.ts";
import { SECTOR_BYTES } from "./sector.ts";

/**
 * A change that may or may not survive a power loss: a sector with unsynced bytes, or a directory
 * entry that was being changed.
 */
export interface UnsyncedChange {
  readonly kind: "sector" | "name";
  readonly path: string;
  /** The number of the sector in its file; 0 for a name. */
  readonly sector: number;
}

/**
 * Decides whether an unsynced change survives a power loss.
 *
 * For a sector, it returns how many of its new bytes reached the disk, from the start of the sector
 * on: 0 loses the write, 512 keeps it, and a number between them tears the sector there. For a
 * name, 0 loses the change, and any other number keeps it.
 */
export type PowerLoss = (change: UnsyncedChange) => number;

/** Options of a {@link MemoryDisk}. */
export interface MemoryDiskOptions {
  /**
   * Completes an operation by calling `run`. Must do so in a later turn, and may reorder operations
   * on different files.
   */
  readonly runLater: (run: () => void, operation: DiskOperation) => void;
  /**
   * Called before every operation. Returns the fault to inject, or `null` for none. By default, no
   * faults are injected.
   */
  readonly fault?: (operation: DiskOperation) => DiskFault | null;
  /** Called when a sync has made bytes durable, before the callback of that sync. */
  readonly onSynced?: (path: string, synced: SyncedBytes) => void;
  /** The space for all files together, in bytes. By default, there is no limit. */
  readonly bytesMax?: number;
}

interface DirectoryChange {
  readonly path: string;
  readonly apply: () => void;
}

const { anything, callback, knownFields, optional } = argument;
const ARGUMENTS = {
  options: knownFields({
    runLater: callback,
    fault: optional(callback),
    onSynced: optional(callback),
    bytesMax: anything,
  }),
};
const DO_NOTHING = (): void => undefined;
const NO_FAULT = (): DiskFault | null => null;

/**
 * A disk in memory that can fail like a real one. At a power loss, unsynced sectors are kept, lost
 * or torn. Operations can fail, stall, write to the wrong place, or find the disk full.
 *
 * The object stands for the hardware, so it outlives the simulated processes that use it.
 */
export class MemoryDisk implements Disk {
  /** Returns the fault to inject into an operation. May be replaced at any time. */
  fault: (operation: DiskOperation) => DiskFault | null;
  /**
   * Called when a sync has made bytes durable. May be replaced at any time. Copies of the disk do
   * not inherit it.
   */
  onSynced: (path: string, synced: SyncedBytes) => void;
  /** The space for all files together, in bytes. May be changed at any time. */
  bytesMax: number;
  /**
   * Whether overwriting needs free space too, as on a copy-on-write file system. May be changed at
   * any time. Copies of the disk do not inherit it.
   */
  copiesOnWrite = false;
  readonly #runLater: (run: () => void, operation: DiskOperation) => void;
  #files = new Map<string, MemoryFile>();
  readonly #pendingChanges = new Set<DirectoryChange>();
  #isClaimed = false;
  /** The number of the present process. Operations of earlier processes never complete. */
  #processNumber = 1;

  constructor(options: MemoryDiskOptions) {
    argument.checkArguments("MemoryDisk", ARGUMENTS, arguments);
    this.#runLater = options.runLater;
    this.onSynced = options.onSynced ?? DO_NOTHING;
    this.fault = options.fault ?? NO_FAULT;
    this.bytesMax = options.bytesMax ?? Number.POSITIVE_INFINITY;
  }

  /** The size of all files together. */
  get bytesUsed(): number {
    let bytes = 0;
    for (const file of this.#files.values()) bytes += file.length;
    return bytes;
  }

  measureFree(done: (bytes: number) => void): void {
    done(Math.max(0, this.bytesMax - this.bytesUsed));
  }

  /** The paths of all files, sorted. */
  paths(): readonly string[] {
    return [...this.#files.keys()].sort();
  }

  /** Returns a copy of a file's content, as a reader sees it. */
  bytes(path: string): Uint8Array {
    const file = this.#getFile(path);
    return file.read(0, file.length);
  }

  /**
   * Returns a file's content as it would be after a power loss in which no unsynced write reached
   * the disk. May be a view or a copy.
   */
  durableContent(path: string): Uint8Array {
    return this.#getFile(path).durableContent();
  }

  /** Whether every block of a file is readable. */
  isReadable(path: string): boolean {
    return !this.#getFile(path).hasUnreadableBlocks;
  }

  /** Flips one bit of a file, durably, like bit rot. */
  flipBit(path: string, position: number, bit: number): void {
    this.#getFile(path).flipBit(position, bit);
  }

  /**
   * Makes the block of 4,096 bytes that contains `position` unreadable, like a latent sector error.
   *
   * Reads that touch the block fail with `LOG_CORRUPT`. Writes of only a part of the block fail
   * with `LOG_FAILED`. A write of the whole block makes it readable again.
   */
  makeBlockUnreadable(path: string, position: number): void {
    this.#getFile(path).makeBlockUnreadable(position);
  }

  /**
   * Overwrites part of a file, durably, like a misdirected write or a person who edits the file.
   */
  overwrite(path: string, position: number, bytes: Uint8Array): void {
    const file = this.#getFile(path);
    file.finishWrite(file.beginWrite(position, [bytes]));
    file.makeAllDurable();
  }

  /** Removes a file, durably, like a person who deletes it. */
  deleteDurably(path: string): void {
    this.#getFile(path);
    this.#files.delete(path);
  }

  /**
   * Kills the process while the machine keeps running. Written bytes stay readable, but those that
   * were not synced can still be lost in a power loss.
   */
  kill(): void {
    this.#endProcess((change) => {
      change.apply();
    });
    for (const file of this.#files.values()) file.endProcess();
  }

  /**
   * Simulates a power loss. Calls `powerLoss` once for every name that was being changed, then for
   * every unsynced sector, ordered by path and sector.
   */
  crash(powerLoss: PowerLoss): void {
    this.#endProcess((change) => {
      if (powerLoss({ kind: "name", path: change.path, sector: 0 }) > 0) change.apply();
    });
    for (const path of this.paths()) {
      this.#getFile(path).loseUnsynced((sector) => powerLoss({ kind: "sector", path, sector }));
    }
  }

  /**
   * Returns a copy of this disk with the same synced and unsynced content. No process has claimed
   * the copy.
   */
  copy(runLater: (run: () => void, operation: DiskOperation) => void = this.#runLater): MemoryDisk {
    const copy = new MemoryDisk({ runLater, bytesMax: this.bytesMax });
    const copies = new Map<MemoryFile, MemoryFile>();
    const copyOf = (file: MemoryFile): MemoryFile => {
      return copies.getOrInsertComputed(file, () => file.copy());
    };
    for (const [path, file] of this.#files) copy.#files.set(path, copyOf(file));
    for (const change of this.#pendingChanges) {
      // Apply the pending change for a moment, to find out which names it affects. Then give the
      // copy a pending change with the same effect, which a power loss can keep or lose.
      const before = new Map(this.#files);
      change.apply();
      const after = this.#files;
      this.#files = before;
      const touched = [...new Set([...before.keys(), ...after.keys()])].filter(
        (path) => before.get(path) !== after.get(path),
      );
      copy.#pendingChanges.add({
        path: change.path,
        apply: () => {
          for (const path of touched) {
            const file = after.get(path);
            if (file === undefined) copy.#files.delete(path);
            else copy.#files.set(path, copyOf(file));
          }
        },
      });
    }
    return copy;
  }

  buffer(bytes: number): Uint8Array {
    return new Uint8Array(bytes);
  }

  claim(done: Done<() => void>): void {
    const processNumber = this.#processNumber;
    this.#run("claim", "", 0, 0, done, () => {
      if (this.#isClaimed) {
        done(folderInUse("", processNumber), () => undefined);
        return;
      }
      this.#isClaimed = true;
      done(null, () => {
        if (processNumber === this.#processNumber) this.#isClaimed = false;
      });
    });
  }

  list(folder: string, done: Done<readonly string[]>): void {
    this.#run("list", folder, 0, 0, done, () => {
      const prefix = folder === "" ? "" : `${folder}/`;
      const names = new Set<string>();
      for (const path of this.#files.keys()) {
        if (path.startsWith(prefix)) names.add(path.slice(prefix.length).split("/")[0]!);
      }
      done(null, [...names].sort());
    });
  }

  remove(path: string, done: Done): void {
    const change = this.#addPendingChange(path, () => this.#files.delete(path));
    const applyAndReport = (): void => {
      this.#applyChange(change);
      done(null, undefined);
    };
    this.#run("remove", path, 0, 0, done, applyAndReport, (fault) => this.#changeFailed(change, fault));
  }

  create(
    path: string,
    bytes: number,
    fill: (position: number, length: number) => Uint8Array,
    done: Done<DiskFile>,
  ): void {
    const file = new MemoryFile();
    const processNumber = this.#processNumber;
    if (this.#files.has(path)) {
      this.#run("create", path, 0, bytes, done, () => done(diskFailed("create", path, 0, "it exists"), NO_FILE));
      return;
    }
    if (this.bytesUsed + bytes > this.bytesMax) {
      this.#run("create", path, 0, bytes, done, () => done(diskFull(path, bytes), NO_FILE));
      return;
    }
    const change = this.#addPendingChange(path, () => this.#files.set(path, file));
    const write = file.beginWrite(0, [fill(0, bytes)]);
    this.#run(
      "create",
      path,
      0,
      bytes,
      done,
      () => {
        this.#applyChange(change);
        file.finishWriteDurably(write);
        done(null, this.#createHandle(path, file, processNumber));
      },
      () => this.#pendingChanges.delete(change),
    );
  }

  open(path: string, done: Done<DiskFile>): void {
    const processNumber = this.#processNumber;
    this.#run("open", path, 0, 0, done, () => {
      const file = this.#files.get(path);
      if (file === undefined) done(diskFailed("open", path, 0, "there is no such file"), NO_FILE);
      else done(null, this.#createHandle(path, file, processNumber));
    });
  }

  /** A fault of the kind `stall` has no effect here, because time cannot pass within a call. A shortage has: this opens the file. */
  readNow(path: string, position: number, bytes: number): Uint8Array {
    const operation: DiskOperation = { kind: "read", path, position, bytes };
    const [file, fault] = [this.#files.get(path), this.fault(operation)];
    if (fault !== null && fault.kind !== "stall") throw errorOf(fault, operation);
    if (file === undefined) throw diskFailed("open", path, 0, "there is no such file");
    const unreadablePosition = file.firstUnreadableIn(position, bytes);
    if (unreadablePosition >= 0) throw unreadable(path, unreadablePosition, IO_ERROR);
    return file.read(position, bytes);
  }

  /** A fault of the kind `stall` has no effect here either. A power loss may leave a new file empty, but keeps its name. */
  writeNow(path: string, position: number, bytes: Uint8Array): void {
    const operation: DiskOperation = { kind: "write", path, position, bytes: bytes.length };
    const fault = this.#faultOf(operation);
    if (fault?.kind === "error" || fault?.kind === "full") throw errorOf(fault, operation);
    const file = this.#files.getOrInsertComputed(path, () => new MemoryFile());
    const addedBytes = Math.max(0, position + bytes.length - file.length);
    if (!this.#hasSpaceFor(bytes.length, addedBytes)) throw diskFull(path, addedBytes);
    if (fault?.kind === "lost") return;
    file.finishWrite(file.beginWrite(fault?.kind === "misdirected" ? fault.position : position, [bytes]));
  }

  rename(from: string, to: string, done: Done): void {
    if (!this.#files.has(from)) {
      this.#run("rename", from, 0, 0, done, () =>
        done(diskFailed("rename", from, 0, "there is no such file"), undefined),
      );
      return;
    }
    const change = this.#addPendingChange(from, () => {
      const file = this.#files.get(from);
      if (file === undefined) return;
      this.#files.delete(from);
      this.#files.set(to, file);
    });
    const applyAndReport = (): void => {
      this.#applyChange(change);
      done(null, undefined);
    };
    this.#run("rename", from, 0, 0, done, applyAndReport, (fault) => this.#changeFailed(change, fault));
  }

  #createHandle(path: string, file: MemoryFile, processNumber: number): DiskFile {
    return new MemoryHandle(path, file, {
      isAlive: () => processNumber === this.#processNumber,
      faultOf: (operation) => this.#faultOf(operation),
      complete: (operation, act) => this.#complete(processNumber, operation, act),
      hasSpaceFor: (bytes, addedBytes) => this.#hasSpaceFor(bytes, addedBytes),
      onSynced: (syncedPath, bytes) => this.onSynced(syncedPath, bytes),
    });
  }

  #hasSpaceFor(bytes: number, addedBytes: number): boolean {
    const needed = this.copiesOnWrite ? bytes : addedBytes;
    return needed === 0 || this.bytesUsed + needed <= this.bytesMax;
  }

  #faultOf(operation: DiskOperation): DiskFault | null {
    const fault = this.fault(operation);
    return canHit(fault, operation) ? fault : null;
  }

  /** Calls `act` in a later turn, unless a fault is injected or the process has ended by then. */
  #run<T>(
    kind: DiskOperation["kind"],
    path: string,
    position: number,
    bytes: number,
    done: Done<T>,
    act: () => void,
    failed: (fault: DiskFault) => void = DO_NOTHING,
  ): void {
    const processNumber = this.#processNumber;
    const operation: DiskOperation = { kind, path, position, bytes };
    const fault = this.#faultOf(operation);
    if (fault?.kind === "stall") return;
    if (fault === null) {
      this.#complete(processNumber, operation, act);
      return;
    }
    const error = errorOf(fault, operation);
    failed(fault);
    this.#complete(processNumber, operation, () => done(error, undefined as T));
  }

  #complete(processNumber: number, operation: DiskOperation, act: () => void): void {
    this.#runLater(() => {
      if (processNumber === this.#processNumber) act();
    }, operation);
  }

  #addPendingChange(path: string, apply: () => void): DirectoryChange {
    const change = { path, apply };
    this.#pendingChanges.add(change);
    return change;
  }

  /**
   * Handles a failed remove or rename. After an input/output error, the change stays pending,
   * because it may have reached the disk.
   */
  #changeFailed(change: DirectoryChange, fault: DiskFault): void {
    if (fault.kind !== "error") this.#pendingChanges.delete(change);
  }

  #applyChange(change: DirectoryChange): void {
    if (this.#pendingChanges.delete(change)) change.apply();
  }

  #endProcess(handlePendingChange: (change: DirectoryChange) => void): void {
    this.#processNumber += 1;
    this.#isClaimed = false;
    for (const change of this.#pendingChanges) handlePendingChange(change);
    this.#pendingChanges.clear();
  }

  #getFile(path: string): MemoryFile {
    const file = this.#files.get(path);
    if (file === undefined) throw new RangeError(`there is no file ${path} on this disk`);
    return file;
  }

  static {
    brandClass(this, "MemoryDisk");
  }
}

/** Passed to a `Done` callback instead of a file if there is an error. */
const NO_FILE = undefined as unknown as DiskFile;

/** A power loss that keeps all unsynced changes. */
export const KEEP_ALL: PowerLoss = () => SECTOR_BYTES;

/** A power loss that loses all unsynced changes. */
export const LOSE_ALL: PowerLoss = () => 0;
