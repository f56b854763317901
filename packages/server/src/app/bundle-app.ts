/** Turns the file of an application into the one text that the logs keep (deploy rule 2). */
import { readFile } from "node:fs/promises";
import { isBuiltin, type SourceMapPayload } from "node:module";
import { basename, dirname, join, resolve } from "node:path";
import { compileFunction } from "node:vm";
import { cached, CODE_BYTES_MAX, MISSING, queue, range, room, RUNNER_MARK, table, typed } from "@quorate/app";
import { QuorateError, reasonOf } from "@quorate/base";
import { type Bundle, LocalRunner } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node/clock";
import { refuse } from "@quorate/machine";
import type { UntypedTable } from "@quorate/sdk";
import type { BuildFailure, Message, Metafile, Plugin } from "esbuild";
import { holdPackageFile } from "../package-file.ts";
import { findEsbuild } from "./find-esbuild.ts";
import { describePlaces, insertAll, originsOf } from "./source-places.ts";
import { startRunner } from "./start-runner.ts";

const ENTRY = "quorate:entry";
/** The script that precedes each bundle defines `$quorate`. */
const RUNTIME_SOURCE =
  "export const { cached, loadApp, MISSING, queue, range, refuse, room, table, typed } = $quorate;";
/** `quorate up` bundles on each save, also after its installation has changed. */
const readRuntime = holdPackageFile("dist/app-runtime.js");

export interface BuiltBundle extends Bundle {
  /** The absolute paths of the application's own files. */
  readonly sources: readonly string[];
}

interface Build {
  readonly code: string;
  readonly map: SourceMapPayload;
  readonly metafile: Metafile;
}

/**
 * Bundles and loads an application.
 *
 * @throws QuorateError `BAD_OPTION` with the file and line of a mistake.
 */
export async function bundleApp(file: string): Promise<BuiltBundle> {
  const [folder, name] = [dirname(resolve(file)), basename(file)];
  const plain = await build(folder, name, false);
  let built = await bundle(folder, plain);
  // Short names make errors harder to read.
  if (Buffer.byteLength(built.code) > CODE_BYTES_MAX) built = await bundle(folder, await build(folder, name, true));
  const runner = new LocalRunner({ code: built.code, startRunner }, createNodeClock());
  const manifest = await runner.load().finally(() => runner.close());
  const loadTables = (): readonly UntypedTable[] => Object.values(runApp(file, plain.code)).filter(isTable);
  if (typeof manifest !== "string") return { ...built, file: name, manifest, startRunner, loadTables };
  throw new QuorateError("BAD_OPTION", `${file} does not load: ${manifest}`, {
    outcome: "not-applied",
    detail: { file },
  });
}

/** Runs the file of an application in this process, and returns its exports. */
export async function importApp(file: string): Promise<Readonly<Record<string, unknown>>> {
  const { code } = await build(dirname(resolve(file)), basename(file), false);
  return runApp(file, code);
}

function isTable(exported: unknown): exported is UntypedTable {
  return (exported as UntypedTable | null | undefined)?.kind === "table";
}

