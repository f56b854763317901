import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { resolve } from "node:path";

/** A `bsize` up to this is the size of a block. A larger one may be only the best size of a transfer. */
const PLAIN_BLOCK_BYTES_MAX = 4096;
const DF_TIMEOUT_MS = 5_000;

/**
 * Measures the free space of one file system as `df` does.
 *
 * statfs(2) counts blocks of `frsize` bytes. That is usually `bsize`, but in a folder that Docker on a Mac shares with a
 * container, it is 256 times less. Node.js 26.0 does not report `frsize`, so it is then learned from `df`, once.
 */
export class FreeSpace {
  #learnedBlockBytes: number | null = null;

  /** `done` gets Infinity if the free space is unknown. */
  measure(folder: string, done: (bytes: number) => void): void {
    fs.statfs(folder, (error, stats: fs.StatsFs & { readonly frsize?: number }) => {
      // Some network and FUSE file systems fail here, or report no blocks at all.
      if (error !== null || stats.blocks === 0) return done(Infinity);
      const blockBytes = stats.frsize || (stats.bsize <= PLAIN_BLOCK_BYTES_MAX ? stats.bsize : this.#learnedBlockBytes);
      if (blockBytes !== null) return done(stats.bavail * blockBytes);
      askForBlockBytes(folder, stats).then(
        (bytes) => done(stats.bavail * (this.#learnedBlockBytes = bytes)),
        // An image may lack `df`, or the process the right to run it.
        () => done(stats.bavail * (this.#learnedBlockBytes = stats.bsize)),
      );
    });
  }
}

function askForBlockBytes(folder: string, { blocks, bsize }: fs.StatsFs): Promise<number> {
  return new Promise((succeed, fail) => {
    execFile("df", ["-Pk", resolve(folder)], { timeout: DF_TIMEOUT_MS }, (error, output) => {
      // POSIX fixes the columns: total, used and available KiB, and a percentage.
      const totalBytes = 1024 * Number(/ (\d+) +\d+ +-?\d+ +\d+% /u.exec(output)?.[1]);
      if (!(totalBytes > 0)) return fail(error ?? new Error(`df has printed no size for ${folder}`));
      // The size of some file systems changes between the two measurements.
      succeed(Math.min(bsize, 2 ** Math.round(Math.log2(totalBytes / blocks))));
    });
  });
}
