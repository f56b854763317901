/** The compiled files of one simulation. All lives of all its processes evaluate the same ones. */
import { AsyncLocalStorage } from "node:async_hooks";
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { QuorateError, reasonOf } from "@quorate/base";
import { findEsbuild } from "@quorate/server/find-esbuild";
import { findProcess } from "../platform/context.ts";
import {
  compileDataUrl,
  compileFile,
  compileText,
  type Esbuild,
  type EsFile,
  firstMistakeOf,
  type SourceFile,
} from "./compile.ts";
import { DecoratorMetadata } from "./decorator-metadata.ts";
import { type ImportKind, resolveImport } from "./resolve.ts";
import { readWritten, resolveWritten } from "./written-files.ts";

/** A module that the processes share with the test: one of Node, `quorate`, or a native addon. */
interface SharedModule {
  readonly format: "shared";
  readonly path: string;
  readonly exports: unknown;
}

export type Source = SourceFile | SharedModule;

/** All that an ES module exports, also by `export *`. */
interface ExportTable {
  /** By name: the module whose own statement exports it. */
  readonly owners: Map<string, EsFile>;
  /** The targets of `export *` that are not ES modules. Their names are unknown until they have run. */
  readonly others: Source[];
}

export const USE_ENTRY = "To run the file as it is, pass { entry: url } in place of its URL.";

export class Sources {
  /** Reading and compiling happen outside of the run that first needs a file, so that this run is like any other. */
  readonly #outsideOfRuns = AsyncLocalStorage.snapshot();
  readonly #warn: (text: string) => void;
  readonly #warned = new Set<string>();
  readonly #metadata = new DecoratorMetadata();
  readonly #byPath = new Map<string, Source>();
  /** A failure is kept too, because each life tries the same optional dependencies. */
  readonly #byImport = new Map<string, Record<ImportKind, Map<string, string | { readonly error: unknown }>>>();
  /** By life and path: the files that its host has written. */
  readonly #written = new WeakMap<object, Map<string, { readonly text: string; readonly file: SourceFile }>>();
  readonly #exportTables = new Map<EsFile, ExportTable>();
  readonly #checked = new Set<Source>();
  /** By folder: the `type` of its package. */
  readonly #packageTypes = new Map<string, unknown>();
  #esbuild: Esbuild | undefined;

  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  #warnOnce(text: string): void {
    if (!this.#warned.has(text)) this.#outsideOfRuns(() => this.#warn(text));
    this.#warned.add(text);
  }

