/**
 * Prevents prototype pollution. With a key such as `__proto__` or `constructor`, `byName[key].field = value` writes to
 * a built-in object, which all rooms share. Such a call fails, and leaves no trace.
 *
 * A polyfill writes to the same objects, also during a call. It differs in that it writes a function, which no argument
 * or state can hold. So constructors and prototypes stay writable, and are compared after each call.
 */
import type { AppCode } from "../runtime/contract.ts";

interface Type {
  readonly name: string;
  readonly prototype: object;
}

type Fields = Record<string, unknown>;
type Named = readonly [name: string, object: object];

interface Member {
  readonly key: string;
  readonly isAccessor: boolean;
  readonly value: unknown;
  readonly descriptor: PropertyDescriptor;
}

/** Returns a function that says whether the object still has these members. */
type Comparison = (object: Fields, members: readonly Member[]) => () => boolean;

// Bound now, because a call may replace them. For the same reason, a repair calls no method of a list or map.
const { getOwnPropertyDescriptor, getPrototypeOf, setPrototypeOf, defineProperty, deleteProperty } = Reflect;
const { create, getOwnPropertyNames, hasOwn, is, keys: enumerableKeys, prototype: objectPrototype } = Object;
const { stringify } = JSON;

/** Freezes the built-in functions for good, so it needs a process of its own. */
export function lockBuiltins(app: AppCode, types: readonly Type[]): AppCode {
  for (const [, method] of types.flatMap(methodsOf)) Object.freeze(method);
  const builtins = types.flatMap(holdersOf).map((named) => new Builtin(named, compileComparison));
  return guarded(app, () => builtins);
}

/** For a process that has other work too. It saves the built-in objects before each call, which is slower. */
export function watchBuiltins(app: AppCode): AppCode {
  const watched = [Object, Array, Function, Map, Set].flatMap((type) => [...holdersOf(type), ...methodsOf(type)]);
  return guarded(app, () => watched.map((named) => new Builtin(named, loopComparison)));
}

/** A built-in object, with the properties that it should have. */
class Builtin {
  readonly #name: string;
  readonly #object: Fields;
  readonly #prototype: object | null;
  readonly #compare: Comparison;
  #members: Member[] = [];
  #hasMembers!: () => boolean;
  #known = create(null) as Record<string, true>;

  constructor([name, object]: Named, compare: Comparison) {
    this.#compare = compare;
    this.#name = name;
    this.#object = object as Fields;
    this.#prototype = getPrototypeOf(object);
    this.#save();
  }

  /** Undoes all changes but polyfills. Returns the path of an undone change, or an empty text. */
  repair(): string {
    if (this.#isIntact()) return "";
    const object = this.#object;
    let changed = getPrototypeOf(object) === this.#prototype ? "" : "__proto__";
    setPrototypeOf(object, this.#prototype);
    for (const member of this.#members) {
      if (hasMember(object, member) || this.#isPolyfill(member.key)) continue;
      defineProperty(object, member.key, member.descriptor);
      changed = member.key;
    }
    // A new function may come with data, such as a flag that says it is installed.
    if (!this.#hasNewPolyfill()) {
      for (const key of enumerableKeys(object)) {
        if (key in this.#known) continue;
        deleteProperty(object, key);
        changed = key;
      }
    }
    this.#save();
    return changed === "" ? "" : `${this.#name}.${changed}`;
  }

  /** An assignment adds only enumerable properties, which are much cheaper to list. */
  #isIntact(): boolean {
    if (!this.#hasMembers()) return false;
    for (const key in this.#object) if (!(key in this.#known) && hasOwn(this.#object, key)) return false;
    return getPrototypeOf(this.#object) === this.#prototype;
  }

  #hasNewPolyfill(): boolean {
    for (const key of enumerableKeys(this.#object)) if (!(key in this.#known) && this.#isPolyfill(key)) return true;
    return false;
  }

  #isPolyfill(key: string): boolean {
    const descriptor = getOwnPropertyDescriptor(this.#object, key);
    if (descriptor === undefined) return false;
    if (!hasOwn(descriptor, "value")) return true;
    // With keys that users choose, `byName[one][field] = byName[other]` can copy what each object inherits.
    for (const name of getOwnPropertyNames(objectPrototype)) {
      const isItself = this.#object === objectPrototype && name === key;
      if (!isItself && getOwnPropertyDescriptor(objectPrototype, name)!.value === descriptor.value) return false;
    }
    return typeof descriptor.value === "function";
  }

  #save(): void {
    this.#members = [];
    this.#known = create(null) as Record<string, true>;
    for (const key of getOwnPropertyNames(this.#object)) {
      const descriptor = getOwnPropertyDescriptor(this.#object, key)!;
      // It must not inherit a polluted `get` or `value`.
      setPrototypeOf(descriptor, null);
      const isAccessor = !("value" in descriptor);
      this.#members[this.#members.length] = { key, isAccessor, value: descriptor.value, descriptor };
      this.#known[key] = true;
    }
    this.#hasMembers = this.#compare(this.#object, this.#members);
  }
}

function hasMember(object: Fields, { key, isAccessor, value }: Member): boolean {
  return isAccessor ? hasOwn(object, key) : is(object[key], value);
}

function loopComparison(object: Fields, members: readonly Member[]): () => boolean {
  return () => {
    for (const member of members) if (!hasMember(object, member)) return false;
    return true;
  };
}

/** With a constant key in each access, V8 compares about ten times faster than in a loop. */
function compileComparison(object: Fields, members: readonly Member[]): () => boolean {
  let test = "true";
  for (let index = 0; index < members.length; index++) {
    const { key, isAccessor, value } = members[index]!;
    const isPlain = !isAccessor && !is(value, NaN);
    test += isPlain
      ? ` && object[${stringify(key)}] === members[${index}].value`
      : ` && has(object, members[${index}])`;
  }
  // oxlint-disable-next-line typescript/no-implied-eval -- the text has only quoted keys and indexes
  const bind = new Function("object", "members", "has", `return () => ${test};`);
  return (bind as (...input: unknown[]) => () => boolean)(object, members, hasMember);
}

function holdersOf(type: Type): Named[] {
  return [
    [`${type.name}.prototype`, type.prototype],
    [type.name, type],
  ];
}

/** Returns the functions of the constructor and of the prototype. */
function methodsOf(type: Type): Named[] {
  return holdersOf(type).flatMap(([name, holder]) =>
    Object.entries(Object.getOwnPropertyDescriptors(holder))
      .filter(([key, { value }]) => typeof value === "function" && key !== "prototype" && key !== "constructor")
      .map(([key, { value }]): Named => [`${name}.${key}`, value as object]),
  );
}

/** @param begin - returns the built-in objects as they are before a call. */
function guarded(app: AppCode, begin: () => readonly Builtin[]): AppCode {
  const guard = <T>(run: () => T): T => {
    const builtins = begin();
    let result: T;
    let changed = "";
    try {
      result = run();
    } finally {
      for (const builtin of builtins) changed = builtin.repair() || changed;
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
