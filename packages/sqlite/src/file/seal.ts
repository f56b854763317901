/**
 * A seal is the checksum of a database that was closed cleanly, in a file beside it. It is removed before the first
 * write, so a start after a kill finds none, and reads nothing.
 */
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import zlib from "node:zlib";
import { PRIVATE_FILE_MODE } from "@quorate/base";

export interface Seal {
  /** A file with another position is another copy, such as a backup, about which the seal says nothing. */
  readonly position: string;
  readonly checksum: string;
  /** See `Suspicions`. */
  readonly note?: string;
  /** That of the process that has closed the file. Seals that were stored before 0.9.0 lack it. */
  readonly engine?: string;
}

export const sealPathOf = (path: string): string => `${path}.checksum`;

export function readSeal(path: string): Seal | null {
  if (!existsSync(sealPathOf(path))) return null;
  const [checksum = "", position = "", note = "", engine = ""] = readFileSync(sealPathOf(path), "utf8").split("\n");
  return { position, checksum, note, engine };
}

export function writeSeal(path: string, { position, checksum, note = "", engine = "" }: Seal): void {
  const draft = `${sealPathOf(path)}.new`;
  writeFileSync(draft, `${checksum}\n${position}\n${note}\n${engine}\n`, { flush: true, mode: PRIVATE_FILE_MODE });
  renameSync(draft, sealPathOf(path));
}

export function removeSeal(path: string): void {
  if (!existsSync(sealPathOf(path))) return;
  rmSync(sealPathOf(path));
  syncFolderOf(path);
}

export function checksumOf(descriptor: number): string {
  const chunk = Buffer.alloc(1 << 20);
  for (let [bytes, crc] = [0, 0]; ;) {
    const length = readSync(descriptor, chunk, 0, chunk.length, bytes);
    if (length === 0) return `${bytes} bytes, CRC-32 ${crc}`;
    crc = zlib.crc32(chunk.subarray(0, length), crc);
    bytes += length;
  }
}

export function syncFolderOf(path: string): void {
  // Windows cannot sync a folder.
  if (process.platform === "win32") return;
  const folder = openSync(dirname(path), "r");
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
