/** What Node's native code does in several system calls. A fault may strike between them. */
import { dirname, sep } from "node:path";
import { attempt, fail, naming, systemCodeOf } from "../../files/errors.ts";
import { isDirectory, type OpenFile, type Status } from "../../files/file-system.ts";
import type { ProcessFiles } from "./process-files.ts";
import type { Steps } from "./steps.ts";

const CHUNK_BYTES = 65_536;
/** `readFile` reads a larger file in several requests. */
const REQUEST_BYTES = 524_288;
const READ_BYTES_MAX = 2 ** 31 - 1;

export function statOf(files: ProcessFiles, given: string, follows: boolean): Status {
  const { system, path } = files.route(given, follows || given.endsWith(sep));
  return system.stat(path, follows);
}

/** Closes `fd` afterwards. */
export function withFile<T>(files: ProcessFiles, fd: number, work: (fd: number) => T): T {
  try {
    return work(fd);
  } finally {
    files.close(fd);
  }
}

/** Like {@link withFile}, with other system calls in between. */
export function* withFileSteps<T>(files: ProcessFiles, fd: number, work: (fd: number) => Steps<T>): Steps<T> {
  try {
    yield;
    return yield* work(fd);
  } finally {
    // Other code may have closed the descriptor by mistake.
    naming({ syscall: "close" }, () => files.close(fd));
  }
}

/** It is empty at the end of the file. */
export function readChunk(file: OpenFile, bytesMax: number = CHUNK_BYTES): Uint8Array {
  const chunk = Buffer.allocUnsafe(bytesMax);
  return chunk.subarray(0, file.read(chunk, null));
}

export function readAll(file: OpenFile): Buffer {
  const chunks: Uint8Array[] = [];
  for (let chunk = readChunk(file); chunk.length > 0; chunk = readChunk(file)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/** Reads as `readFile` does: no more than the size that the file has at first, unless that is 0. */
export function* readToSize(file: OpenFile): Steps<Buffer> {
  const { size } = file.stat();
  if (size > READ_BYTES_MAX)
    throw Object.assign(new RangeError(`File size (${size}) is greater than 2 GiB`), { code: "ERR_FS_FILE_TOO_LARGE" });
  const chunks: Uint8Array[] = [];
  let count = 0;
  do {
    yield size > REQUEST_BYTES ? "new-request" : undefined;
    chunks.push(readChunk(file, size === 0 ? CHUNK_BYTES : Math.min(size - count, REQUEST_BYTES)));
    count += chunks.at(-1)!.length;
  } while (chunks.at(-1)!.length > 0 && count !== size);
  return Buffer.concat(chunks);
}

export function writeAll(file: OpenFile, bytes: Uint8Array): void {
  let written = 0;
  while (written < bytes.length) written += file.write(bytes.subarray(written), null);
}

export function makeFolder(files: ProcessFiles, given: string, mode: number): void {
  const { system, path } = files.route(given, false, "mkdir");
  system.mkdir(path, mode);
}

/** Returns the first folder that it has created. */
export function* makeFolders(
  files: ProcessFiles,
  given: string,
  mode: number,
  isParent: boolean = false,
): Steps<string | undefined> {
  let first: string | undefined;
  // Like Node, it tries again if someone removes the parent that it has made.
  for (;;) {
    try {
      makeFolder(files, given, mode);
      return first ?? given;
    } catch (error) {
      if (systemCodeOf(error) === "EEXIST") break;
      if (systemCodeOf(error) !== "ENOENT" || dirname(given) === given) throw error;
    }
    yield "new-request";
    const made = yield* makeFolders(files, dirname(given), mode, true);
    first ??= made;
    yield "new-request";
  }
  const stat = (): Status => statOf(files, given, true);
  // Only in an asynchronous call, Node takes a dangling link among the parents for a file.
  if (isDirectory(isParent && files.isAsynchronous ? attempt(stat) : stat())) return first;
  return fail(isParent ? "ENOTDIR" : "EEXIST");
}

export function removeFolder(files: ProcessFiles, given: string): void {
  const { system, path } = files.route(given, false, "rmdir");
  system.rmdir(path);
}

export function removeTree(files: ProcessFiles, given: string): void {
  const find = (): Status | null => attempt(() => statOf(files, given, false), ["ENOENT", "ENOTDIR"]) ?? null;
  // Node takes a loop of links for a file, and reports the error of its removal.
  const status = attempt(find, ["ELOOP"]);
  if (status === null) return;
  const { system, path } = files.route(given, false, "write");
  if (status === undefined || !isDirectory(status)) return system.unlink(path);
  const folder = system.realpath(path);
  for (const name of system.list(path)) removeTree(files, folder + sep + name);
  attempt(() => removeFolder(files, given), ["ENOENT"]);
}