function runApp(file: string, code: string): Readonly<Record<string, unknown>> {
  const runtime = { cached, MISSING, queue, range, refuse, room, table, typed, loadApp: (app: object) => app };
  try {
    return (compileFunction(code, ["$quorate"]) as (given: object) => Record<string, unknown>)(runtime);
  } catch (cause) {
    const message = `${file} does not load: ${reasonOf(cause)}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { file }, cause });
  }
}

async function bundle(folder: string, { code, map, metafile }: Build): Promise<Pick<BuiltBundle, "code" | "sources">> {
  // Only a deploy needs the parser.
  const { noteVariables } = await import("./note-variables.ts");
  const start = readRuntime().toString() + RUNNER_MARK;
  const notes = noteVariables(code, originsOf(code, map, isOwnSource));
  const places = describePlaces(code, notes, map, start.split("\n").length, isOwnSource);
  const sources = Object.keys(metafile.inputs).filter(isOwnSource);
  return { code: start + insertAll(code, notes) + places, sources: sources.map((source) => resolve(folder, source)) };
}

async function build(folder: string, name: string, minifyIdentifiers: boolean): Promise<Build> {
  const esbuild = findEsbuild(join(folder, name));
  try {
    const { outputFiles, metafile } = await esbuild.build({
      absWorkingDir: folder,
      entryPoints: [ENTRY],
      plugins: [virtualFiles(folder, name), ignoringSourceMaps],
      minifyWhitespace: true,
      minifyIdentifiers,
      outfile: "bundle.js",
      bundle: true,
      format: "iife",
      globalName: "bundle",
      footer: { js: "return bundle.default;" },
      platform: "neutral",
      mainFields: ["module", "main"],
      // During a rolling upgrade, nodes of the last release run the bundle too.
      target: "node26",
      define: { "process.env.NODE_ENV": '"production"' },
      logOverride: {
        "unsupported-dynamic-import": "error",
        "unsupported-require-call": "error",
        "empty-import-meta": "error",
      },
      logLevel: "silent",
      legalComments: "none",
      sourcemap: "external",
      metafile: true,
      write: false,
    });
    const [map, code] = [".map", ".js"].map((ending) => outputFiles.find(({ path }) => path.endsWith(ending))!.text);
    return { code: code!, map: JSON.parse(map!) as SourceMapPayload, metafile };
  } catch (cause) {
    const { errors } = cause as Partial<BuildFailure>;
    const why = errors?.map(describeMistake).join("\n") ?? reasonOf(cause);
    throw new QuorateError("BAD_OPTION", `${name} cannot be bundled:\n${why}`, {
      outcome: "not-applied",
      detail: { file: name },
      cause,
    });
  }
}

/** With its own source map, a library could name sources outside of `node_modules`, and would count as the application. */
const ignoringSourceMaps: Plugin = {
  name: "without source maps",
  setup(bundler) {
    bundler.onLoad({ filter: /\.[cm]?js$/, namespace: "file" }, async ({ path }) => {
      const text = await readFile(path, "utf8");
      const contents = text.replaceAll(/(?<=\/[/*][#@] sourceMappingURL)=/gu, " ");
      return contents === text ? null : { contents, loader: "js" };
    });
  },
};

function virtualFiles(folder: string, name: string): Plugin {
  const entry = `import * as app from ${JSON.stringify(`./${name}`)}; import { loadApp } from "quorate"; export default loadApp(app);`;
  return {
    name: "quorate",
    setup(bundler) {
      bundler.onResolve({ filter: /^quorate(?::entry)?$/ }, ({ path }) => ({
        path: path.split(":")[1] ?? "runtime",
        namespace: "quorate",
      }));
      bundler.onResolve({ filter: /./ }, ({ path, kind }) => {
        if (kind === "dynamic-import")
          return { errors: [{ text: "A room cannot wait for import(). Use a static import" }] };
        if (!isBuiltin(path) && !path.startsWith("quorate/")) return null;
        return {
          errors: [
            {
              text: `An application has no I/O, and cannot import "${path}". Move that code to a file for clients`,
            },
          ],
        };
      });
      bundler.onLoad({ filter: /./, namespace: "quorate" }, ({ path }) => ({
        contents: path === "runtime" ? RUNTIME_SOURCE : entry,
        resolveDir: folder,
      }));
    },
  };
}

function describeMistake({ text, location }: Message): string {
  const words = text
    .replace(
      /^No matching export in "quorate:runtime" for import "PersistentMap"/u,
      "A deployed room cannot hold a PersistentMap, which is for reducers. A room's methods change a Map or an object in place, and only the change is stored. For more entries, use a table",
    )
    .replace(
      /^No matching export in "quorate:runtime" for import (".*")/u,
      "An application can import only room, table, queue, typed, cached, refuse, range and MISSING from quorate. Move the code that needs $1 to a file for clients",
    );
  if (location === null || !isOwnSource(location.file))
    return `  ${location?.file.startsWith("quorate:") === false ? `${location.file}: ` : ""}${words}`;
  return `  ${location.file}:${location.line}:${location.column + 1}: ${words}`;
}

function isOwnSource(path: string): boolean {
  return !path.startsWith("quorate:") && !path.includes("node_modules/");
}
