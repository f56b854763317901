import { promiseOf } from "@quorate/cluster";
import {
  type DiskFile,
  encodeSavedNote,
  type MissingGroup,
  readSavedNotes,
  readSavedSnapshot,
  type SavedNote,
  type SavedPart,
  type SavedSnapshot,
} from "@quorate/log";

/** Writes one snapshot to a file. */
export interface SnapshotWriter {
  /** Appends bytes to the snapshot. */
  write(bytes: Uint8Array): Promise<void>;
  /** Drops what was written of this snapshot, for another attempt. */
  restart(): void;
}

/** Writes one snapshot, and returns a note about its origin, which is stored with it. */
export type WriteSnapshot = (writer: SnapshotWriter) => Promise<Omit<SavedNote, "bytes" | "part" | "parts">>;

/** What a saved file has of one group. */
export type SavedGroup = SavedSnapshot | MissingGroup;

/** Gets one snapshot of a saved file, with its state in chunks. */
export type OnSnapshot = (snapshot: SavedSnapshot, chunks: readonly Uint8Array[]) => Promise<void>;

/** How much of a saved file to read. The main group comes first. */
export type Extent = "all" | "main-group";

/** The methods of Node's `FileHandle` that {@link writeSnapshots} needs. */
export interface WritableFile {
  write(bytes: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesWritten: number }>;
  truncate(bytes: number): Promise<void>;
}

/**
 * Writes the content of a saved file: each snapshot, followed by its note.
 *
 * @param paddingFor - gets the size that the file would have, and returns by how much it must be longer.
 */
export async function writeSnapshots(
  handle: WritableFile,
  snapshots: readonly WriteSnapshot[],
  paddingFor: (bytes: number) => number = () => 0,
): Promise<void> {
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
    const origin = await writeSnapshot({ write, restart: () => (position = begin) });
    const note = { ...origin, bytes: position - begin, part: index + 1, parts: snapshots.length };
    const padding = note.part === note.parts ? paddingFor(position + encodeSavedNote(note).length) : 0;
    await write(encodeSavedNote(note, padding));
  }
  // An attempt that was dropped may have been longer than the file is now.
  await handle.truncate(position);
}

/** Reads and checks the content of a saved file, and closes it (see `readSavedFile`). */
export async function readSnapshots(
  openedFile: DiskFile,
  onSnapshot?: OnSnapshot,
  extent: Extent = "all",
): Promise<readonly SavedGroup[]> {
  try {
    const groups: SavedGroup[] = [];
    for (const part of await promiseOf<readonly SavedPart[]>((done) => readSavedNotes(openedFile, done))) {
      if (part.note.missing !== undefined) {
        groups.push(part.note.missing);
        continue;
      }
      const chunks: Uint8Array[] = [];
      const keep = onSnapshot === undefined ? null : (chunk: Uint8Array) => void chunks.push(chunk);
      const snapshot = await promiseOf<SavedSnapshot>((done) => readSavedSnapshot(openedFile, part, keep, done));
      groups.push(snapshot);
      await onSnapshot?.(snapshot, chunks);
      if (extent === "main-group") break;
    }
    return groups;
  } finally {
    await promiseOf((done) => openedFile.close(done));
  }
}
