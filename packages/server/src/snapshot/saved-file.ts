import type { FileHandle } from "node:fs/promises";
import { basename, dirname, resolve } from "node:path";

import { replaceFile } from "@quorate/io";
import {
  type DiskFile,
  type Done,
  encodeSavedNote,
  readSavedNotes,
  readSavedSnapshot,
  type SavedNote,
  type SavedPart,
  type SavedSnapshot,
} from "@quorate/log";
import { createReadOnlyNodeDisk } from "@quorate/log/node";
import { QuorateError } from "@quorate/machine";

/** Writes one snapshot to a file. */
export interface SnapshotWriter {
  /** Appends bytes to the snapshot. */
  write(bytes: Uint8Array): Promise<void>;
  /** Drops what was written of this snapshot, for another attempt. */
  restart(): void;
}

/** Writes one snapshot, and returns a note about its origin, which is stored with it. */
export type WriteSnapshot = (writer: SnapshotWriter) => Promise<Omit<SavedNote, "bytes" | "part" | "parts">>;

/**
 * Writes saved snapshots to a new file, one for each group. The file is first written under a
 * temporary name, synced, and read back to check it. Only then is it renamed, so a file with the final
 * name is always complete.
 *
 * @throws QuorateError `BAD_OPTION` if the file exists already; `LOG_CORRUPT` if the file that was
 * read back is damaged.
 */
export async function writeSavedFile(
  file: string,
  snapshots: readonly WriteSnapshot[],
): Promise<readonly SavedSnapshot[]> {
  let saved: readonly SavedSnapshot[] = [];
  const writeAndCheck = async (handle: FileHandle, unfinishedFile: string): Promise<void> => {
    await writeSnapshots(handle, snapshots);
    await handle.sync();
    saved = await readSavedFile(unfinishedFile);
  };
  await replaceFile(file, writeAndCheck, { mustBeNew: true });
  return saved;
}

async function writeSnapshots(handle: FileHandle, snapshots: readonly WriteSnapshot[]): Promise<void> {
  let position = 0;
  const write = async (bytes: Uint8Array): Promise<void> => {
    for (let done = 0; done < bytes.length;) {
      const { bytesWritten } = await handle.write(bytes, done, bytes.length - done, position);
      done += bytesWritten;
      position += bytesWritten;
    }
  };
  for (const [index, writeSnapshot] of snapshots.entries()) {
    const begin = position;
    const note = await writeSnapshot({ write, restart: () => (position = begin) });
    await write(encodeSavedNote({ ...note, bytes: position - begin, part: index + 1, parts: snapshots.length }));
  }
  // An attempt that was dropped may have been longer than the file is now.
  await handle.truncate(position);
}

/**
 * Reads and checks a saved file. Returns its snapshots without their states.
 *
 * @param onSnapshot - gets each snapshot in the order of the file, with its state in chunks. By
 *   default, the states are only checked, and need no memory.
 * @throws QuorateError `LOG_CORRUPT` with file and offset; `LOG_NEWER`; `BAD_OPTION` if the file
 * cannot be read.
 */
export async function readSavedFile(
  file: string,
  onSnapshot?: (snapshot: SavedSnapshot, chunks: readonly Uint8Array[]) => Promise<void>,
): Promise<readonly SavedSnapshot[]> {
  const openedFile = await promiseOf<DiskFile>((done) =>
    createReadOnlyNodeDisk(dirname(resolve(file))).open(basename(file), done),
  ).catch((error: unknown) => {
    throw new QuorateError("BAD_OPTION", "not-applied", `${file} cannot be read: ${reasonOf(error)}`, { file });
  });
  try {
    const snapshots: SavedSnapshot[] = [];
    for (const part of await promiseOf<readonly SavedPart[]>((done) => readSavedNotes(openedFile, done))) {
      const chunks: Uint8Array[] = [];
      const keep = onSnapshot === undefined ? (): void => undefined : (chunk: Uint8Array) => void chunks.push(chunk);
      const snapshot = await promiseOf<SavedSnapshot>((done) => readSavedSnapshot(openedFile, part, keep, done));
      snapshots.push(snapshot);
      await onSnapshot?.(snapshot, chunks);
    }
    return snapshots;
  } finally {
    await promiseOf((done) => openedFile.close(done));
  }
}

/** Converts an operation that ends with a callback into a promise. */
export function promiseOf<T = void>(begin: (done: Done<T>) => void): Promise<T> {
  return new Promise((settle, reject) => begin((error, value) => (error === null ? settle(value) : reject(error))));
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
