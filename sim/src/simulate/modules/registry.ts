/**
 * The modules of one life of a process. It links and evaluates compiled files by the rules of Node:
 * 1. Linking creates an instance of an ES module and of all that it imports, whose exports then have getters.
 * 2. Evaluation is depth first, and synchronous up to the first top-level await. Only the importers of such a module wait.
 * 3. CommonJS runs when it is required, or at its place in that order.
 *
 * Invariants:
 * - A file has at most one instance in a life, however it is imported.
 * - Nothing outside of the life refers to a registry, so the garbage collector frees it with the run.
 */
import { isBuiltin } from "node:module";
import { dirname, isAbsolute } from "node:path";
import { pathToFileURL } from "node:url";
import { DeathGuard } from "../platform/death.ts";
import { CommonJs } from "./commonjs.ts";
import type { EsFile, Getter, Loader, SourceFile } from "./compile.ts";
import type { Imported } from "./declarations.ts";
import { OwnGlobals } from "./own-globals.ts";
import type { Source, Sources } from "./sources.ts";

type Exports = Record<string, unknown>;

interface Binding {
  readonly get: Getter;
  /** Whether its value can no longer change. */
  readonly isFinal: boolean;
}

interface EsInstance {
  readonly body: Generator | AsyncGenerator;
  /** By the names of its exported variables. */
  readonly getters: ReadonlyMap<string, Getter>;
  readonly imported: readonly Source[];
  state: "linked" | "running" | "done";
  /** Set while it waits for a top-level await, its own or that of an import. */
  pending?: Promise<void> | undefined;
  failure?: { readonly error: unknown };
}

interface RegistryOptions {
  /** The path of the file that counts as the main module. */
  readonly entry?: string;
  /** What `require` returns for these specifiers. */
  readonly replacements?: ReadonlyMap<string, unknown>;
}

export class Registry {
  readonly #sources: Sources;
  readonly #globals: OwnGlobals;
  readonly #guard = new DeathGuard();
  readonly #commonJs: CommonJs;
  readonly #instances = new Map<EsFile, EsInstance>();
  readonly #namespaces = new Map<EsFile, Exports>();
  readonly #entry: string | undefined;
  readonly #replacements: RegistryOptions["replacements"];

  /** @param ownProcess - what the modules see as `process`. */
  constructor(sources: Sources, ownProcess: object, { entry, replacements }: RegistryOptions = {}) {
    const getBuiltinModule = (name: string): unknown =>
      isBuiltin(name) ? this.require(name, process.execPath) : undefined;
    this.#globals = new OwnGlobals(Object.assign(ownProcess, { getBuiltinModule }));
    Object.defineProperty(ownProcess, "mainModule", {
      configurable: true,
      get: () => this.#commonJs.cache[entry ?? ""],
    });
    this.#entry = entry;
    this.#replacements = replacements;
    this.#sources = sources;
    this.#commonJs = new CommonJs(sources, (specifier, importer) => this.require(specifier, importer), entry);
  }

  /** Evaluates a module, and resolves to its namespace. */
  async import(source: Source, hasNodeInterop: boolean): Promise<Exports> {
    if (source.format === "module") this.#link(source);
    // The importer runs to its end first, as in Node. Meanwhile, the async generators reach their `yield`.
    await Promise.resolve();
    await this.#evaluate(source);
    return this.#namespaceOf(source, hasNodeInterop);
  }

