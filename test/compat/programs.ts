/** Compiles the programs that were written against earlier releases. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Commit, ROOT } from "./releases.ts";

/** Two packages may have the same name and version, until the version is raised after a release. */
const OPTIONS =
  "--deduplicatePackages false --noEmit --strict --skipLibCheck --target es2022 --module node16 --types node".split(
    " ",
  );

/** Returns the exit code and the output of the compiler, with the package in the folder `library` as `quorate`. */
export function compilePrograms(commits: readonly Commit[], library: string): readonly [number | null, string] {
  const files = commits.map((commit) => `${commit}.mts`);
  const sources = files.map((file) => [file, readFileSync(join(ROOT, "test/compat/programs", file), "utf8")]);
  return compile(Object.fromEntries(sources), { quorate: library });
}

/**
 * @param sources - the text of each file, by its name.
 * @param libraries - the folder of each package, by the name under which the sources import it.
 */
export function compile(
  sources: Record<string, string>,
  libraries: Record<string, string>,
): readonly [number | null, string] {
  const project = mkdtempSync(join(tmpdir(), "quorate-programs-"));
  try {
    mkdirSync(join(project, "node_modules"));
    for (const [name, folder] of Object.entries(libraries)) symlinkSync(folder, join(project, "node_modules", name));
    symlinkSync(join(ROOT, "node_modules/@types"), join(project, "node_modules/@types"));
    const files = Object.keys(sources);
    for (const file of files) writeFileSync(join(project, file), sources[file]!);
    const tsc = join(ROOT, "node_modules/typescript/bin/tsc");
    const compiled = spawnSync(process.execPath, [tsc, ...OPTIONS, ...files], { cwd: project, encoding: "utf8" });
    return [compiled.status, compiled.stdout + compiled.stderr];
  } finally {
    rmSync(project, { recursive: true });
  }
}
