import { accessSync, constants, statSync } from "node:fs";
import { delimiter, resolve } from "node:path";
import { realProcess } from "../platform/real-process.ts";

/** Returns the path of the first of these programs that is on the `PATH`, or else in one of `moreFolders`. */
export function findProgram(names: readonly string[], moreFolders: readonly string[] = []): string | undefined {
  const folders = [...(realProcess.env["PATH"] ?? "").split(delimiter), ...moreFolders];
  return folders.flatMap((folder) => names.map((name) => resolve(folder, name))).find(isExecutable);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
