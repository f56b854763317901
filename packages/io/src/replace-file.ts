import type { Stats } from "node:fs";
import { type FileHandle, link, lstat, open, realpath, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

import { PRIVATE_FILE_MODE, QuorateError, isOutOfSpace } from "@quorate/base";

/** Options of {@link replaceFile}. */
export interface ReplaceOptions {
  /** Refuses to replace a file that exists. */
  readonly mustBeNew?: boolean;
  /**
   * Set this for a file that several users and processes edit. Writers then take turns, so the
   * callback can read the file without losing an update. And a writer that cannot keep the owner of
   * the file fails, because the owner might no longer be able to read it.
   */
  readonly isShared?: boolean;
  /** How long a writer of a shared file waits for another one. The default is 10,000. */
  readonly waitMs?: number;
}

const RETRY_MS = 20;

/**
 * Writes a file under the name `FILE.new`, syncs it, and renames it. Readers, and a crash, see the
 * old content or all of the new one. A new file is private. An existing file keeps its owner and permissions, and a
 * symbolic link keeps pointing to it.
 *
 * @param content - the text, or a function that writes the temporary file.
 * @throws QuorateError `DISK_FULL` or `NOT_WRITABLE`; `BAD_OPTION` for `mustBeNew`; and what
 *   `content` throws.
 */
export async function replaceFile(
  file: string,
  content: string | ((handle: FileHandle, temporary: string) => Promise<void>),
  options: ReplaceOptions = {},
): Promise<void> {
  let target: string;
  try {
    if (options.mustBeNew === true) await refuseExisting(file);
    target = (await realpath(file).catch(nullIfMissing)) ?? file;
    const temporary = `${target}.new`;
    const handle = await createTemporary(temporary, options);
    let created: Stats | null = null;
    try {
      try {
        created = await handle.stat();
        await copyOwnership(target, handle, created, options);
        await (typeof content === "string" ? handle.writeFile(content) : content(handle, temporary));
        await handle.sync();
      } finally {
        await handle.close();
      }
      if (!(await isStillAt(temporary, created))) throw failure("NOT_WRITABLE", file, "another process writes it, too");
      await (options.mustBeNew === true ? renameToNew(temporary, file) : rename(temporary, target));
    } catch (error) {
      if (created === null || (await isStillAt(temporary, created))) await rm(temporary, { force: true });
      throw error;
    }
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    if (syscall === undefined) throw error;
    throw failure(isOutOfSpace(error as NodeJS.ErrnoException) ? "DISK_FULL" : "NOT_WRITABLE", file, message, error);
  }
  await syncFolder(dirname(target)).catch((cause: Error) => {
    const message = `${file} was written, but a power loss may undo that: ${cause.message}`;
    throw new QuorateError("NOT_WRITABLE", message, { outcome: "unknown", detail: { file }, cause });
  });
}

/** Makes the names in a folder durable, where the system can. */
async function syncFolder(folder: string): Promise<void> {
  if (process.platform === "win32") return;
  let handle: FileHandle | undefined;
  try {
    handle = await open(folder, "r");
    await handle.sync();
  } catch (error) {
    // Some network file systems cannot sync a folder, and a drop folder cannot be opened.
    if (!["EINVAL", "ENOTSUP", "EACCES"].includes(codeOf(error))) throw error;
  } finally {
    await handle?.close();
  }
}

/** Never opens an existing name: it may be a link, or belong to another user. */
async function createTemporary(temporary: string, options: ReplaceOptions): Promise<FileHandle> {
  const { isShared = false, waitMs = 10_000 } = options;
  if (!isShared) await rm(temporary, { force: true });
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    try {
      return await open(temporary, "wx", PRIVATE_FILE_MODE);
    } catch (error) {
      if (!isShared || codeOf(error) !== "EEXIST") throw error;
    }
    if (waitedMs >= waitMs) {
      const why = `another command is changing it. If none runs, delete ${temporary}`;
      throw failure("NOT_WRITABLE", temporary.replace(/\.new$/, ""), why);
    }
    await delay(RETRY_MS);
  }
}

async function copyOwnership(file: string, handle: FileHandle, created: Stats, options: ReplaceOptions): Promise<void> {
  const old = await stat(file).catch(nullIfMissing);
  if (old === null) return;
  if (!old.isFile()) throw failure("NOT_WRITABLE", file, "it is not a regular file");
  if (old.uid !== created.uid || old.gid !== created.gid) {
    try {
      await handle.chown(old.uid, old.gid);
    } catch (error) {
      if (codeOf(error) !== "EPERM") throw error;
      const locksOut = old.uid !== created.uid || (old.mode & 0o070) !== 0;
      if (options.isShared === true && locksOut) {
        const why = `it would lose its owner (user ${old.uid}, group ${old.gid}). Run the command as that user, or as root`;
        throw failure("NOT_WRITABLE", file, why, error);
      }
      // The old permissions were meant for another group.
      return;
    }
  }
  if ((old.mode & 0o777) !== (created.mode & 0o777)) await handle.chmod(old.mode & 0o777);
}

/** Unlike `rename`, `link` fails if somebody has created the file meanwhile. */
async function renameToNew(temporary: string, file: string): Promise<void> {
  try {
    await link(temporary, file);
  } catch {
    // The file exists, or the file system has no hard links.
    await refuseExisting(file);
    return rename(temporary, file);
  }
  await rm(temporary);
}

async function refuseExisting(file: string): Promise<void> {
  if ((await lstat(file).catch(nullIfMissing)) === null) return;
  throw new QuorateError("BAD_OPTION", `${file} already exists: choose another name`, {
    outcome: "not-applied",
    detail: { file },
  });
}

async function isStillAt(path: string, created: Stats): Promise<boolean> {
  return (await lstat(path).catch(nullIfMissing))?.ino === created.ino;
}

function nullIfMissing(error: unknown): null {
  if (codeOf(error) !== "ENOENT") throw error;
  return null;
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? "";
}

function failure(code: "NOT_WRITABLE" | "DISK_FULL", file: string, why: string, cause?: unknown): QuorateError {
  return new QuorateError(code, `${file} cannot be written: ${why}`, {
    outcome: "not-applied",
    detail: { file },
    cause,
  });
}
