import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

/** Returns the total size of the files in a folder, without those in its subfolders. */
export function bytesIn(folder: string, suffix: string = ""): number {
  if (!existsSync(folder)) return 0;
  // A file may be deleted after its name was read.
  const sizeOf = (name: string): number => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
  return readdirSync(folder)
    .filter((name) => name.endsWith(suffix))
    .reduce((bytes, name) => bytes + sizeOf(name), 0);
}
