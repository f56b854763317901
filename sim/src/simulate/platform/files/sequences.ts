/** What Node's native code does in several system calls. A fault may strike between them. */
import { dirname, sep } from "node:path";
import { attempt, fail, systemCodeOf } from "../../files/errors.ts";
import { isDirectory, type OpenFile, type Status } from "../../files/file-system.ts";
import type { ProcessFiles } from "./process-files.ts";

const CHUNK_BYTES = 65_536;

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

/** It is empty at the end of the file. */
export function readChunk(file: OpenFile): Uint8Array {
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  return chunk.subarray(0, file.read(chunk, null));
}

export function readAll(file: OpenFile): Buffer {
  const chunks: Uint8Array[] = [];
  for (let chunk = readChunk(file); chunk.length > 0; chunk = readChunk(file)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

export function writeAll(file: OpenFile, bytes: Uint8Array): void {
  let written = 0;
  while (written < bytes.length) written += file.write(bytes.subarray(written), null);
}

/** Returns the first folder that it has created. */
export function makeFolders(
  files: ProcessFiles,
  given: string,
  mode: number,
  isParent: boolean = false,
): string | undefined {
  const make = (): string | undefined => {
    try {
      const { system, path } = files.route(given, false, "mkdir");
      system.mkdir(path, mode);
      return given;
    } catch (error) {
      if (systemCodeOf(error) !== "EEXIST") throw error;
      const stat = (): Status => statOf(files, given, true);
      // Only in an asynchronous call, Node takes a dangling link among the parents for a file.
      if (isDirectory(isParent && files.isAsynchronous ? attempt(stat) : stat())) return undefined;
      return fail(isParent ? "ENOTDIR" : "EEXIST");
    }
  };
  try {
    return make();
  } catch (error) {
    if (systemCodeOf(error) !== "ENOENT" || dirname(given) === given) throw error;
  }
  const first = makeFolders(files, dirname(given), mode, true);
  const last = make();
  return first ?? last;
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
  attempt(() => system.rmdir(path), ["ENOENT"]);
}
