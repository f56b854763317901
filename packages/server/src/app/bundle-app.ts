/** Turns the file of an application into the one text that the logs keep (deploy rule 2). */
import { readFile } from "node:fs/promises";
import { isBuiltin, SourceMap, type SourceMapPayload } from "node:module";
import { basename, dirname, join, resolve } from "node:path";
import { QuorateError, reasonOf } from "@quorate/base";
import type { Bundle } from "@quorate/cluster";
import type { BuildFailure, BuildResult, Message, Plugin } from "esbuild";
import { packageFile } from "../package-file.ts";
import { findEsbuild } from "./find-esbuild.ts";
import { LINES_MARK, loadCode, type SourceLines } from "./load-code.ts";

const ENTRY = "quorate:entry";
const GLOBALS = "quorate:globals";
/** The script that precedes each bundle defines `$quorate`. */
const RUNTIME_SOURCE = "export const { loadApp, queue, refuse, room, table, typed } = $quorate;";

/** Replaces what would differ between replicas. `Math` and `Date` keep their other members. */
const GLOBALS_SOURCE = `
const fail = (name, instead) => { throw new TypeError("a room cannot use " + name + ": " + instead); };
const never = (name, instead) => () => fail(name, instead);
const DATE = "use c.dateMs", TIMER = "use c.setTimer", RANDOM = "pass the value as an argument", IO = "add a job for such work";
const now = never("Date.now()", DATE), random = never("Math.random()", RANDOM);
const date = /* @__PURE__ */ new Proxy(globalThis.Date, {
  apply: never("Date()", DATE),
  construct: (target, all, kind) => all.length === 0 ? fail("new Date()", DATE) : all.length > 1 ? fail("local time", "use Date.UTC") : Reflect.construct(target, all, kind === date ? target : kind),
  get: (target, name) => name === "now" ? now : target[name],
});
const promise = /* @__PURE__ */ new Proxy(globalThis.Promise, {
  construct: never("promises", IO),
  get: (target, name) => typeof name === "string" && typeof target[name] === "function" ? never("promises", IO) : target[name],
});
const performance = { now: never("performance.now()", DATE) };
const crypto = { randomUUID: never("crypto.randomUUID()", RANDOM), getRandomValues: never("crypto.getRandomValues()", RANDOM) };
const fetch = never("fetch", IO), setTimeout = never("setTimeout", TIMER), setInterval = never("setInterval", TIMER);
const setImmediate = never("setImmediate", TIMER), queueMicrotask = never("queueMicrotask", TIMER);
const env = /* @__PURE__ */ new Proxy({}, { get: never("process.env", "the nodes may differ, so use a constant") });
const intl = /* @__PURE__ */ new Proxy({}, { get: never("Intl", "the nodes may have different data for it") });
export { date as Date, intl as Intl, random as "Math.random", promise as Promise, env as "process.env" };
export { performance, crypto, fetch, setTimeout, setInterval, setImmediate, queueMicrotask };
`;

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
  const { outputFiles, metafile } = await build(folder, name);
  const [map, output] = [".map", ".js"].map((ending) => outputFiles.find(({ path }) => path.endsWith(ending))!.text);
  const sources = Object.keys(metafile.inputs).filter(isOwnSource);
  const runtime = await readFile(packageFile("dist/app-runtime.js"), "utf8");
  const lines = mapLines(output!, JSON.parse(map!) as SourceMapPayload, runtime.split("\n").length);
  // Nodes and clients load this file too, and need no parser.
  const { addGuards } = await import("./add-guards.ts");
  const code = `${runtime}${addGuards(output!)}${LINES_MARK}${JSON.stringify(lines)}`;
  try {
    return { file: name, code, app: loadCode(code), sources: sources.map((source) => resolve(folder, source)) };
  } catch (cause) {
    throw new QuorateError(
      "BAD_OPTION",
      "not-applied",
      `${file} does not load: ${reasonOf(cause)}`,
      { file },
      null,
      cause,
    );
  }
}

async function build(folder: string, name: string): Promise<BuildResult<{ write: false; metafile: true }>> {
  const esbuild = findEsbuild(join(folder, name));
  try {
    return await esbuild.build({
      absWorkingDir: folder,
      entryPoints: [ENTRY],
      inject: [GLOBALS],
      plugins: [virtualFiles(folder, name)],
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
      bundler.onResolve({ filter: /^quorate(?::entry|:globals)?$/ }, ({ path }) => ({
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
              text: `An application runs inside the log, and cannot import "${path}". Move that code to a file for clients`,
            },
          ],
        };
      });
      bundler.onLoad({ filter: /./, namespace: "quorate" }, ({ path }) => ({
        contents: path === "runtime" ? RUNTIME_SOURCE : path === "entry" ? entry : GLOBALS_SOURCE,
        resolveDir: folder,
      }));
    },
  };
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

function mapLines(code: string, payload: SourceMapPayload, firstLine: number): SourceLines {
  const map = new SourceMap(payload);
  const files: Record<string, Record<number, number>> = {};
  for (const [index, text] of code.split("\n").entries()) {
    const entry = map.findEntry(index, text.length - text.trimStart().length);
    if ("originalSource" in entry && entry.generatedLine === index && isOwnSource(entry.originalSource))
      (files[entry.originalSource] ??= {})[firstLine + index] = entry.originalLine + 1;
  }
  return files;
}
