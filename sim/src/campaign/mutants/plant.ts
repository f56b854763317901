import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

/** The root folder of the repository. */
export const ROOT: string = resolve(fileURLToPath(new URL("../../../..", import.meta.url)));

/** A replacement of one text in the sources. */
export interface Patch {
  /** Path relative to the root of the repository. */
  readonly file: string;
  /** The text to replace. It must occur exactly once in the file. */
  readonly anchor: string;
  readonly replacement: string;
}

/**
 * Calls `run` with a temporary copy of the sources in which the patches are applied, and deletes
 * the copy afterwards.
 *
 * The folder has copies of all packages and of the simulator. External libraries are linked.
 *
 * @param extraSources - more files or folders to copy, relative to the root of the repository.
 * @throws Error if an anchor does not occur exactly once.
 */
export async function withPlanted<T>(
  patches: readonly Patch[],
  run: (folder: string) => Promise<T>,
  extraSources: readonly string[] = [],
): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-planted-"));
  try {
    const sources = [...readdirSync(join(ROOT, "packages")).map((name) => `packages/${name}`), "sim"];
    for (const source of [...sources, ...extraSources]) {
      cpSync(join(ROOT, source), join(folder, source), {
        recursive: true,
        filter: (path) => !/[/\\](dist|node_modules)$/u.test(path),
      });
    }
    // Its exports let a test import the copy as "quorate".
    cpSync(join(ROOT, "package.json"), join(folder, "package.json"));
    linkModules(folder, sources);
    for (const patch of patches) plant(folder, patch);
    return await run(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Returns how often the anchor of a patch occurs in the current sources. It must be once. */
export function matchesOf({ file, anchor }: Patch): number {
  return readFileSync(join(ROOT, file), "utf8").split(anchor).length - 1;
}

/**
 * Returns the arguments for Node to run a TypeScript file in a folder that `withPlanted` created.
 */
export function nodeArguments(file: string): string[] {
  return ["--conditions=quorate-source", "--import", "tsx", file];
}

function plant(folder: string, patch: Patch): void {
  const path = join(folder, patch.file);
  writeFileSync(path, patched(readFileSync(path, "utf8"), patch));
}

/** @throws Error if the anchor does not occur exactly once. */
export function patched(source: string, { file, anchor, replacement }: Patch): string {
  const parts = source.split(anchor);
  if (parts.length !== 2) throw new Error(`${file}: the anchor occurs ${parts.length - 1} times, not once:\n${anchor}`);
  return parts.join(replacement);
}

function linkModules(folder: string, sources: readonly string[]): void {
  const modulesFolder = join(ROOT, "node_modules");
  // packages/quorate is the source of the root package, so it has no package.json.
  const ownPackages = new Map(
    sources
      .filter((source) => existsSync(join(ROOT, source, "package.json")))
      .map((source) => [nameOf(source), source]),
  );
  mkdirSync(join(folder, "node_modules/@quorate"), { recursive: true });
  for (const name of readdirSync(modulesFolder)) {
    if (name.startsWith(".") || name === "@quorate" || ownPackages.has(name)) continue;
    symlinkSync(join(modulesFolder, name), join(folder, "node_modules", name));
  }
  for (const [name, source] of ownPackages) symlinkSync(join(folder, source), join(folder, "node_modules", name));
}

function nameOf(source: string): string {
  return (JSON.parse(readFileSync(join(ROOT, source, "package.json"), "utf8")) as { name: string }).name;
}
