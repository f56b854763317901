/**
 * Compiles test files into one program for each process. Loading the sources module by module with
 * tsx takes two seconds of CPU time per process, which is more than most test files need.
 */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";
import { isSlow, isUnitTest, ROOT } from "./find.ts";

const FILES_PER_PROCESS_MAX = 12;
/** Such hooks would run for the tests of other files, too. */
const HOOKS_OF_FILE = /^(?:before|after)(?:Each)?\(/mu;

/** Returns the files of each process. Unit tests of one folder share a process, and its compiled code. */
export function shareProcesses(files: readonly string[]): string[][] {
  const processes: string[][] = [];
  const lastOfFolder = new Map<string, string[]>();
  for (const file of files) {
    const isShared = isUnitTest(file) && !isSlow(file) && !HOOKS_OF_FILE.test(readFileSync(file, "utf8"));
    const last = isShared ? lastOfFolder.get(dirname(file)) : undefined;
    if (last !== undefined && last.length < FILES_PER_PROCESS_MAX) last.push(file);
    else {
      processes.push([file]);
      if (isShared) lastOfFolder.set(dirname(file), processes.at(-1)!);
    }
  }
  return processes;
}

/** Returns the files that use `import.meta`. Passing all files through the plugin would double the time. */
function findLocatedFiles(): string[] {
  return ["bench", "bin", "examples", "packages", "release", "sim", "test"]
    .flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" }).map((name) => join(ROOT, folder, name)),
    )
    .filter(
      (path) => /\.(?:ts|mjs)$/u.test(path) && !/(?:^|[/\\])(?:dist|node_modules)[/\\]/u.test(relative(ROOT, path)),
    )
    .filter((path) => readFileSync(path, "utf8").includes("import.meta"));
}
const LOCATED_FILES = findLocatedFiles();

function matchPaths(paths: readonly string[]): RegExp {
  return new RegExp(`^(?:${paths.map((path) => path.replaceAll(/[\\^$.*+?()[\]{}|]/gu, "\\$&")).join("|")})$`);
}

/** Bundles the workspace packages, and leaves out libraries and `quorate`, the build that users get. */
const workspace = (replaced?: ReadonlyMap<string, string>): Plugin => ({
  name: "workspace",
  setup(bundler) {
    bundler.onResolve({ filter: /^(?:[^./@]|@[^q])/ }, ({ path }) =>
      replaced !== undefined && /^quorate\b/u.test(path) ? undefined : { external: true },
    );
    bundler.onLoad({ filter: matchPaths([...LOCATED_FILES, ...(replaced?.keys() ?? [])]) }, ({ path }) => {
      const url = JSON.stringify(pathToFileURL(path).href);
      const contents = (replaced?.get(path) ?? readFileSync(path, "utf8"))
        .replaceAll("import.meta.url", () => url)
        .replaceAll("import.meta.filename", () => JSON.stringify(path))
        .replaceAll("import.meta.dirname", () => JSON.stringify(dirname(path)))
        .replaceAll(/import\.meta\.resolve\(("\.[^"]*")\)/gu, (_call, name) => `new URL(${name}, ${url}).href`);
      return { contents, loader: "ts" };
    });
  },
});

export interface BundleOptions {
  /** Must be in the workspace, where Node finds `quorate` and the libraries. */
  readonly folder: string;
  /** What the tests see as `process.execArgv`, and pass to the TypeScript programs that they start. */
  readonly execArgv: readonly string[];
  readonly hasSourceMap: boolean;
  /** Contents to use in place of these files, by absolute path. If it is set, `quorate` is the source, too. */
  readonly replaced?: ReadonlyMap<string, string>;
}

/** Writes a program that runs `files`, and returns its path. */
export function bundle(files: readonly string[], options: BundleOptions): Promise<string> {
  const contents = files.map((file) => `import ${JSON.stringify(`./${relative(ROOT, file)}`)};`).join("\n");
  return bundleProgram(contents, relative(ROOT, files[0]!).replaceAll(/[/\\]/gu, "-"), options);
}

/** @param contents - the main module. Its imports start at the root of the repository. */
export async function bundleProgram(contents: string, name: string, options: BundleOptions): Promise<string> {
  const outfile = join(options.folder, `${name}.mjs`);
  await build({
    stdin: { contents, resolveDir: ROOT },
    outfile,
    bundle: true,
    // The root package declares that its files have no side effects, but those of tests are the point.
    ignoreAnnotations: true,
    format: "esm",
    platform: "node",
    target: "node20",
    conditions: ["quorate-source"],
    tsconfig: join(ROOT, "tsconfig.base.json"),
    sourcemap: options.hasSourceMap,
    banner: { js: `process.execArgv = ${JSON.stringify(options.execArgv)};` },
    plugins: [workspace(options.replaced)],
  });
  return outfile;
}
