/**
 * Compiles one source file into a function that evaluates it. Node never frees an ES module, but it frees what a call of
 * such a function has created.
 *
 * CommonJS is wrapped as Node wraps it. An ES module takes three steps:
 * 1. esbuild removes the types, and prints each import and export in one fixed form at the start of a line. It also
 *    lowers template literals, so no string spans lines and looks like such a statement.
 * 2. These statements are parsed, and replaced with blanks, so that the source map stays valid.
 * 3. The rest becomes a generator. Its first step hands out getters for the exports, and its second runs the module.
 *    A `with` statement supplies the imports, so bindings are live, and cycles behave as in Node.
 *
 * In both formats, another `with` statement supplies the global variables of the life.
 */
import { readFileSync } from "node:fs";
import { extname } from "node:path";
import { compileFunction } from "node:vm";
import { reasonOf } from "@quorate/base";
import type { findEsbuild } from "@quorate/server/find-esbuild";
import { nameCompiledFile } from "../platform/source-maps.ts";

/** The variables through which compiled code reaches its loader. */
export const IMPORT_META = "$importMeta";
export const DYNAMIC_IMPORT = "$import";

export type Esbuild = ReturnType<typeof findEsbuild>;

type Getters = Readonly<Record<string, () => unknown>>;

export interface StaticImport {
  readonly specifier: string;
  /** The imported name of each local variable; `*` for the namespace. */
  readonly bindings: ReadonlyMap<string, string>;
  /** Whether the statement is `export * from`. */
  readonly exportsAll: boolean;
}

interface CompiledFile {
  readonly path: string;
  /** As in Node and esbuild: whether the default import of CommonJS is `module.exports` in spite of `__esModule`. */
  readonly hasNodeInterop: boolean;
}

export interface CommonJsFile extends CompiledFile {
  readonly format: "commonjs";
  /** Returns a function of `exports`, `require`, `module`, `__filename` and `__dirname`. */
  readonly bind: (globals: object, scope: object) => (...values: unknown[]) => void;
}

export interface EsFile extends CompiledFile {
  readonly format: "module";
  readonly imports: readonly StaticImport[];
  /** The local variable of each exported name. */
  readonly exports: ReadonlyMap<string, string>;
  readonly hasTopLevelAwait: boolean;
  readonly bind: (
    globals: object,
    scope: object,
  ) => (onExports: (getters: Getters) => void) => Generator | AsyncGenerator;
}

export type SourceFile = CommonJsFile | EsFile;

interface Translation {
  readonly code: string;
  /** Null if `code` is the text of the file. */
  readonly map: string | null;
  readonly isModule: boolean;
}

interface Mistake {
  readonly text: string;
  readonly location: { readonly line: number; readonly column: number } | null;
}

const OPTIONS = {
  platform: "node",
  target: `node${process.versions.node}`,
  define: { "import.meta": IMPORT_META },
  supported: { "dynamic-import": false, "template-literal": false },
  legalComments: "none",
  logLevel: "silent",
  sourcemap: "external",
  sourcesContent: false,
} as const;

