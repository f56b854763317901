import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Patch } from "@quorate/sim/mutants";
import { createFileSystemLayer } from "typescript/fs";
import { API } from "typescript/sync";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** A configuration for the sources of all packages. It exists only in memory. */
const CONFIG_FILE = join(ROOT, "tsconfig.patched.json");
const CONFIG = {
  extends: "./tsconfig.base.json",
  compilerOptions: {
    composite: false,
    declaration: false,
    isolatedDeclarations: false,
    rewriteRelativeImportExtensions: false,
    allowImportingTsExtensions: true,
    noEmit: true,
    lib: ["ES2026", "DOM"],
    types: ["node"],
    // A patch may remove the only use of a name.
    noUnusedLocals: false,
    noUnusedParameters: false,
  },
  include: ["packages/*/src"],
};

/**
 * Returns the type errors that each set of patches causes in the files that it changes. The patches
 * are applied in memory, one set at a time.
 */
export function typeErrorsOf(sets: ReadonlyMap<string, readonly Patch[]>): string[] {
  const api = new API({ cwd: ROOT });
  try {
    const original = api.createSnapshot({
      openProjects: [CONFIG_FILE],
      fileSystem: createFileSystemLayer([[CONFIG_FILE, JSON.stringify(CONFIG)]]),
    });
    return [...sets].flatMap(([name, patches]) => {
      const texts = new Map<string, string>();
      for (const { file, anchor, replacement } of patches) {
        const path = join(ROOT, file);
        texts.set(
          path,
          (texts.get(path) ?? readFileSync(path, "utf8")).replace(anchor, () => replacement),
        );
      }
      using patched = original.update({ fileSystem: createFileSystemLayer([...texts]), ensurePrograms: true });
      const { program } = patched.getConfiguredProject(CONFIG_FILE)!;
      return [...texts.keys()]
        .flatMap((file) => [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)])
        .map(({ text }) => `${name}: ${text}`);
    });
  } finally {
    api.close();
  }
}
