/**
 * Keeps the top-level constants and variables of an application from carrying data to another room.
 *
 * - A constant of plain data is restored after each call that changes it. A large one is frozen instead.
 * - An empty constant, or data beside functions, may be a cache that the code fills on purpose. It is restored if it was
 *   in the state, or if the code uses it as a fallback. Otherwise it keeps its changes, with a warning unless it is a `Map`.
 * - A variable keeps its value, with a warning unless it is set only once.
 */
import { freezeContainer, isObject } from "@quorate/base";
import { isFacade } from "./call-state.ts";
import { contentOf, isContainer, isLeaf, objectsIn } from "./copy-value.ts";
import { SavedObject } from "./saved-object.ts";
import type { Warnings } from "./warnings.ts";

/** Each call compares the constants, so a larger one is frozen instead. */
const PARTS_MAX = 256;
/** How deep data is looked for in a constant that has other things too. */
const MIXED_DEPTH_MAX = 3;
const NONE: readonly SavedObject[] = [];

interface Constant {
  readonly name: string;
  readonly value: object;
  /** Its objects, as they were loaded. */
  readonly saved: readonly SavedObject[];
  mayBeCache: boolean;
}

interface Variable {
  readonly name: string;
  readonly read: () => unknown;
  value: unknown;
  wasSet: boolean;
}

interface NotedFile {
  readonly constants: Readonly<Record<string, unknown>>;
  readonly variables: Readonly<Record<string, () => unknown>>;
  /** Expressions such as `SETTINGS.cart`, which the application has after `??` or the like. */
  readonly fallbacks: readonly string[];
}

const noted: NotedFile[] = [];

/** The bundler appends a call of this to each file of the application. */
export function noteConstants(file: NotedFile): void {
  noted.push(file);
}

/** Makes a constant of the application read-only, with all containers in it. */
export function freezeConstant(value: unknown): void {
  for (const object of objectsIn(value, (each) => !isContainer(each))) {
    if (object instanceof Map || object instanceof Set) freezeContainer(object);
    else if (isContainer(object)) Object.freeze(object);
  }
}

export class Constants {
  readonly #warnings: Warnings;
  readonly #constants = new Set<Constant>();
  readonly #variables: Variable[] = [];
  /** The objects that the present call has put into caches and variables. */
  readonly #kept: (readonly [name: string, value: object])[] = [];

  /** Takes those that were noted. */
  constructor(warnings: Warnings) {
    this.#warnings = warnings;
    for (const { constants, variables, fallbacks } of noted.splice(0)) {
      for (const [name, value] of Object.entries(constants)) this.#add(name, value, fallbacks, 0);
      for (const [name, read] of Object.entries(variables))
        if (isDeclared(read)) this.#variables.push({ name, read, value: read(), wasSet: false });
    }
  }

