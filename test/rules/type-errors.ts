import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Patch } from "@quorate/sim/mutants";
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
    lib: ["ES2023", "DOM"],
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
  const texts = new Map([[CONFIG_FILE, JSON.stringify(CONFIG)]]);
  const api = new API({
    cwd: ROOT,
    fs: { readFile: (file) => texts.get(file), fileExists: (file) => texts.has(file) || undefined },
  });
  try {
    api.updateSnapshot({ openProjects: [CONFIG_FILE] });
    return [...sets].flatMap(([name, patches]) => {
      const files = [...new Set(patches.map(({ file }) => join(ROOT, file)))];
      for (const { file, anchor, replacement } of patches) {
        const path = join(ROOT, file);
        texts.set(
          path,
          (texts.get(path) ?? readFileSync(path, "utf8")).replace(anchor, () => replacement),
        );
      }
      const { program } = api.updateSnapshot({ fileChanges: { changed: files } }).getProject(CONFIG_FILE)!;
      const errors = files.flatMap((file) => [
        ...program.getSyntacticDiagnostics(file),
        ...program.getSemanticDiagnostics(file),
      ]);
      for (const file of files) texts.delete(file);
      api.updateSnapshot({ fileChanges: { changed: files } });
      return errors.map(({ text }) => `${name}: ${text}`);
    });
  } finally {
    api.close();
  }
}
