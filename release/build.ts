/**
 * Builds `dist/`, which `npm pack` puts into the tarball, from all packages of the workspace.
 *
 * - CommonJS for Node: `import` and `require` then share one copy, so `instanceof QuorateError`
 *   holds everywhere, and test runners that know no ES modules work. See also `external-modules.ts`.
 * - ES modules without imports for browsers: the client library, its part for keys and locks, and the Paxos engine.
 * - The live page of a node, as one HTML file.
 * - The module that becomes a part of each deployed application, and the program that runs one.
 * - The type declarations.
 *
 * The entries are the `exports` of package.json.
 */
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type BuildOptions, transform } from "esbuild";
import { buildAppRuntime } from "./app-runtime.ts";
import { buildBrowserModule } from "./browser-module.ts";
import { bundleDeclarations } from "./declarations.ts";
import { LOADER, LOADER_FILE, withLoader } from "./external-modules.ts";
import { FOR_BROWSERS } from "./for-browsers.ts";
import { linkChunks } from "./link-chunks.ts";
import { buildPage } from "./page.ts";
import { buildRunner } from "./runner.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
const dist = join(root, "dist");

/**
 * The libraries that an entry loads and that exist only as ES modules, with the file of each one's licence.
 * By default, Jest cannot `require` such a library.
 */
const INLINED: ReadonlyMap<string, string> = new Map([
  ["@exodus/bytes", "LICENSE"],
  ["@noble/hashes", "LICENSE"],
  ["fast-check", "LICENSE"],
  ["fast-string-truncated-width", "license"],
  ["fast-string-width", "license"],
]);

interface Manifest {
  readonly exports: Readonly<Record<string, string | Readonly<Record<string, string>>>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
}

/**
 * Writes a file in one step, and only if it has changed: other processes may run the present build.
 */
function write(file: string, text: string): void {
  if (existsSync(file) && readFileSync(file, "utf8") === text) return utimesSync(file, new Date(), new Date());
  mkdirSync(dirname(file), { recursive: true });
  const newFile = `${file}.${process.pid}`;
  writeFileSync(newFile, text);
  renameSync(newFile, file);
}

/**
 * V8 keeps the source of each module, with two bytes for each character if a single one is not Latin-1. esbuild leaves
 * such characters only in comments and regular expressions, where an escape does no harm.
 */
function toOneByteText(code: string): string {
  return code.replace(/[\u{100}-\u{ffff}]/gu, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Removes all files that this build has not written. */
function removeOldFiles(startedMs: number): void {
  for (const name of readdirSync(dist, { recursive: true, encoding: "utf8" })) {
    const file = join(dist, name);
    const stats = statSync(file);
    if (stats.isFile() && stats.mtimeMs < startedMs) rmSync(file);
  }
}

const product = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as Manifest;

/** Name of each entry in `dist/`, and its source. */
const entries = new Map<string, string>();
for (const target of Object.values(product.exports)) {
  if (typeof target === "string") continue;
  entries.set(target["default"]!.replace(/^\.\/dist\/(.*)\.js$/u, "$1"), join(root, target["quorate-source"]!));
}

const common: BuildOptions & { readonly write: false } = {
  absWorkingDir: root,
  outdir: dist,
  bundle: true,
  format: "esm",
  conditions: ["quorate-source"],
  tsconfig: join(root, "tsconfig.base.json"),
  write: false,
};

/**
 * Builds the entries and the command as CommonJS. esbuild shares code between entries only if it
 * makes ES modules, so its output is converted to CommonJS afterwards.
 */
async function buildForNode(): Promise<void> {
  const { outputFiles } = await build({
    ...common,
    entryPoints: { ...Object.fromEntries(entries), cli: join(root, "packages/cli/src/main.ts") },
    splitting: true,
    chunkNames: "chunks/[name]-[hash]",
    platform: "node",
    target: "node26",
    external: Object.keys({ ...product.dependencies, ...product.peerDependencies }).filter(
      (name) => !INLINED.has(name),
    ),
    inject: [join(root, "release/real-timers.ts")],
  });
  // A saved run of the simulator names the code that made it (sim/src/search/origin.ts).
  const digest = createHash("sha256");
  for (const { contents } of outputFiles) digest.update(contents);
  const codeDigest = digest.digest("hex").slice(0, 16);
  for (const { path, text } of outputFiles) {
    const { code } = await transform(linkChunks(path, text.replace('"unbundled-source"', `"${codeDigest}"`)), {
      format: "cjs",
      platform: "node",
      target: "node26",
      // For a file that ends with `.mjs`, esbuild treats default imports of libraries as Node does.
      sourcefile: path.replace(/\.js$/u, ".mjs"),
      // Imports of other chunks become require(), which every test runner supports. The import of a
      // file that the user names must remain an import(), because that file may be an ES module.
      supported: { "dynamic-import": /\bimport\((?!")/u.test(text) },
      define: { "import.meta.url": "moduleUrl" },
    });
    write(path, withLoader(toOneByteText(code), relative(dirname(path), join(dist, LOADER_FILE))));
  }
  write(join(dist, LOADER_FILE), LOADER);
  const licences = [...INLINED].map(
    ([name, file]) => `${name}\n\n${readFileSync(join(root, "node_modules", name, file), "utf8")}`,
  );
  write(join(dist, "LICENSES.txt"), licences.join("\n"));
  write(join(dist, "package.json"), `{ "type": "commonjs" }\n`);
}

/** The entries for Node share chunks, and those import `node:timers`. */
async function buildForBrowsers(name: string, source: string): Promise<void> {
  // Constants become `var` in a bundle, so the bundler of the user could no longer inline them.
  const { outputFiles } = await build({ ...FOR_BROWSERS, entryPoints: [source], minifySyntax: true });
  write(join(dist, `${name}.mjs`), outputFiles[0]!.text);
}

const startedMs = Date.now();
await buildForNode();
await buildBrowserModule();
await buildForBrowsers("lite", join(root, "packages/sdk/src/browser-lite.ts"));
await buildForBrowsers("paxos", entries.get("paxos")!);
await buildPage();
write(join(dist, "app-runtime.js"), await buildAppRuntime());
write(join(dist, "runner/main.js"), await buildRunner());
for (const [file, text] of await bundleDeclarations(entries)) write(join(dist, file), text);
removeOldFiles(startedMs);
