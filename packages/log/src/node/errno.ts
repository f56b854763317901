import { isOutOfSpace, type QuorateError } from "@quorate/base";
import { diskFailed, diskFull, notWritable, shortage, unreadable } from "../disk/disk-errors.ts";

/**
 * Codes of temporary errors: the process or machine lacks file descriptors or memory at the moment.
 */
const SHORTAGE_CODES: ReadonlySet<string | undefined> = new Set([
  "EMFILE",
  "ENFILE",
  "ENOMEM",
  "ENOBUFS",
  "EAGAIN",
  "EINTR",
]);

const DENIED_CODES: ReadonlySet<string | undefined> = new Set(["EACCES", "EPERM", "EROFS"]);

/** Codes of errors that come from a wrong path or argument, not from a damaged disk. */
const NO_FILE_CODES: ReadonlySet<string | undefined> = new Set([
  "ENOENT",
  "ENOTDIR",
  "EISDIR",
  "EEXIST",
  "ELOOP",
  "ENAMETOOLONG",
  "EINVAL",
  "EBADF",
]);

export function isShortage({ code }: NodeJS.ErrnoException): boolean {
  return SHORTAGE_CODES.has(code);
}

/** Converts a file system error to an error with the code that `Disk` documents. */
export function toDiskError(
  operation: string,
  path: string,
  position: number,
  error: NodeJS.ErrnoException,
): QuorateError {
  if (isShortage(error)) return shortage(operation, path, error);
  if (isOutOfSpace(error)) return diskFull(path, 0, error);
  if (DENIED_CODES.has(error.code)) return notWritable(path, error);
  const isReading = operation === "read" || operation === "open";
  // Disks and file systems report damage with many codes (EIO, EUCLEAN, EBADMSG, ENODATA …), and
  // Node has no name for some of them. So every unknown code counts as damage.
  if (isReading && !NO_FILE_CODES.has(error.code)) return unreadable(path, position, error);
  return diskFailed(operation, path, position, error);
}
