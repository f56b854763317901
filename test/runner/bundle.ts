/**
 * Compiles test files into one program for each process. Loading the sources module by module with
 * tsx takes two seconds of CPU time per process, which is more than most test files need.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";
import { ROOT, TEST_FOLDER } from "./find.ts";

function listSources(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (!entry.isDirectory()) return /\.(?:ts|mjs)$/u.test(path) ? [path] : [];
    return ["dist", "node_modules"].includes(entry.name) ? [] : listSources(path);
  });
}

/** Returns the files that use `import.meta`. Passing all files through the plugin would double the time. */
function findLocatedFiles(): string[] {
  return ["bench", "bin", "examples", "packages", "release", "sim", "test"]
    .flatMap((folder) => listSources(join(ROOT, folder)))
    .filter((path) => readFileSync(path, "utf8").includes("import.meta"));
}
const LOCATED_FILES = findLocatedFiles();
const RUNNER_FOLDER = join(TEST_FOLDER, "runner");
const SEEDED_FAST_CHECK = join(RUNNER_FOLDER, "seeded-fast-check.ts");

function matchPaths(paths: readonly string[]): RegExp {
  return new RegExp(`^(?:${paths.map((path) => path.replaceAll(/[\\^$.*+?()[\]{}|]/gu, "\\$&")).join("|")})$`);
}

/** Bundles the workspace packages, and leaves out libraries and `quorate`, the build that users get. */
const WORKSPACE: Plugin = {
  name: "workspace",
  setup(bundler) {
    bundler.onResolve({ filter: /^fast-check$/ }, ({ importer }) =>
      importer.startsWith(TEST_FOLDER) && dirname(importer) !== RUNNER_FOLDER ? { path: SEEDED_FAST_CHECK } : undefined,
    );
    bundler.onResolve({ filter: /^(?:[^./@]|@[^q])/ }, () => ({ external: true }));
    bundler.onLoad({ filter: matchPaths(LOCATED_FILES) }, ({ path }) => {
      const url = JSON.stringify(pathToFileURL(path).href);
      const contents = readFileSync(path, "utf8")
        .replaceAll("import.meta.url", () => url)
        .replaceAll("import.meta.filename", () => JSON.stringify(path))
        .replaceAll("import.meta.dirname", () => JSON.stringify(dirname(path)))
        .replaceAll(/import\.meta\.resolve\(("\.[^"]*")\)/gu, (_call, name) => `new URL(${name}, ${url}).href`);
      return { contents, loader: "ts" };
    });
  },
};

export interface BundleOptions {
  /** Must be in the workspace, where Node finds `quorate` and the libraries. */
  readonly folder: string;
  /** What the tests see as `process.execArgv`, and pass to the TypeScript programs that they start. */
  readonly execArgv: readonly string[];
  readonly hasSourceMap: boolean;
  /** A program that takes longer ends itself, and fails. The runner limits only single tests. */
  readonly timeoutMs: number;
  /** The file to which the programs append the CPU time of each test file. */
  readonly timesLog: string | undefined;
}

function pathFor(file: string, folder: string, ending: string): string {
  return join(folder, `${relative(ROOT, file).replaceAll(/[/\\]/gu, "-")}${ending}`);
}

/** Writes the module that measures `file`, and returns its path. */
function writeMeasure(file: string, isLast: boolean, { folder, timesLog }: BundleOptions): string {
  const path = pathFor(file, folder, ".measure.js");
  const module = JSON.stringify(join(TEST_FOLDER, "runner", "times.ts"));
  const values = JSON.stringify([relative(ROOT, file), timesLog, isLast]);
  writeFileSync(path, `import { measure } from ${module};\nmeasure(...${values});\n`);
  return path;
}

function bannerOf({ execArgv, timeoutMs }: BundleOptions): string {
  const giveUp = `() => { console.error("the process has not ended within ${timeoutMs} ms"); process.exit(1); }`;
  return `process.execArgv = ${JSON.stringify(execArgv)}; globalThis.setTimeout(${giveUp}, ${timeoutMs}).unref();`;
}

/** Writes a program for each list of files, and returns their paths. One build for all parses each module only once. */
export async function bundle(processes: readonly (readonly string[])[], options: BundleOptions): Promise<string[]> {
  const entryPoints = processes.map((files) => {
    const path = pathFor(files[0]!, options.folder, ".js");
    const modules = files.flatMap((file) =>
      options.timesLog === undefined ? [file] : [file, writeMeasure(file, file === files.at(-1), options)],
    );
    writeFileSync(path, modules.map((module) => `import ${JSON.stringify(module)};\n`).join(""));
    return path;
  });
  await build({
    entryPoints,
    outdir: options.folder,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    // The root package declares that its files have no side effects, but those of tests are the point.
    ignoreAnnotations: true,
    format: "esm",
    platform: "node",
    target: "node26",
    conditions: ["quorate-source"],
    tsconfig: join(ROOT, "tsconfig.base.json"),
    sourcemap: options.hasSourceMap,
    banner: { js: bannerOf(options) },
    plugins: [WORKSPACE],
  });
  return entryPoints.map((path) => path.replace(/\.js$/u, ".mjs"));
}
