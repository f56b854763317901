/** The bytes of a server's log that are written, but not synced. They survive a kill, but may not survive a power cut. */
import { readdirSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";

/** How a server keeps its log. */
export interface LogFormat {
  /** For `fnmatch`: the paths by which the server opens the files. */
  readonly pattern: string;
  /** Has the files at any depth. It is relative to the data folder. */
  readonly folder: string;
  /** Whether a file has its full size from the start, so that a lost write leaves zeros. */
  readonly isPreallocated: boolean;
}

/** The shares of the power cuts that lose all unsynced bytes, and none. The others tear the tail of a file that grows. */
const LOSES_ALL = 0.6;
const LOSES_NONE = 0.2;

export class LogTail {
  /** By inode: the offset of the first unsynced byte. */
  readonly #offsets = new Map<number, number>();

  noteWrite(inode: number, offset: number): void {
    this.#offsets.set(inode, Math.min(offset, this.#offsets.get(inode) ?? Infinity));
  }

  noteSync(inode: number): void {
    this.#offsets.delete(inode);
  }

  noteAllSynced(): void {
    this.#offsets.clear();
  }

  /**
   * Drops unsynced bytes from the files of a server that has ended. Returns whether any are lost.
   *
   * The other files keep all writes. A real disk may do that too, because a server syncs its log before it changes them.
   *
   * @param luck - from 0 to 1. The higher it is, the more bytes are kept.
   */
  cutPower(dataFolder: string, { folder, isPreallocated }: LogFormat, luck: number): boolean {
    if (this.#offsets.size === 0 || luck >= 1 - LOSES_NONE) return false;
    const keptShare = isPreallocated ? 0 : Math.max(0, luck - LOSES_ALL) / (1 - LOSES_NONE - LOSES_ALL);
    let hasLost = false;
    for (const name of readdirSync(join(dataFolder, folder), { recursive: true, encoding: "utf8" })) {
      const path = join(dataFolder, folder, name);
      const { ino, size } = statSync(path);
      const offset = this.#offsets.get(ino) ?? size;
      if (offset >= size) continue;
      truncateSync(path, offset + Math.floor(keptShare * (size - offset)));
      if (isPreallocated) truncateSync(path, size);
      hasLost = true;
    }
    return hasLost;
  }
}
