/** Refuses the writes to real files that no overlay can take. */
import { isWithin } from "../../files/file-system.ts";
import { refuse, type RunScope } from "../context.ts";

export const WRITES_FILE = "writes to a real file";
export const OPEN_IT_WITHIN = "Open the file within the client or process";

/** @param path - without links. */
export function mayWrite(run: RunScope, sharedFolders: readonly string[], path: string): boolean {
  return run.files.has(path) || sharedFolders.some((folder) => isWithin(path, folder));
}

export function refuseRealWrite(): never {
  return refuse(WRITES_FILE, OPEN_IT_WITHIN);
}
