/** Finds the file that an import names: as Node does, and otherwise as TypeScript does. */
import { realpathSync, statSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, isAbsolute, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type Esbuild, firstMistakeOf, isLibrary } from "./compile.ts";
import { resolveByNode } from "./node-resolver.ts";

export type ImportKind = "import" | "require";

const ENDINGS = [".js", ".mjs", ".cjs", ".jsx", ".ts", ".mts", ".cts", ".tsx", ".json", ".node"];
/** With this loader, esbuild resolves an import without reading the file and following its imports. */
const EMPTY_LOADERS = Object.fromEntries(ENDINGS.map((ending) => [ending, "empty" as const]));

/**
 * Returns the real path of the file, or the name of a module of Node with its prefix `node:`. A `data:` URL, and
 * the URL of a file with a query, stay URLs.
 *
 * @throws Error with Node's code for a missing module, which libraries check when they try an optional dependency.
 */
export function resolveImport(esbuild: Esbuild, specifier: string, importer: string, kind: ImportKind): string {
  if (isBuiltin(specifier)) return specifier.replace(/^(?:node:)?/u, "node:");
  if (kind === "import" && specifier.startsWith("data:")) return specifier;
  const name = specifier.startsWith("file:") ? fileURLToPath(specifier) : specifier;
  const folder = dirname(importer);
  if ((name.startsWith(".") || isAbsolute(name)) && !/[?#]/u.test(specifier)) {
    const path = resolve(folder, name);
    if (statSync(path, { throwIfNoEntry: false })?.isFile()) return realpathSync(path);
  }
  const errors: unknown[] = [];
  const attempt = (find: () => string): string | undefined => {
    try {
      return find();
    } catch (error) {
      errors.push(error);
      return undefined;
    }
  };
  const byRequire = (): string => createRequire(importer).resolve(name);
  const byEsbuild = (): string => resolveByEsbuild(esbuild, name, folder, kind);
  const ofNode = attempt(kind === "require" ? byRequire : () => findImported(specifier, importer));
  if (ofNode !== undefined && (kind === "require" || isLibrary(importer) || !isLibrary(ofNode))) return ofNode;
  // In the user's code, the `paths` of tsconfig.json may hide a package.
  const ofEsbuild = attempt(byEsbuild);
  if (ofEsbuild !== undefined && !isLibrary(ofEsbuild)) return ofEsbuild;
  // TypeScript that is compiled to CommonJS imports whatever `require` finds.
  const found = ofNode ?? ofEsbuild ?? attempt(byRequire);
  if (found !== undefined) return found;
  const cause = errors[0] as NodeJS.ErrnoException;
  const detail = firstMistakeOf(cause.code?.endsWith("MODULE_NOT_FOUND") ? errors[1] : cause).text;
  const why = detail.startsWith("Could not resolve") ? "" : ` (${detail})`;
  const error = new Error(`Cannot find module '${specifier}', which ${importer} imports${why}`, { cause });
  throw Object.assign(error, { code: cause.code });
}

function findImported(specifier: string, importer: string): string {
  const url = resolveByNode(specifier, pathToFileURL(importer).href);
  if (isBuiltin(url)) return url;
  const path = fileURLToPath(url);
  if (!statSync(path, { throwIfNoEntry: false })?.isFile())
    throw Object.assign(new Error(`There is no file ${path}`), { code: "ERR_MODULE_NOT_FOUND" });
  return /[?#]/u.test(url) ? url : path;
}

function resolveByEsbuild(esbuild: Esbuild, name: string, folder: string, kind: ImportKind): string {
  const { metafile } = esbuild.buildSync({
    stdin: { contents: `${kind}(${JSON.stringify(name)})`, resolveDir: folder },
    absWorkingDir: folder,
    bundle: true,
    platform: "node",
    // These two turn off the variants that only bundlers use.
    conditions: [],
    mainFields: ["main"],
    loader: EMPTY_LOADERS,
    logLevel: "silent",
    metafile: true,
    write: false,
  });
  const { path } = metafile.inputs["<stdin>"]!.imports[0]!;
  return isBuiltin(path) ? path.replace(/^(?:node:)?/u, "node:") : resolve(folder, path);
}
