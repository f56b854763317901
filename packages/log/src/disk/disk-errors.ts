import { QuorateError } from "@quorate/base";

/**
 * Returns the error for a failure after which the state of the file is unknown. This process must
 * not rely on the file any more.
 */
export function diskFailed(operation: string, path: string, position: number, cause: unknown): QuorateError {
  return new QuorateError(
    "LOG_FAILED",
    `${operation} of ${path} at byte ${position} failed: ${reasonOf(cause)}. The file is not to be trusted again in this process; check the disk, then start the node again.`,
    { outcome: "not-applied", detail: { operation, path, position }, cause },
  );
}

/**
 * Returns the error for a full disk. Nothing changed, and the operation may be repeated.
 *
 * @param bytes - the space that a new or longer file needs; 0 if the write would only overwrite a
 * file, or if this is unknown.
 */
export function diskFull(path: string, bytes: number, cause: unknown = null): QuorateError {
  return new QuorateError(
    "DISK_FULL",
    `No space ${bytes === 0 ? "to write to" : `for ${bytes} bytes of`} ${path}. Writes wait until there is space; free some on this disk.`,
    { outcome: "not-applied", detail: { path, bytes }, cause },
  );
}

export function overBudget(path: string, budgetBytes: number): QuorateError {
  const message = `${path} does not fit into the node's disk budget of ${budgetBytes} bytes. "quorate status" says how much is missing`;
  return new QuorateError("DISK_FULL", message, { outcome: "not-applied", detail: { path, budgetBytes } });
}

/**
 * Returns the error for bytes that the disk cannot read any more. Callers treat them like bytes
 * with a wrong checksum.
 */
export function unreadable(path: string, position: number, cause: unknown): QuorateError {
  return new QuorateError(
    "LOG_CORRUPT",
    `${path} cannot be read at byte ${position}: ${reasonOf(cause)}. What it held is repaired from other nodes; check the disk.`,
    { outcome: "not-applied", detail: { file: path, offset: position }, cause },
  );
}

/**
 * Returns the error for a process that lacks file descriptors or memory. Nothing changed, and the
 * operation may be repeated.
 */
export function shortage(operation: string, path: string, cause: unknown): QuorateError {
  return new QuorateError(
    "OVERLOADED",
    `${operation} of ${path} failed: ${reasonOf(cause)}. Close connections or raise the limit of open files (ulimit -n), then try again.`,
    { outcome: "not-applied", detail: { operation, path }, cause },
  );
}

/**
 * Returns the error for a data folder that another process has claimed.
 *
 * @param pid - the id of that process in its own container; 0 if unknown.
 * @param host - the name of the machine or container in which that process runs.
 */
export function folderInUse(folder: string, pid: number, host: string = ""): QuorateError {
  const holder = pid === 0 ? "another process" : `process ${pid}${host === "" ? "" : ` on ${host}`}`;
  return new QuorateError(
    "FOLDER_IN_USE",
    `The folder ${folder} is held by ${holder}. Stop that process, or give this node a folder of its own.`,
    { outcome: "not-applied", detail: { folder, pid, host } },
  );
}

/** Returns the error for a path that the process may not write to. */
export function notWritable(path: string, cause: unknown): QuorateError {
  return new QuorateError(
    "NOT_WRITABLE",
    `${path} cannot be written: ${reasonOf(cause)}. Give this user the right to write there, or choose another folder.`,
    { outcome: "not-applied", detail: { path }, cause },
  );
}

function reasonOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}
