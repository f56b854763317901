import type { QuorateError } from "@quorate/base";
import type { DiskFile, Done } from "./disk.ts";
import { diskFailed, diskFull, unreadable } from "./disk-errors.ts";
import { type DiskFault, type DiskOperation, errorOf, IO_ERROR } from "./disk-fault.ts";
import type { MemoryFile, SyncedBytes } from "./memory-file.ts";

/** What an open file needs from its disk and from the process that opened it. */
export interface HandleContext {
  isAlive(): boolean;
  faultOf(operation: DiskOperation): DiskFault | null;
  /** Calls `act` in a later turn, unless the process has ended by then. */
  complete(operation: DiskOperation, act: () => void): void;
  /** Whether there is space for a write of `bytes` bytes that extends the file by `addedBytes`. */
  hasSpaceFor(bytes: number, addedBytes: number): boolean;
  onSynced(path: string, synced: SyncedBytes): void;
}

/** An open file of a memory disk. */
export class MemoryHandle implements DiskFile {
  readonly path: string;
  readonly #file: MemoryFile;
  readonly #context: HandleContext;
  #failure: QuorateError | null = null;

  constructor(path: string, file: MemoryFile, context: HandleContext) {
    this.path = path;
    this.#file = file;
    this.#context = context;
  }

  get bytes(): number {
    return this.#file.length;
  }

  write(position: number, parts: readonly Uint8Array[], done: Done): void {
    const operation = this.#createOperation("write", position, lengthOf(parts));
    if (this.#refuseIfFailed(operation, done)) return;
    this.#write(operation, parts, this.#context.faultOf(operation), done);
  }

  writeThrough(position: number, bytes: Uint8Array, done: Done): void {
    const context = this.#context;
    const file = this.#file;
    const writing = this.#createOperation("write", position, bytes.length);
    if (this.#refuseIfFailed(writing, done)) return;
    const writeFault = context.faultOf(writing);
    const operation = this.#createOperation("sync", position, bytes.length);
    const syncFault = context.faultOf(operation);
    const isFaultless = writeFault === null && syncFault === null && !file.hasUnreadableBlocks;
    if (!isFaultless || position + bytes.length > file.length || !context.hasSpaceFor(bytes.length, 0)) {
      this.#write(writing, [bytes], writeFault, (error) => {
        if (error === null) this.#sync(syncFault, done);
        else done(error, undefined);
      });
      return;
    }
    const pendingWrite = file.beginWrite(position, [bytes]);
    context.complete(operation, () => {
      const syncedBytes = file.finishWriteThrough(pendingWrite);
      if (syncedBytes !== null) context.onSynced(this.path, syncedBytes);
      done(null, undefined);
    });
  }

  sync(done: Done): void {
    const operation = this.#createOperation("sync", 0, 0);
    if (!this.#refuseIfFailed(operation, done)) this.#sync(this.#context.faultOf(operation), done);
  }

  truncate(bytes: number, done: Done): void {
    const operation = this.#createOperation("truncate", 0, 0);
    if (this.#refuseIfFailed(operation, done)) return;
    this.#run(operation, done, () => {
      this.#file.truncate(bytes);
      done(null, undefined);
    });
  }

  read(position: number, bytes: number, done: Done<Uint8Array>): void {
    const file = this.#file;
    this.#run(this.#createOperation("read", position, bytes), done, () => {
      const unreadablePosition = file.firstUnreadableIn(position, bytes);
      if (unreadablePosition < 0) done(null, file.read(position, bytes));
      else done(unreadable(this.path, unreadablePosition, IO_ERROR), new Uint8Array(0));
    });
  }

  readThrough(position: number, bytes: number, done: Done<Uint8Array | null>): void {
    this.read(position, bytes, (error) => {
      const end = position + bytes;
      done(error, error === null ? this.#file.durableContent(position, end).slice(position, end) : null);
    });
  }

  close(done: Done): void {
    this.#run(this.#createOperation("close", 0, 0), done, () => done(null, undefined));
  }

  #createOperation(kind: DiskOperation["kind"], position: number, bytes: number): DiskOperation {
    return { kind, path: this.path, position, bytes };
  }

  /**
   * Returns true if the file refuses changes. It does so after its process has ended, or after a
   * write or sync has failed with `LOG_FAILED`. In the second case, also passes the error of that
   * failure to `done`.
   */
  #refuseIfFailed(operation: DiskOperation, done: Done): boolean {
    if (!this.#context.isAlive()) return true;
    const failed = this.#failure;
    if (failed !== null) this.#run(operation, done, () => done(failed, undefined));
    return failed !== null;
  }

  #run<T>(operation: DiskOperation, done: Done<T>, act: () => void): void {
    const context = this.#context;
    if (!context.isAlive()) return;
    const fault = context.faultOf(operation);
    if (fault?.kind === "stall") return;
    context.complete(operation, fault === null ? act : () => done(errorOf(fault, operation), undefined as T));
  }

  #write(operation: DiskOperation, parts: readonly Uint8Array[], injected: DiskFault | null, done: Done): void {
    const { position, bytes } = operation;
    const file = this.#file;
    const needsRead = file.needsUnreadablePart(position, bytes);
    const fault: DiskFault | null = injected ?? (needsRead ? { kind: "error", position: 0 } : null);
    const addedBytes = Math.max(0, position + bytes - file.length);
    if (fault?.kind === "full" || !this.#context.hasSpaceFor(bytes, addedBytes)) {
      this.#context.complete(operation, () => done(diskFull(this.path, addedBytes), undefined));
      return;
    }
    const pendingWrite = file.beginWrite(fault?.kind === "misdirected" ? fault.position : position, parts);
    if (fault?.kind === "stall") return;
    if (fault?.kind === "lost") file.dropWrite(pendingWrite);
    if (fault?.kind === "error") this.#failure = diskFailed("write", this.path, position, IO_ERROR);
    this.#context.complete(operation, () => {
      file.finishWrite(pendingWrite);
      done(this.#failure, undefined);
    });
  }

  #sync(fault: DiskFault | null, done: Done): void {
    const finishSync = fault === null ? this.#file.beginSync() : null;
    if (fault?.kind === "stall") return;
    if (fault !== null) {
      this.#file.failSync();
      this.#failure = diskFailed("sync", this.path, 0, IO_ERROR);
    }
    this.#context.complete(this.#createOperation("sync", 0, 0), () => {
      const syncedBytes = finishSync === null ? null : finishSync();
      if (syncedBytes !== null) this.#context.onSynced(this.path, syncedBytes);
      done(this.#failure, undefined);
    });
  }
}

function lengthOf(parts: readonly Uint8Array[]): number {
  let length = 0;
  for (const part of parts) length += part.length;
  return length;
}
