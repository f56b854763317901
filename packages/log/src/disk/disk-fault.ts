import type { QuorateError } from "@quorate/base";
import { diskFailed, diskFull, shortage, unreadable } from "./disk-errors.ts";

/**
 * An operation that a `MemoryDisk` is about to perform. The disk passes it to the functions in
 * `MemoryDiskOptions`.
 */
export interface DiskOperation {
  readonly kind:
    | "claim"
    | "list"
    | "remove"
    | "create"
    | "open"
    | "rename"
    | "write"
    | "truncate"
    | "sync"
    | "read"
    | "close";
  readonly path: string;
  /** The position of a read, a write, or the sync of a `writeThrough`; 0 otherwise. */
  readonly position: number;
  /** The size of a read, a write, a create, or the sync of a `writeThrough`; 0 otherwise. */
  readonly bytes: number;
}

/**
 * A fault that is injected into one operation.
 *
 * - `error`: an input/output error. A failed read or open has no further effect. After a failed
 *   write or sync, the file refuses all changes, and no later sync makes the data of the failed
 *   sync durable.
 * - `shortage`: the process has no file descriptor left, and nothing changed. Affects only claim,
 *   list, remove, create, open, rename and `readNow`.
 * - `full`: the disk has no space for a create or a write.
 * - `stall`: the operation never completes.
 * - `lost`: a write reports success, but nothing was written.
 * - `misdirected`: a write goes to `position` instead.
 */
export interface DiskFault {
  readonly kind: "error" | "shortage" | "full" | "stall" | "lost" | "misdirected";
  /** Where a misdirected write goes; 0 for other faults. */
  readonly position: number;
}

/** This text is in the message of every injected input/output error. */
export const IO_ERROR = "input/output error";

const OPEN_FILE_OPERATIONS: ReadonlySet<DiskOperation["kind"]> = new Set([
  "read",
  "write",
  "truncate",
  "sync",
  "close",
]);

/**
 * Whether the fault can affect the operation. A shortage of descriptors does not affect files that
 * are already open.
 */
export function canHit(fault: DiskFault | null, { kind }: DiskOperation): fault is DiskFault {
  return fault !== null && !(fault.kind === "shortage" && OPEN_FILE_OPERATIONS.has(kind));
}

/** Returns the error with which an operation fails if this fault is injected into it. */
export function errorOf(fault: DiskFault, { kind, path, position, bytes }: DiskOperation): QuorateError {
  if (fault.kind === "full") return diskFull(path, bytes);
  if (fault.kind === "shortage") return shortage(kind, path, "too many open files");
  return kind === "read" || kind === "open"
    ? unreadable(path, position, IO_ERROR)
    : diskFailed(kind, path, position, IO_ERROR);
}