  /** Returns the objects that the caller must restore, once it has copied the outcome of the function that has run. */
  review(findInState: () => ReadonlySet<object>): readonly SavedObject[] {
    let inState: ReadonlySet<object> | undefined;
    const isInState = (object: object): boolean => (inState ??= findInState()).has(object);
    let restored = NONE;
    for (const constant of this.#constants) {
      if (!constant.saved.some(hasChanged)) continue;
      const changed = constant.saved.filter(hasChanged);
      if (constant.mayBeCache && changed.some(({ object }) => isInState(object))) constant.mayBeCache = false;
      if (constant.mayBeCache) this.#keepAsCache(constant);
      else restored = [...restored, ...changed];
    }
    for (const variable of this.#variables) this.#reviewVariable(variable);
    return restored;
  }

  /** Warns if a cache or variable has got an object that the method has also put into the state. */
  reviewKept(findInState: () => ReadonlySet<object>): void {
    if (this.#kept.length === 0) return;
    const inState = findInState();
    for (const [name, value] of this.#kept) {
      if (![...objectsIn(value, isOpaque)].some((object) => isContainer(object) && inState.has(object))) continue;
      const text = `keeps a part of the state in ${name}. The state has its own copy, which later changes through ${name} do not reach. Keep an id, or store a copy`;
      this.#warnings.add("shared", name, text);
    }
  }

  beginCall(): void {
    if (this.#kept.length > 0) this.#kept.length = 0;
  }

  #add(name: string, value: unknown, fallbacks: readonly string[], depth: number): void {
    if (!isObject(value)) return;
    if (!isData(value)) {
      if (depth === MIXED_DEPTH_MAX || isDefinition(value)) return;
      const fields = Object.entries(Object.getOwnPropertyDescriptors(value));
      if (fields.length > PARTS_MAX) return;
      for (const [key, field] of fields) this.#add(`${name}.${key}`, field.value, fallbacks, depth + 1);
      return;
    }
    const objects = [...objectsIn(value)].filter((object) => isLeaf(object) || !Object.isFrozen(object));
    const saved = objects.map((object) => new SavedObject(object));
    const isPlain = depth === 0 && objects.every((object) => Object.getPrototypeOf(object) !== null);
    if (saved.reduce((sum, { content }) => sum + content.length, 0) > PARTS_MAX) {
      if (isPlain) freezeConstant(value);
      return;
    }
    const isEmpty = contentOf(value).length === 0;
    const isFallback = fallbacks.some((path) => path === name || (!isEmpty && path.startsWith(`${name}.`)));
    this.#constants.add({ name, value, saved, mayBeCache: (isEmpty || !isPlain) && !isFallback });
  }

  #keepAsCache(constant: Constant): void {
    const { name, value: cache } = constant;
    this.#constants.delete(constant);
    if (!(cache instanceof Map)) return this.#warnOfSharing(name);
    this.#kept.push([name, cache]);
    // Searching the whole cache after each call would cost too much.
    const set = (key: unknown, value: unknown): unknown => {
      if (isObject(value)) this.#kept.push([name, value]);
      return Map.prototype.set.call(cache, key, value);
    };
    Reflect.defineProperty(cache, "set", { value: set, writable: true, configurable: true });
  }

  #reviewVariable(variable: Variable): void {
    const value = variable.read();
    if (Object.is(value, variable.value)) return;
    if (variable.wasSet) this.#warnOfSharing(variable.name);
    else if (isObject(value)) this.#kept.push([variable.name, value]);
    variable.value = value;
    variable.wasSet = true;
  }

  #warnOfSharing(name: string): void {
    const text = `has changed ${name}, which all rooms of a runner share, and which is not stored. Keep data in c.state, and a cache in a Map`;
    this.#warnings.add("shared", name, text);
  }
}

function hasChanged(saved: SavedObject): boolean {
  return saved.hasChanged;
}

function isOpaque(object: object): boolean {
  return isFacade(object) || !isContainer(object);
}

/** The bundler also notes local variables. */
function isDeclared(read: () => unknown): boolean {
  try {
    read();
    return true;
  } catch (error) {
    if (error instanceof ReferenceError) return false;
    throw error;
  }
}

/** Rooms, tables, queues and schemas. */
function isDefinition(value: object): boolean {
  return "~standard" in value || ("kind" in value && ["room", "table", "queue"].includes(value.kind as string));
}

function isData(value: object): boolean {
  const seen = new Set<unknown>();
  const prototypes: unknown[] = [Object.prototype, Array.prototype, Map.prototype, Set.prototype, null];
  const check = (part: unknown): boolean => {
    if (!isObject(part) || seen.has(part)) return typeof part !== "function";
    seen.add(part);
    if (isLeaf(part)) return true;
    const hasGetter = Object.values(Object.getOwnPropertyDescriptors(part)).some(({ get }) => get !== undefined);
    return prototypes.includes(Object.getPrototypeOf(part)) && !hasGetter && Array.from(contentOf(part)).every(check);
  };
  return check(value);
}
