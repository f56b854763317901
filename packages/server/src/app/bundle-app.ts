/** Turns the file of an application into the one text that the logs keep (deploy rule 2). */
import { readFile } from "node:fs/promises";
import { isBuiltin, type SourceMapPayload } from "node:module";
import { basename, dirname, extname, join, resolve } from "node:path";
import { compileFunction } from "node:vm";
import { CODE_BYTES_MAX, queue, room, RUNNER_MARK, table, typed } from "@quorate/app";
import { QuorateError, reasonOf } from "@quorate/base";
import { type Bundle, LocalRunner } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node/clock";
import { refuse } from "@quorate/machine";
import type { BuildFailure, BuildResult, Loader, Message, Plugin } from "esbuild";
import { packageFile } from "../package-file.ts";
import { findEsbuild } from "./find-esbuild.ts";
import { describePlaces } from "./source-places.ts";
import { startRunner } from "./start-runner.ts";

const ENTRY = "quorate:entry";
/** The script that precedes each bundle defines `$quorate`. */
const RUNTIME_SOURCE = "export const { loadApp, queue, refuse, room, table, typed } = $quorate;";
const LOADERS: Readonly<Record<string, Loader>> = { ts: "ts", mts: "ts", cts: "ts", tsx: "tsx", jsx: "jsx" };
/** It also finds local variables, and words in comments. The code that it goes into skips those. */
const VARIABLE = /(?:\b(?:const|let|var)\s+|,\s*(?=[\w$]+\s*(?::[^=;(){}\n]+)?=))([A-Za-z_$][\w$]*)\s*[:=]/gu;
const PATTERN = /\b(?:const|let|var)\s*([{[][^;()]*?[}\]])\s*[:=]/gu;
const IMPORT = /^\s*import\b([^;"'(]*)["']/gmu;
const JSON_IMPORT = /^\s*import\b(?!\s+type\b)([^;"'(*]*)\bfrom\s*["'][^"']*\.json["']/gmu;
const DEFAULT_DATA = /^export default\s*[{[]/mu;

export interface BuiltBundle extends Bundle {
  /** The absolute paths of the application's own files. */
  readonly sources: readonly string[];
}

/**
 * Bundles and loads an application.
 *
 * @throws QuorateError `BAD_OPTION` with the file and line of a mistake.
 */
export async function bundleApp(file: string): Promise<BuiltBundle> {
  const [folder, name] = [dirname(resolve(file)), basename(file)];
  let built = await bundle(folder, name, false);
  // Short names make errors harder to read.
  if (Buffer.byteLength(built.code) > CODE_BYTES_MAX) built = await bundle(folder, name, true);
  const runner = new LocalRunner({ code: built.code, startRunner }, createNodeClock());
  const manifest = await runner.load().finally(() => runner.close());
  if (typeof manifest !== "string") return { ...built, file: name, manifest, startRunner };
  throw new QuorateError("BAD_OPTION", "not-applied", `${file} does not load: ${manifest}`, { file });
}

/** Runs the file of an application in this process, and returns its exports. */
export async function importApp(file: string): Promise<Readonly<Record<string, unknown>>> {
  const { outputFiles } = await build(dirname(resolve(file)), basename(file), false);
  const code = outputFiles.find(({ path }) => path.endsWith(".js"))!.text;
  const runtime = { queue, refuse, room, table, typed, loadApp: (app: object) => app, noteConstants: () => undefined };
  try {
    return (compileFunction(code, ["$quorate"]) as (given: object) => Record<string, unknown>)(runtime);
  } catch (cause) {
    const message = `${file} does not load: ${reasonOf(cause)}`;
    throw new QuorateError("BAD_OPTION", "not-applied", message, { file }, null, cause);
  }
}

async function bundle(
  folder: string,
  name: string,
  shortensNames: boolean,
): Promise<Pick<BuiltBundle, "code" | "sources">> {
  const { outputFiles, metafile } = await build(folder, name, shortensNames);
  const [map, output] = [".map", ".js"].map((ending) => outputFiles.find(({ path }) => path.endsWith(ending))!.text);
  const start = (await readFile(packageFile("dist/app-runtime.js"), "utf8")) + RUNNER_MARK;
  const places = describePlaces(output!, JSON.parse(map!) as SourceMapPayload, start.split("\n").length, isOwnSource);
  const sources = Object.keys(metafile.inputs).filter(isOwnSource);
  return { code: start + output! + places, sources: sources.map((source) => resolve(folder, source)) };
}

async function build(
  folder: string,
  name: string,
  minifyIdentifiers: boolean,
): Promise<BuildResult<{ write: false; metafile: true }>> {
  const esbuild = findEsbuild(join(folder, name));
  try {
    return await esbuild.build({
      absWorkingDir: folder,
      entryPoints: [ENTRY],
      plugins: [virtualFiles(folder, name), notingConstants],
      minifyWhitespace: true,
      minifyIdentifiers,
      outfile: "bundle.js",
      bundle: true,
      format: "iife",
      globalName: "bundle",
      footer: { js: "return bundle.default;" },
      platform: "neutral",
      mainFields: ["module", "main"],
      target: "node20.19",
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
  } catch (cause) {
    const { errors } = cause as Partial<BuildFailure>;
    const why = errors?.map(describeMistake).join("\n") ?? reasonOf(cause);
    throw new QuorateError(
      "BAD_OPTION",
      "not-applied",
      `${name} cannot be bundled:\n${why}`,
      { file: name },
      null,
      cause,
    );
  }
}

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

/** Appends a call of `noteConstants` to each file of the application, so that its lines stay where they are. */
const notingConstants: Plugin = {
  name: "constants",
  setup(bundler) {
    bundler.onLoad({ filter: /\.[cm]?[jt]sx?$/, namespace: "file" }, async ({ path }) => {
      if (/[\\/]node_modules[\\/]/u.test(path)) return null;
      const text = await readFile(path, "utf8");
      const find = (pattern: RegExp): string[] =>
        [...text.matchAll(pattern)].flatMap(([, found]) => found!.match(/[\w$]+/gu) ?? []);
      // An imported name may be a type, whose import would fail once it is used as a value.
      const imported = new Set(find(IMPORT));
      const declared = [...find(VARIABLE), ...find(PATTERN)].filter((name) => !imported.has(name));
      const names = new Set([...declared, ...find(JSON_IMPORT)].filter(isVariableName));
      const values = [...names].map((name) => `typeof ${name} === "object" && ${name}`);
      const ownImport = DEFAULT_DATA.test(text) ? `import * as $own from ${JSON.stringify(path)};` : "";
      if (ownImport !== "") values.push("$own.default");
      const contents = `${text}\n;${ownImport}$quorate.noteConstants([${values.join()}]);`;
      return values.length === 0 ? null : { contents, loader: LOADERS[extname(path).slice(1)] ?? "js" };
    });
  },
};

/** A comment such as "let this: …" must not break the build, and a local `process` must not note the global one. */
function isVariableName(name: string): boolean {
  try {
    compileFunction(`"use strict"; let ${name};`);
    return name !== "await" && !(name in globalThis);
  } catch {
    return false;
  }
}

function describeMistake({ text, location }: Message): string {
  const words = text.replace(
    /^No matching export in "quorate:runtime" for import (".*")/u,
    "An application can import only room, table, queue, typed and refuse from quorate. Move the code that needs $1 to a file for clients",
  );
  if (location === null || !isOwnSource(location.file))
    return `  ${location?.file.startsWith("quorate:") === false ? `${location.file}: ` : ""}${words}`;
  return `  ${location.file}:${location.line}:${location.column + 1}: ${words}`;
}

function isOwnSource(path: string): boolean {
  return !path.startsWith("quorate:") && !path.includes("node_modules/");
}
