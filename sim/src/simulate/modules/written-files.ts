/** Lets a process import, by their paths, the files that its host has written. */
import { dirname, isAbsolute, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { attempt } from "../files/errors.ts";
import { File } from "../files/inodes.ts";
import { findFiles } from "../platform/files/process-files.ts";
import { ownFs, realFs } from "../files/real-files.ts";
import type { ImportKind } from "./resolve.ts";

/** Like `resolveImport`. Returns undefined if the host's changes do not affect this import. */
export function resolveWritten(specifier: string, importer: string, kind: ImportKind): string | undefined {
  const tree = findFiles()?.volume.tree;
  if (!tree?.isChanged || !isAbsolute(importer)) return undefined;
  if (!/^(?:\.|file:)/u.test(specifier) && !isAbsolute(specifier)) return undefined;
  const url = kind === "import" ? new URL(specifier, pathToFileURL(importer)) : null;
  const base = url === null ? resolve(dirname(importer), specifier) : fileURLToPath(url);
  const candidates = [base, ...[base, join(base, "index")].flatMap((stem) => [`${stem}.js`, `${stem}.json`])];
  if (!candidates.some((path) => tree.mayBeChanged(path))) return undefined;
  const found = candidates.map((path) => attempt(() => tree.find(path, true))).find((inode) => inode instanceof File);
  if (found !== undefined) {
    const isAsReal = !candidates.some((path) => attempt(() => tree.locate(path, true))?.isChanged);
    if (isAsReal || realFs.existsSync(join(base, "package.json"))) return undefined;
    const query = url === null ? "" : url.search + url.hash;
    return query === "" ? found.path : pathToFileURL(found.path).href + query;
  }
  if (!candidates.some((path) => attempt(() => realFs.statSync(path))?.isFile())) return undefined;
  const error = new Error(`Cannot find module '${specifier}', which ${importer} imports: the process has removed it`);
  throw Object.assign(error, { code: kind === "require" ? "MODULE_NOT_FOUND" : "ERR_MODULE_NOT_FOUND" });
}

/** Returns the text of a resolved module, if the calling host has changed it. */
export function readWritten(name: string): string | undefined {
  const tree = findFiles()?.volume.tree;
  const path = name.startsWith("file:") ? fileURLToPath(name) : name;
  if (tree === undefined || !isAbsolute(path) || path.endsWith(".node") || !tree.mayBeChanged(path)) return undefined;
  const file = attempt(() => tree.find(path, true));
  return file instanceof File && file.backing !== path ? ownFs.readFileSync(path, "utf8") : undefined;
}
