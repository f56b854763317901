/** `copyFile`, and the parts of `cpSync` that are native. */
import { constants } from "node:fs";
import { dirname, resolve } from "node:path";
import { attempt, fail, naming } from "../../files/errors.ts";
import { hasFlags, isDirectory, isWithin, type OpenFile, type Status } from "../../files/file-system.ts";
import type { ProcessFiles } from "./process-files.ts";
import { ownFs } from "../../files/real-files.ts";
import { type Path, textOf } from "./encoding.ts";
import { makeFolders, readChunk, statOf, withFileSteps, writeAll } from "./sequences.ts";
import { finish, namingSteps, type Steps } from "./steps.ts";

const { COPYFILE_EXCL, COPYFILE_FICLONE_FORCE, O_CREAT, O_EXCL, O_RDONLY, O_WRONLY } = constants;

/** Takes the steps of libuv, which removes the target of a failed copy. */
export function copyFile(files: ProcessFiles, from: Path, to: Path, how: number | null): Steps<void> {
  const [path, dest] = [textOf(from), textOf(to)];
  function* fill(target: OpenFile, source: OpenFile, status: Status): Steps<void> {
    if (isSameFile(status, target.stat())) return;
    if (target.stat().size > 0) target.truncate(0);
    if (target.stat().mode !== status.mode) target.setAttributes({ mode: status.mode });
    yield;
    if (isDirectory(status) || hasFlags(how ?? 0, COPYFILE_FICLONE_FORCE)) {
      attempt(() => ownFs.unlinkSync(dest));
      fail(isDirectory(status) ? "EISDIR" : "ENOTSUP");
    }
    writeAll(target, readChunk(source, status.size));
  }
  function* copy(): Steps<void> {
    yield* withFileSteps(files, files.open(path, O_RDONLY, 0), (sourceFd) => {
      const source = files.fileOf(sourceFd);
      const status = source.stat();
      const flags = O_WRONLY | O_CREAT | (hasFlags(how ?? 0, COPYFILE_EXCL) ? O_EXCL : 0);
      const targetFd = files.open(dest, flags, status.mode);
      return withFileSteps(files, targetFd, () => fill(files.fileOf(targetFd, "write"), source, status));
    });
  }
  return namingSteps({ syscall: "copyfile", path, dest }, copy());
}

/** Throws Node's errors for a copy that `cpSync` refuses. Otherwise it creates the parent of the target. */
export function checkCopy(files: ProcessFiles, from: Path, to: Path, follows: boolean, isRecursive: boolean): void {
  const [path, dest] = [textOf(from), textOf(to)];
  const refuse = (code: string, message: string): never => {
    throw Object.assign(new Error(message), { code });
  };
  const source = naming({ syscall: follows ? "stat" : "lstat", path }, () => statOf(files, path, follows));
  const target = attempt(() => statOf(files, dest, follows));
  if (target !== undefined) {
    // Node follows links for this comparison, even if the copy does not.
    const [one, other] = [path, dest].map((each) => attempt(() => statOf(files, each, true)));
    if (one !== undefined && other !== undefined && isSameFile(one, other))
      refuse("ERR_FS_CP_EINVAL", `src and dest cannot be the same ${dest}`);
    if (isDirectory(source) && !isDirectory(target))
      refuse("ERR_FS_CP_DIR_TO_NON_DIR", `Cannot overwrite non-directory ${dest} with directory ${path}`);
    if (!isDirectory(source) && isDirectory(target))
      refuse("ERR_FS_CP_NON_DIR_TO_DIR", `Cannot overwrite directory ${dest} with non-directory ${path}`);
  }
  if (isDirectory(source) && isWithin(resolve(dest), resolve(path)))
    refuse("ERR_FS_CP_EINVAL", `Cannot copy ${path} to a subdirectory of self ${dest}`);
  if (isDirectory(source) && !isRecursive)
    refuse("ERR_FS_EISDIR", `Recursive option not enabled, cannot copy a directory: ${path}`);
  // If this fails, so does the copy.
  attempt(() => finish(makeFolders(files, dirname(dest), 0o777)));
}

export function overwriteFile(files: ProcessFiles, from: Path, to: Path, how: number, keepsTimes: boolean): void {
  const { atime, mtime } = ownFs.statSync(textOf(from));
  ownFs.unlinkSync(textOf(to));
  finish(copyFile(files, from, to, how));
  if (keepsTimes) ownFs.utimesSync(textOf(to), atime, mtime);
}

/** Passes a filter that accepts everything, because Node then walks the folder in JavaScript instead of in native code. */
export function copyFolder(_files: ProcessFiles, from: Path, to: Path, ...flags: boolean[]): void {
  const [force, dereference, errorOnExist, verbatimSymlinks, preserveTimestamps] = flags;
  const options = { force, dereference, errorOnExist, verbatimSymlinks, preserveTimestamps };
  ownFs.cpSync(textOf(from), textOf(to), { ...(options as object), recursive: true, filter: () => true });
}

function isSameFile(one: Status, other: Status): boolean {
  return one.dev === other.dev && one.ino === other.ino;
}
