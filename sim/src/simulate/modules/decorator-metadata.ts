/**
 * Honours `emitDecoratorMetadata`, on which the dependency injection of NestJS and the columns of TypeORM rely. That
 * metadata needs types, which esbuild does not know. So the project's own `tsc` compiles the files that have decorators.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join, parse } from "node:path";

export interface Emitted {
  readonly code: string;
  readonly map: string;
}

/** The files of a project by the paths of their sources, without endings. A text says why `tsc` has given none. */
type Output = ReadonlyMap<string, Emitted> | { readonly problem: string } | "needs no metadata";

const TURNED_OFF =
  "composite declaration declarationMap emitDeclarationOnly incremental inlineSourceMap noEmit noEmitOnError";
const ENDING = /\.[cm]?[jt]sx?$/u;

export class DecoratorMetadata {
  /** By the path of tsconfig.json. */
  readonly #outputs = new Map<string, Output>();

  /**
   * Returns undefined if the project wants no metadata.
   *
   * @throws Error if it may want some, and `tsc` gives none. The service would then inject or store the wrong things.
   */
  emit(path: string): Emitted | undefined {
    const config = findConfig(dirname(path));
    if (config === undefined) return undefined;
    const output = this.#outputs.getOrInsertComputed(config, compileProject);
    if (output === "needs no metadata") return undefined;
    const emitted = "problem" in output ? undefined : output.get(path.replace(ENDING, ""));
    if (emitted !== undefined) return emitted;
    const problem = "problem" in output ? output.problem : `it does not include ${path}`;
    throw new Error(
      `decorators get no metadata from ${config}, because ${problem}. Mend that, or build the service and pass the built file as entry`,
    );
  }
}

function findConfig(folder: string): string | undefined {
  const path = join(folder, "tsconfig.json");
  if (existsSync(path)) return path;
  return folder === dirname(folder) ? undefined : findConfig(dirname(folder));
}

function compileProject(config: string): Output {
  const folders = createRequire(config).resolve.paths("typescript") ?? [];
  const tsc = folders.map((folder) => join(folder, "typescript/bin/tsc")).find((path) => existsSync(path));
  if (tsc === undefined) {
    const mayWantMetadata = /"(?:emitDecoratorMetadata|extends)"/u.test(readFileSync(config, "utf8"));
    return mayWantMetadata ? { problem: "the package typescript is not installed" } : "needs no metadata";
  }
  const run = (...flags: string[]): { readonly status: number | null; readonly stdout: string } =>
    spawnSync(process.execPath, [tsc, "--project", config, ...flags], { encoding: "utf8", maxBuffer: Infinity });
  const shown = run("--showConfig");
  if (shown.status !== 0) return { problem: `tsc says: ${shown.stdout.trim()}` };
  const { compilerOptions } = JSON.parse(shown.stdout) as { compilerOptions?: { emitDecoratorMetadata?: boolean } };
  if (compilerOptions?.emitDecoratorMetadata !== true) return "needs no metadata";
  const { root } = parse(config);
  const folder = mkdtempSync(join(tmpdir(), "quorate-tsc-"));
  try {
    // As with esbuild, a type error does not keep the code from running.
    const turnedOff = TURNED_OFF.split(" ").flatMap((name) => [`--${name}`, "false"]);
    const { stdout } = run("--outDir", folder, "--rootDir", root, "--sourceMap", ...turnedOff);
    const names = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) =>
      existsSync(join(folder, `${name}.map`)),
    );
    if (names.length === 0) return { problem: `tsc says: ${stdout.trim()}` };
    const read = (name: string): string => readFileSync(join(folder, name), "utf8");
    return new Map(
      names.map((name) => [join(root, name.replace(ENDING, "")), { code: read(name), map: read(`${name}.map`) }]),
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
}