const STRING = String.raw`"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'`;
const IMPORT = new RegExp(
  String.raw`^(?:import|(export) \*) (?:((?:${STRING}|[^"';])*?) ?from )?(${STRING})(?: (?:with|assert) \{[^}]*\})?;$`,
  "gmu",
);
const EXPORT = /^export \{(|\n[^]*?\n)\};$/gmu;
const ALIAS = new RegExp(String.raw`(${STRING}|[^\s,{}]+)(?: as (${STRING}|[^\s,{}]+))?`, "gu");
/** What esbuild makes of `import(`. */
const LOWERED_IMPORT = /Promise\.resolve\(\)\.then\(\(\) => __toESM\d*\(require\(/gu;

/**
 * @param isDeclaredModule - whether its ending, or the `type` of its package, declares an ES module.
 * @throws the error of esbuild or V8 if the file has a syntax error.
 */
export function compileFile(esbuild: Esbuild, path: string, isDeclaredModule: boolean): SourceFile {
  const { code, map, isModule } = translate(esbuild, path, isDeclaredModule);
  const url = nameCompiledFile(path, map);
  const file = { path, hasNodeInterop: isDeclaredModule };
  const body = code
    .replace(/^#!.*/u, "")
    .replace(LOWERED_IMPORT, (lowered) => `${DYNAMIC_IMPORT}(Array.of((`.padEnd(lowered.length));
  const wrap = <T>(start: string, rest: string): ((globals: object, scope: object) => T) =>
    evaluate(
      `(function ($globals, $scope) { with ($globals) with ($scope) return ${start}\n${rest}\n} })`,
      url,
    ) as never;
  if (!isModule)
    return {
      ...file,
      format: "commonjs",
      bind: wrap("function (exports, require, module, __filename, __dirname) {", body),
    };

  const { imports, exports, rest } = takeStatements(body);
  // A static block is the one place where `await (x)` is neither an await nor a call.
  const hasTopLevelAwait = /\bawait\b/u.test(rest) && !isFunctionBody(`(class { static {\n${rest}\n} })`);
  const getters = [...exports].map(([name, local]) => `[${JSON.stringify(name)}]: () => ${local}`).join();
  // An async generator would deliver its first value too late, so the getters leave through an argument.
  const start = `${hasTopLevelAwait ? "async " : ""}function* ($export) { "use strict"; $export({ ${getters} }); yield;`;
  return { ...file, format: "module", imports, exports, hasTopLevelAwait, bind: wrap(start, rest) };
}

/** Under jest, `node:vm` would compile for the outer realm, whose clocks and timers are not the simulated ones. */
function evaluate(code: string, url: string): unknown {
  // oxlint-disable-next-line no-eval -- the code is the user's module
  return globalThis.eval(`${code}\n//# sourceURL=${url}`);
}

/** Returns the first mistake that a failed call of esbuild has found. */
export function firstMistakeOf(error: unknown): Mistake {
  return (error as { readonly errors?: readonly Mistake[] }).errors?.[0] ?? { text: reasonOf(error), location: null };
}

function translate(esbuild: Esbuild, path: string, isDeclaredModule: boolean): Translation {
  const ending = extname(path);
  if (/^\.(?:[cm]?ts|[jt]sx)$/u.test(ending)) return translateTypeScript(esbuild, path);
  const text = readFileSync(path, "utf8").replace(/^\uFEFF/u, "");
  if (ending === ".json") {
    // esbuild names the line of a mistake.
    esbuild.transformSync(text, { loader: "json", sourcefile: path, logLevel: "silent" });
    return { code: `module.exports = JSON.parse(${JSON.stringify(text)});`, map: null, isModule: false };
  }
  const isModule = ending !== ".cjs" && (isDeclaredModule || !isFunctionBody(text));
  if (!isModule && !/\bimport\s*\(/u.test(text) && isFunctionBody(text)) return { code: text, map: null, isModule };
  // Without its comment, the file's own source map cannot lead to the lines of another file.
  const { code, map } = esbuild.transformSync(text.replace(/^\/\/# sourceMappingURL=.*\s*$(?![^])/mu, ""), {
    ...OPTIONS,
    sourcefile: path,
    ...(isModule ? { format: "esm" } : {}),
  });
  return { code, map, isModule };
}

/** Only a build reads `tsconfig.json`. */
function translateTypeScript(esbuild: Esbuild, path: string): Translation {
  const options = { ...OPTIONS, outfile: `${path}.js`, metafile: true, write: false } as const;
  const asModule = esbuild.buildSync({ ...options, entryPoints: [path], format: "esm" });
  const isModule = Object.values(asModule.metafile.inputs)[0]!.format !== "cjs";
  const { outputFiles } = isModule ? asModule : esbuild.buildSync({ ...options, entryPoints: [path] });
  const [map, code] = [".map", ".js"].map((ending) => outputFiles.find((file) => file.path.endsWith(ending))!.text);
  return { code: code!, map: map!, isModule };
}

function takeStatements(code: string): Pick<EsFile, "imports" | "exports"> & { readonly rest: string } {
  const imports: StaticImport[] = [];
  const exports = new Map<string, string>();
  const blank = (statement: string): string => statement.replace(/[^\n]/gu, "");
  const rest = code
    .replace(IMPORT, (statement, exported: string | undefined, clause: string = "", specifier: string) => {
      const [, outer = "", inner = ""] = /^([^{]*)(.*)$/su.exec(clause)!;
      const bindings = new Map<string, string>();
      for (const [, name, local] of outer.matchAll(ALIAS)) bindings.set(local ?? name!, name === "*" ? "*" : "default");
      for (const [, name, local] of inner.matchAll(ALIAS)) bindings.set(local ?? name!, unquote(name!));
      imports.push({ specifier: unquote(specifier), bindings, exportsAll: exported !== undefined });
      return blank(statement);
    })
    .replace(EXPORT, (statement, clause: string) => {
      for (const [, local, name] of clause.matchAll(ALIAS)) exports.set(unquote(name ?? local!), local!);
      return blank(statement);
    });
  return { imports, exports, rest };
}

function unquote(name: string): string {
  return /^["']/u.test(name) ? (compileFunction(`return ${name}`) as () => string)() : name;
}

function isFunctionBody(code: string): boolean {
  try {
    compileFunction(code);
    return true;
  } catch (error) {
    // Under jest, the class of the error belongs to another realm.
    if ((error as Error).name === "SyntaxError") return false;
    throw error;
  }
}
