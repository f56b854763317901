import { logCorrupt } from "../errors.ts";
import type { Disk, Done } from "./disk.ts";

const UNFINISHED_SUFFIX = ".new";

/** Reads a small file. One of more than `bytesMax` bytes gives the error `LOG_CORRUPT`. */
export function readWholeFile(disk: Disk, path: string, bytesMax: number, done: Done<Uint8Array>): void {
  disk.open(path, (openError, file) => {
    if (openError !== null) return done(openError, undefined as never);
    const closeFile: Done<Uint8Array> = (error, bytes) => file.close((closeError) => done(error ?? closeError, bytes));
    if (file.bytes <= bytesMax) file.read(0, file.bytes, closeFile);
    else closeFile(logCorrupt(path, bytesMax, "the file is too long"), undefined as never);
  });
}

/** Replaces a small file durably. A crash leaves either the old content or the new one. */
export function replaceFile(disk: Disk, path: string, bytes: Uint8Array, done: Done): void {
  const unfinishedPath = path + UNFINISHED_SUFFIX;
  disk.remove(unfinishedPath, (removeError) => {
    if (removeError !== null) return done(removeError);
    disk.create(
      unfinishedPath,
      bytes.length,
      (position, length) => bytes.subarray(position, position + length),
      (createError, file) => {
        if (createError !== null) return done(createError);
        file.close((closeError) => {
          if (closeError !== null) return done(closeError);
          disk.rename(unfinishedPath, path, done);
        });
      },
    );
  });
}
