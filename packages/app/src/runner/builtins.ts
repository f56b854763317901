/**
 * Prevents prototype pollution. With a key such as `__proto__` or `constructor`, `byName[key].field = value` writes to
 * a built-in object, which all rooms share. Such a call fails, and leaves no trace.
 */
import type { AppCode } from "../runtime/contract.ts";

interface Type {
  readonly name: string;
  readonly prototype: object;
}

type Fields = Record<string | symbol, unknown>;

// Bound now, because a call may replace them.
const { getOwnPropertyDescriptor, ownKeys, defineProperty, deleteProperty } = Reflect;
const { is } = Object;

/**
 * Locks the built-in objects for good, so it needs a process of its own. Prototypes are only sealed: with a frozen
 * one, no object could get a field such as `constructor` by assignment. Those of objects and lists are compared instead.
 */
export function lockBuiltins(app: AppCode, types: readonly Type[]): AppCode {
  for (const type of types) {
    for (const [, method] of functionsOf(type)) Object.freeze(method);
    Object.seal(type.prototype);
  }
  const members = [Object, Array].flatMap(({ name, prototype }) =>
    Object.getOwnPropertyNames(prototype).map((key) => {
      const holder = prototype as unknown as Fields;
      return { path: `${name}.prototype.${key}`, holder, key, value: holder[key] };
    }),
  );
  const repair = (): string => {
    let changed = "";
    for (const { path, holder, key, value } of members) {
      if (holder[key] === value) continue;
      holder[key] = value;
      changed = path;
    }
    return changed;
  };
  return guarded(app, () => repair);
}

/** For a process that has other work too. It compares the built-in objects around each call, which is slower. */
export function watchBuiltins(app: AppCode): AppCode {
  const watched = [Object, Array, Function, Map, Set].flatMap((type) => [
    [`${type.name}.prototype`, type.prototype] as const,
    ...functionsOf(type),
  ]);
  return guarded(app, () => {
    const repairs = watched.map(([name, object]) => saveProperties(name, object));
    return () => {
      let changed = "";
      for (const repair of repairs) changed = repair() || changed;
      return changed;
    };
  });
}

/** Returns a function that restores the properties, and names one that had changed. */
function saveProperties(name: string, object: object): () => string {
  const saved = Object.create(null) as Record<string | symbol, PropertyDescriptor>;
  for (const key of ownKeys(object)) saved[key] = getOwnPropertyDescriptor(object, key)!;
  return () => {
    let changed = "";
    for (const key of ownKeys(object)) {
      if (key in saved) continue;
      deleteProperty(object, key);
      changed = `${name}.${String(key)}`;
    }
    for (const key of ownKeys(saved)) {
      if (is(getOwnPropertyDescriptor(object, key)?.value, saved[key]!.value)) continue;
      defineProperty(object, key, saved[key]!);
      changed = `${name}.${String(key)}`;
    }
    return changed;
  };
}

/** Returns the constructor, its functions and the methods, with their names. */
function functionsOf(type: Type): (readonly [name: string, object: object])[] {
  const inside = (name: string, holder: object): (readonly [string, object])[] =>
    Object.entries(Object.getOwnPropertyDescriptors(holder))
      .filter(([key, { value }]) => typeof value === "function" && key !== "prototype" && key !== "constructor")
      .map(([key, { value }]) => [`${name}.${key}`, value as object]);
  return [[type.name, type], ...inside(type.name, type), ...inside(`${type.name}.prototype`, type.prototype)];
}

/** @param begin - returns a function that repairs the built-in objects, and names one that had changed. */
function guarded(app: AppCode, begin: () => () => string): AppCode {
  const guard = <T>(run: () => T): T => {
    const repair = begin();
    let result: T;
    let changed: string;
    try {
      result = run();
    } finally {
      changed = repair();
    }
    if (changed === "") return result;
    throw new TypeError(`a room cannot change ${changed}, which all rooms share. Use a Map for keys that users choose`);
  };
  return {
    manifest: app.manifest,
    takesChunks: app.takesChunks === true,
    call: (stored, method, input, host) => guard(() => app.call(stored, method, input, host)),
    query: (stored, name, input, host) => guard(() => app.query(stored, name, input, host)),
    present: (stored, key, shown) => guard(() => app.present(stored, key, shown)),
  };
}