  #link(file: EsFile): EsInstance {
    const known = this.#instances.get(file);
    if (known !== undefined) return known;
    const { path } = file;
    const imported = [...file.specifiers].map((specifier) => this.#sources.find(specifier, path, "import"));
    const module = this.#commonJs.createModule(path);
    const start = file.bind(this.#createLoader(file), module.require, module, path, dirname(path));
    let getters!: EsInstance["getters"];
    let bindImports!: (getters: readonly Getter[]) => void;
    const body = start((exported, bind) => {
      getters = new Map(exported);
      bindImports = bind;
    });
    void body.next();
    const instance: EsInstance = { body, getters, imported, state: "linked" };
    this.#instances.set(file, instance);
    try {
      for (const source of imported) if (source.format === "module") this.#link(source);
      bindImports([...file.imports.values()].map((each) => this.#follow(file, each).get));
    } catch (error) {
      instance.failure = { error };
      throw error;
    }
    return instance;
  }

  /** Returns a promise only if a top-level await is not over yet. */
  #evaluate(source: Source): Promise<void> | undefined {
    if (source.format === "commonjs") this.#commonJs.import(source, this.#createLoader(source));
    if (source.format !== "module") return undefined;
    const instance = this.#link(source);
    if (instance.failure !== undefined) throw instance.failure.error;
    if (instance.state !== "linked") return instance.pending;
    instance.state = "running";
    const run = (): unknown => instance.body.next();
    const finish = (): void => {
      instance.state = "done";
      instance.pending = undefined;
      // A cycle has used the namespace, perhaps before the names of `export *` were known.
      if (this.#namespaces.has(source)) this.#fill(this.#namespaces.get(source)!, source, true);
    };
    const fail = (error: unknown): never => {
      instance.failure = { error };
      throw error;
    };
    try {
      const waits = instance.imported.flatMap((each) => this.#evaluate(each) ?? []);
      const result = waits.length === 0 ? run() : Promise.all(waits).then(run);
      if (waits.length > 0 || source.hasTopLevelAwait)
        instance.pending = (result as Promise<unknown>).then(finish, fail);
      else finish();
    } catch (error) {
      fail(error);
    }
    return instance.pending;
  }

  require(specifier: string, importer: string): unknown {
    if (this.#replacements?.has(specifier) === true) return this.#replacements.get(specifier);
    const source = this.#sources.find(specifier, importer, "require");
    if (source.format === "commonjs") return this.#commonJs.run(source, this.#createLoader(source), importer).exports;
    if (this.#evaluate(source) !== undefined) {
      const error = new Error(`${importer} cannot require ${source.path}, which has a top-level await. Use import().`);
      throw Object.assign(error, { code: "ERR_REQUIRE_ASYNC_MODULE" });
    }
    if (source.format !== "module") return this.#exportsOf(source);
    const namespace = this.#namespaceOf(source, true);
    if ("module.exports" in namespace) return namespace["module.exports"];
    const needsMark = "default" in namespace && !("__esModule" in namespace);
    return needsMark ? Object.defineProperty(namespace, "__esModule", { value: true }) : namespace;
  }

  /** For a source that is not an ES module. */
  #exportsOf(source: Source): unknown {
    if (source.format !== "shared") return this.#commonJs.findImported(source.path)?.exports;
    if (source.path === "node:process") return this.#globals.own["process"];
    return source.path === "node:module" ? this.#commonJs.moduleClass : source.exports;
  }

  #follow({ path, hasNodeInterop }: EsFile, { specifier, name }: Imported): Binding {
    const source = this.#sources.find(specifier, path, "import");
    if (name !== null) return this.#bindingOf(source, name, hasNodeInterop);
    let namespace: Exports | undefined;
    return { get: () => (namespace ??= this.#namespaceOf(source, hasNodeInterop)), isFinal: false };
  }

  #bindingOf(source: Source, name: string, hasNodeInterop: boolean): Binding {
    if (source.format !== "module") return { get: this.#propertyOf(source, name, hasNodeInterop), isFinal: false };
    const { owners, others } = this.#sources.exportTableOf(source);
    const owner = owners.get(name);
    if (owner === undefined) {
      let holder: Exports | undefined;
      const find = (): Exports | undefined =>
        others
          .map((other) => Object(this.#exportsOf(other)) as Exports)
          .find((exports) => Object.hasOwn(exports, name));
      return { get: () => (holder ??= find())?.[name], isFinal: false };
    }
    const local = owner.exports.get(name)!;
    if (typeof local !== "string") return this.#follow(owner, local);
    const { getters, state } = this.#link(owner);
    return { get: getters.get(local)!, isFinal: state === "done" && !owner.reassigned.has(local) };
  }

  #propertyOf(source: Source, name: string, hasNodeInterop: boolean): Getter {
    let module: { readonly exports: unknown } | undefined =
      source.format === "shared" ? { exports: this.#exportsOf(source) } : undefined;
    return () => {
      const exports = (module ??= this.#commonJs.findImported(source.path))?.exports as Exports | undefined;
      return name === "default" && (hasNodeInterop || !exports?.["__esModule"]) ? exports : exports?.[name];
    };
  }

  #namespaceOf(source: Source, hasNodeInterop: boolean): Exports {
    if (source.format === "module" && this.#namespaces.has(source)) return this.#namespaces.get(source)!;
    // `Object.create(null)` would be a slow dictionary.
    const namespace = Object.setPrototypeOf({}, null) as Exports;
    Object.defineProperty(namespace, Symbol.toStringTag, { value: "Module" });
    if (source.format === "module") this.#namespaces.set(source, namespace);
    this.#fill(namespace, source, hasNodeInterop);
    return namespace;
  }

  #fill(namespace: Exports, source: Source, hasNodeInterop: boolean): void {
    const table = source.format === "module" ? this.#sources.exportTableOf(source) : null;
    const properties = (table?.others ?? [source]).flatMap((each) => Object.keys(Object(this.#exportsOf(each))));
    const names = [...(table?.owners.keys() ?? ["default"]), ...properties.filter((name) => name !== "default")];
    for (const name of names.sort()) {
      if (name in namespace) continue;
      const { get, isFinal } = this.#bindingOf(source, name, hasNodeInterop);
      Object.defineProperty(namespace, name, isFinal ? { value: get(), enumerable: true } : { get, enumerable: true });
    }
  }

  #createLoader({ format, path, url, hasNodeInterop }: SourceFile): Loader {
    const resolve = (specifier: string): string => {
      if (/^[./]/u.test(specifier) || URL.canParse(specifier)) return new URL(specifier, url).href;
      const found = this.#sources.resolve(specifier, path, "import");
      return isAbsolute(found) ? pathToFileURL(found).href : found;
    };
    return {
      globals: this.#globals,
      guard: this.#guard,
      meta:
        format === "module"
          ? { url, filename: path, dirname: dirname(path), main: path === this.#entry, resolve }
          : null,
      import: async (specifier) => this.import(this.#sources.find(String(specifier), path, "import"), hasNodeInterop),
    };
  }
}
