/**
 * Compiles test files into one program for each process. Loading the sources module by module with
 * tsx takes two seconds of CPU time per process, which is more than most test files need.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { build, type BuildOptions, type Plugin } from "esbuild";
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
  return new RegExp(`^(?:${paths.map((path) => RegExp.escape(path)).join("|")})$`);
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
        .replaceAll(/import\.meta\.url/gu, () => url)
        .replaceAll(/import\.meta\.filename/gu, () => JSON.stringify(path))
        .replaceAll(/import\.meta\.dirname/gu, () => JSON.stringify(dirname(path)))
        .replaceAll(/import\.meta\.resolve\(("\.[^"]*")\)/gu, (_call, name) => `new URL(${name}, ${url}).href`);
      return { contents, loader: "ts" };
    });
  },
};

const COMMON_OPTIONS: BuildOptions = {
  bundle: true,
  // The root package declares that its files have no side effects, but those of tests are the point.
  ignoreAnnotations: true,
  format: "esm",
  platform: "node",
  target: "node26",
  conditions: ["quorate-source"],
  tsconfig: join(ROOT, "tsconfig.base.json"),
  plugins: [WORKSPACE],
};

function importAll(modules: readonly string[]): string {
  return modules.map((module) => `import ${JSON.stringify(module)};\n`).join("");
}

export interface Imports {
  /** The modules that are bundled, as paths from the root. */
  readonly modules: readonly string[];
  readonly libraries: readonly string[];
}

/** Returns the imports of each module in the bundles of `files`, by its path from `root`. */
export async function listImports(root: string, files: readonly string[]): Promise<Map<string, Imports>> {
  const { metafile } = await build({
    ...COMMON_OPTIONS,
    absWorkingDir: root,
    stdin: { contents: importAll(files), resolveDir: root },
    write: false,
    metafile: true,
  });
  delete metafile.inputs["<stdin>"];
  return new Map(
    Object.entries(metafile.inputs).map(([module, { imports }]) => {
      const modules = imports.filter(({ external }) => !external).map(({ path }) => path);
      const libraries = imports.filter(({ external }) => external).map(({ path }) => path);
      return [module, { modules, libraries }];
    }),
  );
}

export interface BundleOptions {
  /** Must be in the workspace, where Node finds `quorate` and the libraries. */
  readonly folder: string;
  /** What the tests see as `process.execArgv`, and pass to the TypeScript programs that they start. */
  readonly execArgv: readonly string[];
  readonly hasSourceMap: boolean;
  /** A program that takes longer ends itself, and fails. The runner limits only single tests. */
  readonly timeoutMs: number;
  /** The file to which the programs append their CPU time. */
  readonly timesLog: string;
  readonly measuresEachFile: boolean;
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
    const modules = files.flatMap((file) => {
      const isLast = file === files.at(-1);
      return isLast || options.measuresEachFile ? [file, writeMeasure(file, isLast, options)] : [file];
    });
    writeFileSync(path, importAll(modules));
    return path;
  });
  await build({
    ...COMMON_OPTIONS,
    entryPoints,
    outdir: options.folder,
    outExtension: { ".js": ".mjs" },
    // A copy of the shared code in each program would be 400 MB, and take a minute.
    splitting: true,
    chunkNames: "shared/[hash]",
    sourcemap: options.hasSourceMap,
    banner: { js: bannerOf(options) },
  });
  return entryPoints.map((path) => path.replace(/\.js$/u, ".mjs"));
}
