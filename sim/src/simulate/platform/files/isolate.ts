import { fileURLToPath } from "node:url";
import { QuorateError } from "@quorate/base";
import { findFiles } from "./process-files.ts";
import { realFs } from "../../files/real-files.ts";

/** Sends all writes of the calling life to its host's overlay, except those in `folders`. */
export function isolateFiles(name: string, folders: readonly (string | URL)[], isEntry: boolean): void {
  const sharedFolders = folders.map((given) => {
    const path = typeof given === "string" ? given : fileURLToPath(given.href);
    if (realFs.statSync(path, { throwIfNoEntry: false })?.isDirectory()) return realFs.realpathSync(path);
    const message = `simulate: sharedFolders of the process "${name}" names ${path}, which is not a folder. Create it before the simulation, or in begin.`;
    throw new QuorateError("BAD_OPTION", "not-applied", message);
  });
  findFiles()!.settings.access = { kind: "isolated", sharedFolders, isEntry };
}
