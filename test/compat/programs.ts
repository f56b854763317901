/** Compiles the programs that were written against earlier releases. */
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Commit, ROOT } from "./releases.ts";

const OPTIONS = "--noEmit --strict --skipLibCheck --target es2022 --module node16 --types node".split(" ");

/** Returns the exit code and the output of the compiler, with the package in the folder `library` as `quorate`. */
export function compilePrograms(commits: readonly Commit[], library: string): readonly [number | null, string] {
  const project = mkdtempSync(join(tmpdir(), "quorate-programs-"));
  try {
    mkdirSync(join(project, "node_modules"));
    symlinkSync(library, join(project, "node_modules/quorate"));
    symlinkSync(join(ROOT, "node_modules/@types"), join(project, "node_modules/@types"));
    const files = commits.map((commit) => `${commit}.mts`);
    for (const file of files) copyFileSync(join(ROOT, "test/compat/programs", file), join(project, file));
    const tsc = join(ROOT, "node_modules/typescript/bin/tsc");
    const compiled = spawnSync(process.execPath, [tsc, ...OPTIONS, ...files], { cwd: project, encoding: "utf8" });
    return [compiled.status, compiled.stdout + compiled.stderr];
  } finally {
    rmSync(project, { recursive: true });
  }
}
