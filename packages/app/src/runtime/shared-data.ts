/**
 * Keeps the variables of an application from carrying data from one call to the next.
 *
 * 1. While the bundle loads, its own files note each variable that a function refers to (`note-variables.ts` of the server).
 * 2. Once it has loaded, their values are saved, with all objects in them. Large values are frozen instead.
 * 3. After each call, all changes are undone. A change also fails the call, unless the changed object has entered the
 *    state: then it is a default, and the state has its own copy.
 *
 * Libraries fill their own caches, so their variables, functions and instances are not watched.
 */
import { freezeContainer, isObject } from "@quorate/base";
import { ambient, type CallHooks } from "./ambient.ts";
import { isContainer, isLeaf, objectsIn } from "./copy-value.ts";
import { type Saved, SavedFields, SavedObject, SavedPosition } from "./saved-object.ts";

/** Each call compares the values, so a larger one is frozen instead. */
const PARTS_MAX = 256;

/** A declaration has one `site`, and one variable for each run of its scope. */
type NotedVariable = readonly [
  site: number,
  name: string,
  read: () => unknown,
  /** Null if no function assigns to the variable. */
  write: ((value: unknown) => void) | null,
  /** Whether the code assigns to a member of the variable. */
  isEdited: boolean,
];

interface Notes {
  readonly variables: NotedVariable[];
  readonly classes: (new () => object)[];
  usesGlobalThis: boolean;
}

interface Variable {
  readonly name: string;
  readonly read: () => unknown;
  readonly write: (value: unknown) => void;
  readonly value: unknown;
}

interface Watched {
  readonly name: string;
  readonly saved: Saved;
}

/** The bundler's code adds to these. Null after loading, because a later scope ends with its call. */
export let notes: Notes | null = { variables: [], classes: [], usesGlobalThis: false };

/** Makes a constant of the application read-only, with all containers in it. */
export function freezeConstant(value: unknown): void {
  for (const object of objectsIn(value, (each) => !isContainer(each))) if (isContainer(object)) freeze(object);
}

export class SharedData implements CallHooks {
  readonly #variables: Variable[] = [];
  readonly #watched = new Map<object, Watched>();
  /** The application's own functions and classes that may hold data, and their prototypes. */
  readonly #own = new Set<unknown>();
  readonly #cachedResults = new WeakMap<object, readonly Watched[]>();
  #awaitsGlobals = false;
  /** The parts of the cached results that the present call has got. */
  readonly #lent = new Set<readonly Watched[]>();
  readonly #undos: (() => void)[] = [];

  /** Takes the notes. */
  constructor() {
    if (notes === null) return;
    const { classes, usesGlobalThis } = notes;
    const variables = notes.variables.filter(([, , read]) => isInitialized(read));
    notes = null;
    this.#awaitsGlobals = usesGlobalThis;
    for (const own of [...classes, ...variables.map(([, , read, , isEdited]) => isEdited && read())])
      if (typeof own === "function") this.#own.add(own).add(own.prototype ?? own);
    const sites = new Map<number, { readonly name: string; readonly values: unknown[] }>();
    for (const [site, name, read, write] of variables) {
      if (write !== null) this.#variables.push({ name, read, write, value: read() });
      sites.getOrInsert(site, { name, values: [] }).values.push(read());
    }
    for (const { name, values } of sites.values()) this.#watch(name, values);
    for (const own of classes) this.#watch(own.name, [own]);
  }

