import type { FileHandle } from "node:fs/promises";
import { basename, dirname, resolve } from "node:path";

import { QuorateError } from "@quorate/base";
import { replaceFile } from "@quorate/io";
import { promiseOf } from "@quorate/cluster";
import type { DiskFile } from "@quorate/log";
import { createReadOnlyNodeDisk } from "@quorate/log/node";
import { BOLT_HEAD_BYTES, explainEtcdSnapshot, isEtcdSnapshot } from "./etcd-snapshot.ts";
import {
  type Extent,
  type OnSnapshot,
  readSnapshots,
  type SavedGroup,
  type WriteSnapshot,
  writeSnapshots,
} from "./saved-snapshots.ts";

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
): Promise<readonly SavedGroup[]> {
  let saved: readonly SavedGroup[] = [];
  const writeAndCheck = async (handle: FileHandle, unfinishedFile: string): Promise<void> => {
    await writeSnapshots(handle, snapshots);
    await handle.sync();
    saved = await readSavedFile(unfinishedFile);
  };
  await replaceFile(file, writeAndCheck, { mustBeNew: true });
  return saved;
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
  onSnapshot?: OnSnapshot,
  extent?: Extent,
): Promise<readonly SavedGroup[]> {
  const openedFile = await promiseOf<DiskFile>((done) =>
    createReadOnlyNodeDisk(dirname(resolve(file))).open(basename(file), done),
  ).catch((error: unknown) => {
    throw new QuorateError("BAD_OPTION", `${file} cannot be read: ${reasonOf(error)}`, {
      outcome: "not-applied",
      detail: { file },
    });
  });
  // If the start cannot be read, `readSnapshots` reports that.
  const head = await promiseOf<Uint8Array>((done) => openedFile.read(0, BOLT_HEAD_BYTES, done)).catch(() => null);
  if (head === null || !isEtcdSnapshot(head)) return readSnapshots(openedFile, onSnapshot, extent);
  await promiseOf((done) => openedFile.close(done));
  throw new QuorateError("BAD_OPTION", `${file} is a snapshot of etcd. ${explainEtcdSnapshot(file)}`, {
    outcome: "not-applied",
    detail: {
      file,
    },
  });
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
