/** The folders that the options `sharedFolders` name. */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { QuorateError } from "@quorate/base";
import { attempt } from "../../files/errors.ts";
import { realFs, withoutLinks } from "../../files/real-files.ts";
import { outsideOfRun } from "../context.ts";

/** Returns its path without links. It need not exist yet. */
export function resolveFolder(given: string | URL): string {
  return withoutLinks(outsideOfRun(() => resolve(typeof given === "string" ? given : fileURLToPath(given.href))));
}

export function checkFolders(option: string, folders: readonly (string | URL)[] = []): void {
  const missing = folders.map(resolveFolder).find((path) => !attempt(() => realFs.statSync(path))?.isDirectory());
  if (missing === undefined) return;
  const message = `simulate: ${option} names ${missing}, which is not a folder. Create it before the simulation, or in begin.`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}
