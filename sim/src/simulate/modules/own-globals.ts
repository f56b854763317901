/** The global variables of one life. What its modules store in `globalThis` ends with it. */

/** The globals that hot code uses, and that only the life itself replaces while it lasts. */
export const BUILT_IN_GLOBALS: ReadonlySet<string> = new Set(
  `Array ArrayBuffer Atomics BigInt BigInt64Array BigUint64Array Boolean Buffer DataView Date Error Float32Array
  Float64Array Function Int16Array Int32Array Int8Array JSON Map Math Number Object Promise Proxy RangeError Reflect
  RegExp Set String Symbol SyntaxError TextDecoder TextEncoder TypeError URL Uint16Array Uint32Array Uint8Array
  Uint8ClampedArray WeakMap WeakRef WeakSet clearInterval clearTimeout console decodeURI decodeURIComponent encodeURI
  encodeURIComponent global globalThis isFinite isNaN parseFloat parseInt process setInterval setTimeout`.split(/\s+/u),
);

/** The collector would call back at a real time, perhaps after the life has ended. The language allows it never to call. */
class SilentRegistry extends FinalizationRegistry<unknown> {
  constructor(cleanUp: (held: unknown) => void) {
    super(typeof cleanUp === "function" ? ignore : cleanUp);
  }
}

function ignore(): void {}

export class OwnGlobals {
  /** The variables that hide the real ones. */
  readonly own = Object.create(null) as Record<string, unknown>;
  /** The `globalThis` of the life. */
  readonly view: object;
  readonly #followers: (() => void)[] = [];

  constructor(process: object) {
    this.view = overlay(globalThis, this.own, (name) => {
      if (BUILT_IN_GLOBALS.has(String(name))) for (const refresh of this.#followers) refresh();
    });
    Object.assign(this.own, {
      globalThis: this.view,
      global: this.view,
      process,
      FinalizationRegistry: SilentRegistry,
    });
  }

  /** Calls `refresh` now, and whenever the life replaces a built-in global. */
  follow(refresh: () => void): void {
    this.#followers.push(refresh);
    refresh();
  }

  /** Returns the object that an assignment to the bare `name` changes. A variable of the test stays shared. */
  holderOf(name: string, isStrict: boolean): object {
    if (name in this.own || BUILT_IN_GLOBALS.has(name)) return this.view;
    if (name in globalThis) return globalThis;
    if (isStrict) throw new ReferenceError(`${name} is not defined`);
    return this.view;
  }
}

/** Returns a view of `shared` whose changes go to `own`. */
export function overlay(shared: object, own: object, onChange?: (name: PropertyKey) => void): object {
  const changed = (name: PropertyKey, isDone: boolean): boolean => {
    onChange?.(name);
    return isDone;
  };
  const holderOf = (name: PropertyKey): object => (name in own ? own : shared);
  return new Proxy(own, {
    get: (_own, name) => Reflect.get(holderOf(name), name) as unknown,
    set: (_own, name, value) => changed(name, Reflect.set(own, name, value)),
    defineProperty: (_own, name, descriptor) => changed(name, Reflect.defineProperty(own, name, descriptor)),
    deleteProperty: (_own, name) => changed(name, Reflect.deleteProperty(own, name)),
    has: (_own, name) => name in own || name in shared,
    ownKeys: () => [...new Set([...Reflect.ownKeys(shared), ...Reflect.ownKeys(own)])],
    getPrototypeOf: () => Reflect.getPrototypeOf(shared),
    getOwnPropertyDescriptor(_own, name) {
      const descriptor = Reflect.getOwnPropertyDescriptor(holderOf(name), name);
      // A proxy must not call a property fixed that its target lacks.
      return name in own ? descriptor : descriptor && { ...descriptor, configurable: true };
    },
  });
}
