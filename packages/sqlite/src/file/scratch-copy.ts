import { constants, copyFileSync, chmodSync, existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PRIVATE_FILE_MODE } from "@quorate/base";

/** It lies beside the database if possible, because the temporary folder of the system may be small. */
export function makeScratchFolder(path: string): string {
  try {
    return mkdtempSync(`${path}.scratch-`);
  } catch (error) {
    if (!["EACCES", "EPERM", "EROFS"].includes(String((error as { code?: string }).code))) throw error;
    return mkdtempSync(join(tmpdir(), "quorate-seed-"));
  }
}

/** Copies a closed database, and returns the path of the copy, which is writable even if the database is not. */
export function copyDatabase(path: string, folder: string): string {
  const copy = join(folder, "copy.db");
  for (const suffix of existsSync(`${path}-wal`) ? ["", "-wal"] : [""]) {
    copyFileSync(path + suffix, copy + suffix, constants.COPYFILE_FICLONE);
    chmodSync(copy + suffix, PRIVATE_FILE_MODE);
  }
  return copy;
}
