/**
 * Compiles one source file into a function that evaluates it. Node never frees an ES module, but it frees what a call of
 * such a function has created. esbuild first translates what Node cannot run, and `rewrite.ts` does the rest.
 */
import { readFileSync } from "node:fs";
import { extname } from "node:path";
import { pathToFileURL } from "node:url";
import vm from "node:vm";
import { reasonOf } from "@quorate/base";
import type { findEsbuild } from "@quorate/server/find-esbuild";
import type { DeathGuard } from "../platform/death.ts";
import { realProcess } from "../platform/real-process.ts";
import { nameCompiledFile } from "../platform/source-maps.ts";
import type { DecoratorMetadata } from "./decorator-metadata.ts";
import type { OwnGlobals } from "./own-globals.ts";
import { type ModuleShape, rewrite } from "./rewrite.ts";

export type Esbuild = ReturnType<typeof findEsbuild>;
export type Getter = () => unknown;

/** What compiled code gets from its life. */
export interface Loader {
  readonly globals: OwnGlobals;
  readonly guard: DeathGuard;
  readonly meta: object | null;
  readonly import: (specifier: unknown) => Promise<unknown>;
}

/** Gets the getters of the exported variables, and a function that takes those of `imports`, in their order. */
type Link = (exported: readonly [string, Getter][], bindImports: (getters: readonly Getter[]) => void) => void;

interface CompiledFile {
  readonly path: string;
  readonly url: string;
  /** As in Node and esbuild: whether the default import of CommonJS is `module.exports` in spite of `__esModule`. */
  readonly hasNodeInterop: boolean;
}

export interface CommonJsFile extends CompiledFile {
  readonly format: "commonjs";
  /** Returns a function of `exports`, `require`, `module`, `__filename` and `__dirname`. */
  readonly bind: (loader: Loader) => (...values: unknown[]) => void;
}

export interface EsFile extends CompiledFile, ModuleShape {
  readonly format: "module";
  /** `values` are `require`, `module`, `__filename` and `__dirname`. */
  readonly bind: (loader: Loader, ...values: unknown[]) => (link: Link) => Generator | AsyncGenerator;
}

export type SourceFile = CommonJsFile | EsFile;

interface Translation {
  readonly code: string;
  /** Null if `code` is the text of the file. */
  readonly map: string | null;
  readonly format: SourceFile["format"];
}

interface Mistake {
  readonly text: string;
  readonly location: { readonly line: number; readonly column: number } | null;
}

const OPTIONS = {
  platform: "node",
  target: `node${process.versions.node}`,
  supported: { "import-assertions": false },
  legalComments: "none",
  logLevel: "silent",
  sourcemap: "external",
  sourcesContent: false,
} as const;

/** By path. The simulations of a test file share the code of their libraries, which V8 has optimized by then. */
const libraries = new Map<string, { readonly text: string; readonly file: SourceFile }>();

export function isLibrary(path: string): boolean {
  return /[\\/]node_modules[\\/]/u.test(path);
}

/**
 * @param isDeclaredModule - whether its ending, or the `type` of its package, declares an ES module.
 * @throws the error of esbuild or V8 if the file has a syntax error.
 */
export function compileFile(
  esbuild: Esbuild,
  path: string,
  isDeclaredModule: boolean,
  metadata: DecoratorMetadata,
): SourceFile {
  const named = { path, url: pathToFileURL(path).href, hasNodeInterop: isDeclaredModule };
  if (/\.(?:[cm]?ts|[jt]sx)$/u.test(path)) return compileTypeScript(esbuild, named, metadata);
  const text = readFileSync(path, "utf8").replace(/^\uFEFF/u, "");
  const known = libraries.get(path);
  if (known?.text === text) return known.file;
  const file = path.endsWith(".json") ? compileJson(esbuild, named, text) : compileJavaScript(esbuild, named, text);
  if (isLibrary(path)) libraries.set(path, { text, file });
  return file;
}

/** The same for a file that only a simulated host has. `tsconfig.json` does not apply to it. */
export function compileText(esbuild: Esbuild, path: string, isDeclaredModule: boolean, text: string): SourceFile {
  const named = { path, url: pathToFileURL(path).href, hasNodeInterop: isDeclaredModule };
  if (path.endsWith(".json")) return compileJson(esbuild, named, text.replace(/^\uFEFF/u, ""));
  const code = /\.[cm]?ts$/u.test(path) ? esbuild.transformSync(text, { ...OPTIONS, loader: "ts" }).code : text;
  return compileJavaScript(esbuild, named, code);
}

