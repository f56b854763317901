import type { Clock } from "@quorate/base";
import { promiseOf } from "@quorate/cluster";
import { type DiskFile, MemoryDisk } from "@quorate/log";
import type { Quorate } from "@quorate/sdk";
import {
  downloadCluster,
  type OnSnapshot,
  readSnapshots,
  type SavedGroup,
  type WriteSnapshot,
  writeSnapshots,
} from "@quorate/server/portable";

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

export async function openBackup(bytes: Uint8Array, clock: Clock): Promise<Backup> {
  const disk = new MemoryDisk({ runLater: (run) => clock.endOfTurn(run) });
  await promiseOf<DiskFile>((done) => disk.create(FILE, bytes.length, () => bytes, done));
  return async (onSnapshot) => readSnapshots(await promiseOf<DiskFile>((done) => disk.open(FILE, done)), onSnapshot);
}