  /**
   * Runs a method, timer, query or read, and undoes its changes.
   *
   * @param isDefault - says whether the call has put an object into the state.
   */
  guard<T>(run: () => T, isDefault: (object: object) => boolean = () => false): T {
    if (this.#awaitsGlobals) this.#watchGlobals();
    const shared = ambient();
    shared.call = this;
    let changed: string | null;
    let result: T;
    let hasThrown = true;
    try {
      result = run();
      hasThrown = false;
    } finally {
      shared.call = null;
      changed = this.#restore(isDefault);
      if (this.#undos.length > 0) for (const undo of this.#undos.splice(0)) if (hasThrown || changed !== null) undo();
    }
    if (changed !== null) throw cannotChange(changed);
    return result;
  }

  /** Resets the defaults in a state that a migration has returned. Copy that state first. */
  restoreDefaultsIn(state: unknown): void {
    const changed = [...this.#watched.values(), ...[...this.#lent].flat()].filter(({ saved }) => saved.hasChanged);
    if (changed.length === 0) return;
    const objects = objectsIn(state);
    for (const { saved } of changed) if (objects.has(saved.object)) saved.restore();
  }

  undoOnFailure(undo: () => void): void {
    this.#undos.push(undo);
  }

  watchCached(result: unknown): void {
    if (!isObject(result)) return;
    if (!this.#cachedResults.has(result))
      this.#cachedResults.set(result, this.#save("the result of a cached function", [result]));
    this.#lent.add(this.#cachedResults.get(result)!);
  }

  beforeFreeze(object: object): void {
    const watched = this.#watched.get(object);
    if (watched?.saved.hasChanged === true) throw cannotChange(watched.name);
  }

  /** Returns the name of a change that must fail the call; null if there is none. */
  #restore(isDefault: (object: object) => boolean): string | null {
    let changed: string | null = null;
    for (const { name, read, write, value } of this.#variables) {
      if (Object.is(read(), value)) continue;
      write(value);
      changed ??= name;
    }
    for (const all of [this.#watched.values(), ...this.#lent]) {
      for (const { name, saved } of all) {
        if (!saved.hasChanged) continue;
        saved.restore();
        if (!(saved instanceof SavedPosition) && !isDefault(saved.object)) changed ??= name;
      }
    }
    if (this.#lent.size > 0) this.#lent.clear();
    return changed;
  }

  /** It waits for the first call, because a runner may load the bundle twice. */
  #watchGlobals(): void {
    this.#awaitsGlobals = false;
    const saved = new SavedFields(globalThis);
    this.#watched.set(globalThis, { name: "globalThis", saved });
    for (const [key, value] of saved.fields) this.#watch(`globalThis.${key}`, [value]);
  }

  #watch(name: string, values: readonly unknown[]): void {
    for (const watched of this.#save(name, values)) this.#watched.set(watched.saved.object, watched);
  }

  /** Saves or freezes the objects in `values` that are not watched yet. Returns the saved ones. */
  #save(name: string, values: readonly unknown[]): readonly Watched[] {
    const found = new Set(values.filter(canHoldData));
    const all: Saved[] = [];
    let parts = 0;
    for (const object of found) {
      if (this.#watched.has(object)) continue;
      if (object instanceof RegExp) {
        if (object.global || object.sticky) all.push(new SavedPosition(object));
      } else if (isIterator(object)) Reflect.defineProperty(object, "next", { value: () => refuseStep(name) });
      else if (object instanceof ArrayBuffer) all.push(new SavedObject(new Uint8Array(object)));
      else if (object instanceof DataView) found.add(object.buffer);
      else if (isLeaf(object)) all.push(new SavedObject(object));
      else if (this.#isOwn(object)) {
        const saved = hasAccessor(object) ? new SavedFields(object) : new SavedObject(object);
        for (const part of saved.content as readonly unknown[]) if (canHoldData(part)) found.add(part);
        if (isReadOnly(object)) continue;
        all.push(saved);
        parts += Math.max(1, saved.content.length);
      }
    }
    const isCompared = ({ object }: Saved): boolean => parts <= PARTS_MAX || !canFreeze(object);
    for (const saved of all) if (!isCompared(saved)) freeze(saved.object);
    return all.filter(isCompared).map((saved) => ({ name, saved }));
  }

  #isOwn(object: object): boolean {
    if (typeof object === "function") return this.#own.has(object);
    // The runner adds the file and line to the message of an error that a call throws.
    if (object instanceof Error) return false;
    return isContainer(object) ? !isDefinition(object) : this.#own.has(Object.getPrototypeOf(object));
  }
}

function cannotChange(name: string): TypeError {
  return new TypeError(
    `a room cannot change ${name}, which all rooms share, and which is not stored. Keep data in c.state, change only a copy of a constant, and declare a cache with cached((key) => value)`,
  );
}

/** A step of an iterator cannot be undone. */
function refuseStep(name: string): never {
  throw cannotChange(name);
}

function freeze(object: object): void {
  if (object instanceof Map || object instanceof Set) freezeContainer(object);
  else Object.freeze(object);
}

function canFreeze(object: object): boolean {
  return !isLeaf(object) && !(object instanceof RegExp) && Object.isExtensible(object);
}

/** `Object.freeze` alone does not protect the entries of a map or set. */
function isReadOnly(object: object): boolean {
  const isCollection = object instanceof Map || object instanceof Set;
  return Object.isFrozen(object) && (!isCollection || Object.hasOwn(object, "clear"));
}

function canHoldData(value: unknown): value is object {
  return isObject(value) || typeof value === "function";
}

function isIterator(object: object): boolean {
  return /Generator\]|Iterator/u.test(Object.prototype.toString.call(object)) && typeof object !== "function";
}

function hasAccessor(object: object): boolean {
  if (Array.isArray(object) || object instanceof Map || object instanceof Set) return false;
  return Object.values(Object.getOwnPropertyDescriptors(object)).some((field) => !("value" in field));
}

/** A scope may have ended before a declaration, or a constructor before a field. */
function isInitialized(read: () => unknown): boolean {
  try {
    read();
    return true;
  } catch (error) {
    if (error instanceof ReferenceError || error instanceof TypeError) return false;
    throw error;
  }
}

/** Rooms, tables, queues and schemas. */
function isDefinition(value: object): boolean {
  const { kind, name } = Object.getOwnPropertyDescriptors(value);
  return "~standard" in value || (name !== undefined && ["room", "table", "queue"].includes(kind?.value as string));
}