  /**
   * Compiles the module of a process, with all its static imports.
   *
   * @throws QuorateError `BAD_OPTION` with the file and line of a mistake.
   */
  prepare(name: string, url: URL, needsMain: boolean = true): Source {
    const refuse = (why: string, cause?: unknown): QuorateError => {
      const message = `simulate: the process "${name}" cannot be loaded: ${why}`;
      return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { file: url.href }, cause });
    };
    if (url.protocol !== "file:") throw refuse(`${url.href} is not the URL of a file.`);
    const path = fileURLToPath(url);
    if (!statSync(path, { throwIfNoEntry: false })?.isFile()) throw refuse(`there is no file ${path}.`);
    this.#esbuild ??= findEsbuild(path);
    let source: Source;
    try {
      source = this.#load(realpathSync(path), path);
      this.#checkImports(source);
    } catch (error) {
      throw refuse(reasonOf(error), error);
    }
    if (needsMain && source.format === "module" && !source.exports.has("default"))
      throw refuse(`${path} has no default export. Export the function main(tools) as its default. ${USE_ENTRY}`);
    return source;
  }

  /** Returns a real path, or the name of a module of Node or Quorate. */
  resolve(specifier: string, importer: string, kind: ImportKind): string {
    if (isQuorate(specifier)) return specifier;
    const written = resolveWritten(specifier, importer, kind);
    if (written !== undefined) return written;
    const known = this.#byImport.getOrInsertComputed(importer, () => ({ import: new Map(), require: new Map() }))[kind];
    let found = known.get(specifier);
    if (found === undefined) {
      try {
        found = this.#outsideOfRuns(() => resolveImport(this.#esbuild!, specifier, importer, kind));
      } catch (error) {
        found = { error };
      }
      known.set(specifier, found);
    }
    if (typeof found !== "string") throw found.error;
    return found;
  }

  find(specifier: string, importer: string, kind: ImportKind): Source {
    const path = this.resolve(specifier, importer, kind);
    const text = readWritten(path);
    return text === undefined ? this.#load(path, importer) : this.#loadWritten(path, text);
  }

  exportTableOf(file: EsFile): ExportTable {
    let table = this.#exportTables.get(file);
    if (table !== undefined) return table;
    table = { owners: new Map(), others: [] };
    const reached = new Set([file]);
    for (const owner of reached) {
      for (const name of owner.exports.keys())
        if (!table.owners.has(name) && (name !== "default" || owner === file)) table.owners.set(name, owner);
      for (const specifier of owner.stars) {
        const target = this.find(specifier, owner.path, "import");
        if (target.format === "module") reached.add(target);
        else table.others.push(target);
      }
    }
    this.#exportTables.set(file, table);
    return table;
  }

  #load(path: string, importer: string): Source {
    let source = this.#byPath.get(path);
    if (source === undefined) {
      const isShared = path.startsWith("node:") || path.endsWith(".node") || isQuorate(path);
      source = this.#outsideOfRuns(() => (isShared ? this.#share(path, importer) : this.#compile(path)));
      this.#byPath.set(path, source);
    }
    return source;
  }

  /** An ES module keeps its first text for the whole life. CommonJS is read again if it has left `require.cache`. */
  #loadWritten(path: string, text: string): SourceFile {
    const life = findProcess()!;
    const files = this.#written.getOrInsertComputed(life, () => new Map());
    const known = files.get(path);
    if (known !== undefined && (known.text === text || known.file.format === "module")) return known.file;
    const file = this.#outsideOfRuns(() => this.#compile(path, text));
    files.set(path, { text, file });
    return file;
  }

  #share(path: string, importer: string): SharedModule {
    const require = createRequire(resolve(importer));
    if (isQuorate(path) && (require("quorate") as { QuorateError: unknown }).QuorateError !== QuorateError) {
      const other = require.resolve("quorate");
      throw new Error(`${importer} imports ${other}, but the test uses another copy of Quorate. Install only one.`);
    }
    if (path.endsWith(".node"))
      this.#warnOnce(`the native addon ${path} cannot be loaded anew, so all processes and runs share its state`);
    return { format: "shared", path, exports: require(path) };
  }

  #compile(path: string, written?: string): SourceFile {
    // Each query names another instance of an ES module.
    if (path.startsWith("file:")) return { ...this.#compile(fileURLToPath(path), written), url: path };
    try {
      if (path.startsWith("data:")) return compileDataUrl(this.#esbuild!, path);
      if (written !== undefined) return compileText(this.#esbuild!, path, this.#isDeclaredModule(path), written);
      return compileFile(this.#esbuild!, path, this.#isDeclaredModule(path), this.#metadata);
    } catch (cause) {
      const { text, location } = firstMistakeOf(cause);
      throw new SyntaxError(`${path}${location === null ? "" : `:${location.line}:${location.column + 1}`}: ${text}`, {
        cause,
      });
    }
  }

  #isDeclaredModule(path: string): boolean {
    return /\.[cm][jt]s$/u.test(path) ? /\.m[jt]s$/u.test(path) : this.#packageTypeOf(dirname(path)) === "module";
  }

  #packageTypeOf(folder: string): unknown {
    if (!this.#packageTypes.has(folder)) {
      const manifest = join(folder, "package.json");
      if (existsSync(manifest))
        this.#packageTypes.set(folder, (JSON.parse(readFileSync(manifest, "utf8")) as { type?: unknown }).type);
      else if (folder !== dirname(folder) && basename(folder) !== "node_modules")
        this.#packageTypes.set(folder, this.#packageTypeOf(dirname(folder)));
    }
    return this.#packageTypes.get(folder);
  }

  #checkImports(source: Source): void {
    if (source.format !== "module" || this.#checked.has(source)) return;
    this.#checked.add(source);
    // TypeScript may export a type again without saying that it is one.
    const exported = new Set(source.exports.values());
    for (const specifier of source.specifiers) this.#checkImports(this.find(specifier, source.path, "import"));
    for (const imported of source.imports.values()) {
      const { specifier, name } = imported;
      if (
        name !== null &&
        !exported.has(imported) &&
        !this.#mayExport(this.find(specifier, source.path, "import"), name)
      )
        throw new SyntaxError(`${source.path} imports "${name}" from "${specifier}", which has no such export.`);
    }
  }

  /** The exports of CommonJS are unknown until it has run. */
  #mayExport(source: Source, name: string): boolean {
    if (source.format === "shared") return name === "default" || name in Object(source.exports);
    if (source.format === "commonjs") return true;
    const { owners, others } = this.exportTableOf(source);
    return owners.has(name) || (name !== "default" && others.some((other) => this.#mayExport(other, name)));
  }
}

function isQuorate(specifier: string): boolean {
  return specifier === "quorate" || specifier.startsWith("quorate/");
}