export function compileDataUrl(esbuild: Esbuild, url: string): SourceFile {
  const type = url.slice(0, url.indexOf(","));
  const data = decodeURIComponent(url.slice(type.length + 1));
  const text = type.endsWith(";base64") ? Buffer.from(data, "base64").toString() : data;
  const named = { path: url, url, hasNodeInterop: true };
  return type.includes("/json") ? compileJson(esbuild, named, text) : compileJavaScript(esbuild, named, text);
}

/** Returns the first mistake that a failed call of esbuild has found. */
export function firstMistakeOf(error: unknown): Mistake {
  return (error as { readonly errors?: readonly Mistake[] }).errors?.[0] ?? { text: reasonOf(error), location: null };
}

function compileJson(esbuild: Esbuild, file: CompiledFile, text: string): CommonJsFile {
  try {
    JSON.parse(text);
  } catch (error) {
    // esbuild names the line of a mistake.
    esbuild.transformSync(text, { loader: "json", sourcefile: file.path, logLevel: "silent" });
    throw error;
  }
  const body = (_exports: unknown, _require: unknown, module: unknown): void => {
    (module as { exports: unknown }).exports = JSON.parse(text);
  };
  return { ...file, format: "commonjs", bind: () => body };
}

function compileJavaScript(esbuild: Esbuild, file: CompiledFile, text: string, map: string | null = null): SourceFile {
  const formats: SourceFile["format"][] = file.hasNodeInterop ? [] : ["commonjs"];
  if (extname(file.path) !== ".cjs") formats.push("module");
  // Without its comment, the file's own source map cannot lead to the lines of another file.
  const source = text.replace(/^\/\/# sourceMappingURL=.*\s*$(?![^])/mu, "");
  for (const format of formats) {
    try {
      const hasNodeInterop = file.hasNodeInterop || isLibrary(file.path);
      return compile({ ...file, hasNodeInterop }, { code: source, map, format });
    } catch (error) {
      // Under jest, the class of the error may belong to another realm.
      if ((error as Error).name !== "SyntaxError") throw error;
    }
  }
  // esbuild either lowers syntax that is too new, or explains the mistake.
  const format = formats.at(-1)!;
  const options = { ...OPTIONS, sourcefile: file.path, ...(format === "module" && { format: "esm" as const }) };
  return compile(file, { ...esbuild.transformSync(source, options), format });
}

function compileTypeScript(esbuild: Esbuild, file: CompiledFile, metadata: DecoratorMetadata): SourceFile {
  const translation = translateTypeScript(esbuild, file.path);
  // esbuild adds this helper for `experimentalDecorators`.
  const emitted = translation.code.includes("__decorateClass") ? metadata.emit(file.path) : undefined;
  if (emitted === undefined) return compile(file, translation);
  // tsconfig.json decides on the format, whatever the package declares.
  return { ...compileJavaScript(esbuild, { ...file, hasNodeInterop: false }, emitted.code, emitted.map), ...file };
}

/** Only a build reads `tsconfig.json`. */
function translateTypeScript(esbuild: Esbuild, path: string): Translation {
  const options = { ...OPTIONS, outfile: `${path}.js`, metafile: true, write: false } as const;
  const asModule = esbuild.buildSync({ ...options, entryPoints: [path], format: "esm" });
  const isModule = Object.values(asModule.metafile.inputs)[0]!.format !== "cjs";
  const { outputFiles } = isModule ? asModule : esbuild.buildSync({ ...options, entryPoints: [path] });
  const [map, code] = [".map", ".js"].map((ending) => outputFiles.find((file) => file.path.endsWith(ending))!.text);
  return { code: code!, map: map!, format: isModule ? "module" : "commonjs" };
}

function compile(file: CompiledFile, { code: text, map, format }: Translation): SourceFile {
  const isPlainLibrary = map === null && isLibrary(file.path);
  const { code, shifts, shape } = rewrite(text, format === "module" && !isPlainLibrary ? "hybrid" : format);
  const name = nameCompiledFile(file.path, map, shifts);
  // Some libraries find their folder, or that of their caller, by the file names in the stack.
  const bind = evaluate(`${code}\n//# sourceURL=${name}`, isPlainLibrary ? file.path : name) as never;
  return format === "module" ? { ...file, ...shape, format, bind } : { ...file, format, bind };
}

function evaluate(code: string, filename: string): unknown {
  // Under jest, `node:vm` would compile for the outer realm, whose clocks and timers are not the simulated ones.
  // oxlint-disable-next-line no-eval -- the code is the user's module
  if (process !== realProcess) return globalThis.eval(code);
  return vm.runInThisContext(code, { filename, importModuleDynamically: vm.constants.USE_MAIN_CONTEXT_DEFAULT_LOADER });
}
