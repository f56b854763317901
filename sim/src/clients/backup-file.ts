import type { Clock } from "@quorate/base";
import { promiseOf } from "@quorate/cluster";
import {
  type DiskFile,
  MemoryDisk,
  readSavedNotes,
  readSavedSnapshot,
  type SavedPart,
  type SavedSnapshot,
} from "@quorate/log";
import type { Quorate } from "@quorate/sdk";
import {
  downloadCluster,
  type OnSnapshot,
  readSnapshots,
  type SavedGroup,
  type WriteSnapshot,
  writeSnapshots,
} from "@quorate/server/portable";
import type { VirtualNode } from "../world/virtual-node.ts";

const FILE = "backup";

/** Reads the snapshots of a backup. */
export type Backup = (onSnapshot?: OnSnapshot) => Promise<readonly SavedGroup[]>;

/** Returns the file that `quorate snapshot save` would write. */
export function saveBackup(
  quorate: Quorate,
  clock: Clock,
  endpoints: readonly string[],
  timeoutMs: number,
  allowPartial: boolean = false,
): Promise<Uint8Array> {
  const createId = (): string => `${quorate.owner} ${clock.nowMs()}`;
  return downloadCluster(quorate, clock, { file: FILE, endpoints, timeoutMs, allowPartial }, createId, writeBackup);
}

export async function writeBackup(snapshots: readonly WriteSnapshot[]): Promise<Uint8Array> {
  const parts: { readonly position: number; readonly bytes: Uint8Array }[] = [];
  let content = new Uint8Array(0);
  await writeSnapshots(
    {
      write: (bytes, offset, length, position) => {
        parts.push({ position, bytes: bytes.slice(offset, offset + length) });
        return Promise.resolve({ bytesWritten: length });
      },
      truncate: (length) => {
        content = new Uint8Array(length);
        for (const { position, bytes } of parts)
          if (position < length) content.set(bytes.subarray(0, length - position), position);
        return Promise.resolve();
      },
    },
    snapshots,
  );
  return content;
}

/**
 * `quorate snapshot save` reads its file back, and fails if it is damaged. A node of an earlier release sends a snapshot file without checking
 * it, so this throws if a damaged part is the copy of a file that a fault has hit. Other damage is left for the restore
 * to find, as a violation.
 */
export async function refuseDamaged(bytes: Uint8Array, clock: Clock, nodes: readonly VirtualNode[]): Promise<void> {
  const file = await (await storeBackup(bytes, clock))();
  for (const part of await promiseOf<readonly SavedPart[]>((done) => readSavedNotes(file, done))) {
    const { node, part: group, bytes: length } = part.note;
    const { flippedFiles } = nodes.find(({ id }) => id === node)!.disk.damage;
    if (flippedFiles.some((each) => each.path.startsWith(`snapshot/${group}-`) && each.bytes === length))
      await promiseOf<SavedSnapshot>((done) => readSavedSnapshot(file, part, null, done));
  }
}

export async function openBackup(bytes: Uint8Array, clock: Clock): Promise<Backup> {
  const open = await storeBackup(bytes, clock);
  return async (onSnapshot) => readSnapshots(await open(), onSnapshot);
}

/** Returns a function that opens the file. */
async function storeBackup(bytes: Uint8Array, clock: Clock): Promise<() => Promise<DiskFile>> {
  const disk = new MemoryDisk({ runLater: (run) => clock.endOfTurn(run) });
  await promiseOf<DiskFile>((done) => disk.create(FILE, bytes.length, () => bytes, done));
  return () => promiseOf<DiskFile>((done) => disk.open(FILE, done));
}
