/** What CommonJS sees of its loader in one life: `module`, `require` and `node:module`. */
import Module, { createRequire } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { CommonJsFile, Loader } from "./compile.ts";
import type { Sources } from "./sources.ts";

type Load = (specifier: string, importer: string) => unknown;

interface ModuleInternals {
  readonly _extensions?: object;
  _nodeModulePaths(folder: string): string[];
}

const COMPILE_CACHE_DISABLED = 3;
const internals = Module as unknown as ModuleInternals;

export class CommonJs {
  /** This is `require.cache`, from which a program may delete. */
  readonly cache = Object.create(null) as Record<string, Module>;
  /** This is `node:module`. The properties that a library sets on it reach neither the test nor the next life. */
  readonly moduleClass: typeof Module;
  readonly #extensions = new Proxy(
    { ...internals._extensions },
    {
      set: (handlers, ending, handler) => {
        this.#warnOfHook("require.extensions");
        return Reflect.set(handlers, ending, handler);
      },
    },
  );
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

  run({ path, bind }: CommonJsFile, loader: Loader, importer: string = ""): void {
    if (path in this.cache) return;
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
  }

  createModule(path: string, parent: Module = this.#root): Module {
    const names = { id: path, filename: path, path: dirname(path) };
    const state = { parent, children: [], exports: {}, loaded: false, require: this.#createRequire(path) };
    return Object.setPrototypeOf({ ...names, ...state }, this.moduleClass.prototype) as Module;
  }

  #createRequire(path: string): NodeJS.Require {
    const resolve = (specifier: string, options?: { paths?: string[] }): string => {
      const found = options === undefined ? this.#sources.resolve(specifier, path, "require") : "";
      return isAbsolute(found) ? found : createRequire(path).resolve(specifier, options);
    };
    resolve.paths = (specifier: string): string[] | null => createRequire(path).resolve.paths(specifier);
    const require = (specifier: string): unknown => this.#load(specifier, path);
    return Object.assign(require, {
      resolve,
      main: this.#main,
      cache: this.cache,
      extensions: this.#extensions,
    }) as NodeJS.Require;
  }

  #createModuleClass(): typeof Module {
    class OwnModule extends Module {}
    const define = (target: object, name: string, value: unknown): void =>
      void Object.defineProperty(target, name, { value, configurable: true, enumerable: true, writable: true });
    const createOwnRequire = (from: string | URL): NodeJS.Require => {
      const path = String(from).startsWith("file:") ? fileURLToPath(String(from)) : String(from);
      return this.#createRequire(/[\\/]$/u.test(path) ? join(path, "index.js") : path);
    };
    const own = {
      Module: OwnModule,
      createRequire: createOwnRequire,
      _cache: this.cache,
      _extensions: this.#extensions,
      // These would change the loader of the test for good.
      register: () => this.#warnOfHook("module.register"),
      registerHooks: () => {
        this.#warnOfHook("module.registerHooks");
        return { deregister: () => undefined };
      },
      enableCompileCache: () => ({ status: COMPILE_CACHE_DISABLED }),
    };
    for (const [name, value] of [...Object.entries(Module), ...Object.entries(own)])
      if (name !== "prototype") define(OwnModule, name, value);
    define(OwnModule.prototype, "parent", undefined);
    this.#watchHook(OwnModule, "_load");
    this.#watchHook(OwnModule, "_resolveFilename");
    this.#watchHook(OwnModule.prototype, "require");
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

  #watchHook(holder: object, name: string): void {
    let hook: unknown = Reflect.get(holder, name);
    Object.defineProperty(holder, name, {
      configurable: true,
      get: () => hook,
      set: (given: unknown) => {
        hook = given;
        this.#warnOfHook(`Module.${name}`);
      },
    });
  }

  #warnOfHook(name: string): void {
    const advice =
      "If your code needs it, use the paths of tsconfig.json for aliases, or bundle the service and pass that file";
    this.#sources.warn(`a process hooks into ${name}, which has no effect on the modules of a simulation. ${advice}`);
  }
}
