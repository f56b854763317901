/**
 * What CommonJS sees of its loader in one life: `module`, `require` and `node:module`. As in Node, `require` passes through
 * `Module.prototype.require`, `Module._load` and `Module._resolveFilename`, which aliases and tracing libraries replace.
 */
import Module, { createRequire } from "node:module";
import { basename, dirname, extname, isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";
import { refuse } from "../platform/context.ts";
import type { CommonJsFile, Loader } from "./compile.ts";
import type { Sources } from "./sources.ts";

type Load = (specifier: string, importer: string) => unknown;

type ResolveOptions = { paths?: string[] } | undefined;

interface ModuleInternals {
  readonly _extensions?: Readonly<Record<string, unknown>>;
  _load(specifier: string, parent: Module, isMain: boolean): unknown;
  _resolveFilename(specifier: string, parent: Module, isMain: boolean, options?: ResolveOptions): string;
  _nodeModulePaths(folder: string): string[];
}

const WITHOUT_HOOK =
  "The simulator has its own loader, which compiles TypeScript and follows the paths of tsconfig.json. Turn the hook off by env, or bundle the service and pass that file";
const COMPILE_CACHE_DISABLED = 3;
const internals = Module as unknown as ModuleInternals;

export class CommonJs {
  /** This is `require.cache`, from which a program may delete. */
  readonly cache = Object.create(null) as Record<string, Module>;
  /** This is `node:module`. The properties that a library sets on it reach neither the test nor the next life. */
  readonly moduleClass: typeof Module;
  readonly #extensions = { ...internals._extensions };
  readonly #originalExtensions = { ...internals._extensions };
  /** A program may also create a module by `new Module()`, which Node's loader serves. */
  readonly #modules = new WeakSet<Module>();
  /** As in Node, a deletion from `cache` does not affect these. */
  readonly #imported = new Map<string, Module>();
  readonly #sources: Sources;
  readonly #load: Load;
  /** Without a parent, an older program takes itself for the main module. */
  readonly #root: Module;
  readonly #entry: string | undefined;
  #main: Module | undefined;

  constructor(sources: Sources, load: Load, entry: string | undefined) {
    this.#entry = entry;
    this.#sources = sources;
    this.#load = load;
    this.moduleClass = this.#createModuleClass();
    this.#root = this.createModule(join(process.cwd(), "simulation"));
  }

  /** Runs a file for `import`, at most once. */
  import(file: CommonJsFile, loader: Loader): void {
    if (!this.#imported.has(file.path)) this.#imported.set(file.path, this.run(file, loader));
  }

  /** Returns the module that `import` sees. Within a cycle, that is the one which is still running. */
  findImported(path: string): Module | undefined {
    return this.#imported.get(path) ?? this.cache[path];
  }

  /** Runs a file unless it is in the cache. The module may delete itself from there. */
  run({ path, bind }: CommonJsFile, loader: Loader, importer: string = ""): Module {
    if (path in this.cache) return this.cache[path]!;
    const parent = this.cache[importer] ?? this.#root;
    const module = this.createModule(path, parent);
    if (path === this.#entry) {
      this.#main = Object.assign(module, { id: ".", parent: null });
      Object.assign(module.require, { main: module });
    }
    this.cache[path] = module;
    try {
      bind(loader).call(module.exports, module.exports, module.require, module, path, module.path);
      module.loaded = true;
      parent.children.push(module);
    } finally {
      if (!module.loaded) Reflect.deleteProperty(this.cache, path);
    }
    return module;
  }

  createModule(path: string, parent: Module = this.#root): Module {
    const names = { id: path, filename: path, path: dirname(path) };
    const state = { parent, children: [], exports: {}, loaded: false, require: undefined as unknown };
    const module = Object.setPrototypeOf({ ...names, ...state }, this.moduleClass.prototype) as Module;
    module.require = this.#createRequire(module);
    this.#modules.add(module);
    return module;
  }

  #createRequire(module: Module): NodeJS.Require {
    const hooks = this.moduleClass as unknown as ModuleInternals;
    const resolve = (specifier: string, options?: ResolveOptions): string =>
      hooks._resolveFilename(specifier, module, false, options);
    resolve.paths = (specifier: string): string[] | null => createRequire(module.filename).resolve.paths(specifier);
    const require = (specifier: string): unknown => this.moduleClass.prototype.require.call(module, specifier);
    return Object.assign(require, {
      resolve,
      main: this.#main,
      cache: this.cache,
      extensions: this.#extensions,
    }) as NodeJS.Require;
  }

  /** This is `Module._resolveFilename`, until a hook replaces it. */
  readonly #resolveFilename: ModuleInternals["_resolveFilename"] = (specifier, parent, isMain, options) => {
    if (!this.#modules.has(parent)) return internals._resolveFilename(specifier, parent, isMain, options);
    const found = options?.paths === undefined ? this.#sources.resolve(specifier, parent.filename, "require") : "";
    return isAbsolute(found) ? found : createRequire(parent.filename).resolve(specifier, options);
  };

  /** This is `Module._load`, until a hook replaces it. */
  readonly #loadModule: ModuleInternals["_load"] = (specifier, parent, isMain) => {
    if (!this.#modules.has(parent)) return internals._load(specifier, parent, isMain);
    const hooks = this.moduleClass as unknown as ModuleInternals;
    const isHooked = (ending: string): boolean => this.#extensions[ending] !== this.#originalExtensions[ending];
    const hasHooks = hooks._resolveFilename !== this.#resolveFilename || Object.keys(this.#extensions).some(isHooked);
    if (!hasHooks || specifier.startsWith("node:")) return this.#load(specifier, parent.filename);
    const path = hooks._resolveFilename(specifier, parent, false);
    // Quorate and the packages that the simulator replaces are known only by their names.
    const isUsual = this.#findUsualPath(specifier, parent) === path;
    const ending = extname(path) in this.#extensions ? extname(path) : ".js";
    if (isAbsolute(path) && !(path in this.cache) && isHooked(ending))
      refuse(`requires ${basename(path)} through a hook in require.extensions`, WITHOUT_HOOK);
    return this.#load(isUsual ? specifier : path, parent.filename);
  };

  #findUsualPath(specifier: string, parent: Module): string | undefined {
    try {
      return this.#resolveFilename(specifier, parent, false);
    } catch {
      // Only the hook knows this name.
      return undefined;
    }
  }

  #createModuleClass(): typeof Module {
    class OwnModule extends Module {}
    const define = (target: object, name: string, value: unknown): void =>
      void Object.defineProperty(target, name, { value, configurable: true, enumerable: true, writable: true });
    const createOwnRequire = (from: string | URL): NodeJS.Require => {
      const path = String(from).startsWith("file:") ? fileURLToPath(String(from)) : String(from);
      return this.createModule(/[\\/]$/u.test(path) ? join(path, "index.js") : path).require as NodeJS.Require;
    };
    const own = {
      Module: OwnModule,
      createRequire: createOwnRequire,
      _cache: this.cache,
      _extensions: this.#extensions,
      _load: this.#loadModule,
      _resolveFilename: this.#resolveFilename,
      // These would change the loader of the test for good, and not that of the process.
      register: () => refuse("calls module.register", WITHOUT_HOOK),
      registerHooks: () => refuse("calls module.registerHooks", WITHOUT_HOOK),
      enableCompileCache: () => ({ status: COMPILE_CACHE_DISABLED }),
    };
    for (const [name, value] of [...Object.entries(Module), ...Object.entries(own)])
      if (name !== "prototype") define(OwnModule, name, value);
    define(OwnModule.prototype, "parent", undefined);
    define(OwnModule.prototype, "require", function (this: Module, specifier: string) {
      return (OwnModule as unknown as ModuleInternals)._load(specifier, this, false);
    });
    // Few modules read their search paths.
    Object.defineProperty(OwnModule.prototype, "paths", {
      get(this: Module): string[] {
        return (this.paths = internals._nodeModulePaths(this.path));
      },
      set(this: Module, paths: string[]) {
        define(this, "paths", paths);
      },
    });
    return OwnModule;
  }
}
