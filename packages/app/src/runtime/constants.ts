/**
 * Keeps the top-level constants and variables of an application from carrying data to another room.
 *
 * - A constant of plain data is restored after each call that changes it. A large one is frozen instead.
 * - An empty constant, or data beside functions, may be a cache that the code fills on purpose. At its first change,
 *   `trial.ts` decides. A default is restored, and a cache keeps its changes, with a warning unless it is a `Map`.
 * - A variable keeps its value, with a warning unless it is set only once.
 */
import { freezeContainer, isObject } from "@quorate/base";
import { contentOf, isContainer, isLeaf, objectsIn } from "./copy-value.ts";
import type { Run } from "./run.ts";
import { hasChanged, restoreAll, SavedObject } from "./saved-object.ts";
import { isOpaque } from "./trace.ts";
import { judge, type Outcome, saveAll, type Verdict } from "./trial.ts";
import type { Warnings } from "./warnings.ts";

/** Each call compares the constants, so a larger one is frozen instead. */
const PARTS_MAX = 256;
/** How deep data is looked for in a constant that has other things too. */
const MIXED_DEPTH_MAX = 3;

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
    for (const { constants, variables } of noted.splice(0)) {
      for (const [name, value] of Object.entries(constants)) this.#add(name, value, 0);
      for (const [name, read] of Object.entries(variables))
        if (isDeclared(read)) this.#variables.push({ name, read, value: read(), wasSet: false });
    }
  }

  /** Whether `review` may run a function again. */
  get isUndecided(): boolean {
    for (const constant of this.#constants) if (constant.mayBeCache) return true;
    return false;
  }

  /**
   * Ends a run, and undoes its changes to constants other than caches.
   *
   * @param runAgain - runs the same function on the same state and argument, without effects.
   */
  review(run: Run, runAgain: () => Run): void {
    const changed: Constant[] = [];
    for (const constant of this.#constants) if (constant.saved.some(hasChanged)) changed.push(constant);
    const counters = this.#reviewVariables();
    const undecided = changed.filter(({ mayBeCache }) => mayBeCache);
    let first: Outcome | undefined;
    try {
      if (undecided.length > 0) first = outcomeOf(run);
      else if (run.isMethod && this.#kept.length > 0) this.#reviewKept(run.findInserted());
      run.end(changed.length > 0);
    } finally {
      // Last, because a constant may have changed before it entered the state.
      for (const { saved, mayBeCache } of changed) if (!mayBeCache) restoreAll(saved);
    }
    if (first === undefined) return;
    this.#decide(undecided, first, runAgain, counters);
    if (run.isMethod) this.#reviewKept(first.inserted);
  }

  /** @param counters - the variables that the first run has set to a number. */
  #decide(undecided: readonly Constant[], first: Outcome, runAgain: () => Run, counters: readonly Variable[]): void {
    const caches = new Set(undecided);
    for (const constant of undecided) {
      if (!caches.has(constant)) continue;
      const { verdict, companions } = this.#try(constant, first, runAgain, counters);
      if (verdict === "cache") continue;
      for (const each of [constant, ...companions]) {
        caches.delete(each);
        restoreAll(each.saved);
        if (verdict === "default") each.mayBeCache = false;
      }
    }
    for (const cache of caches) this.#keepAsCache(cache);
    for (const variable of this.#variables) variable.value = variable.read();
  }

  /**
   * Leaves all constants as they are. Companions are the constants that the function changes only after a reset of this
   * one. They must be reset with it, or they would be filled twice.
   */
  #try(
    constant: Constant,
    first: Outcome,
    runAgain: () => Run,
    counters: readonly Variable[],
  ): { readonly verdict: Verdict; readonly companions: readonly Constant[] } {
    const others = [...this.#constants].filter((each) => each !== constant);
    const changedByRun: Constant[][] = [];
    const verdict = judge(constant.saved, {
      first,
      hasCursor: () => counters.some(({ read, value }) => Object.is(read(), value)),
      runAgain() {
        const before = others.map(({ saved }) => saveAll(saved.map(({ object }) => object)));
        const run = runAgain();
        const outcome = outcomeOf(run);
        run.end(false);
        changedByRun.push(others.filter((_, index) => before[index]!.some(hasChanged)));
        restoreAll(before.flat());
        return outcome;
      },
    });
    const [beforeReset = [], afterReset = []] = changedByRun;
    return { verdict, companions: afterReset.filter((each) => !beforeReset.includes(each)) };
  }

  /** Warns if a cache or variable has got an object that the method has also put into the state. */
  #reviewKept(inState: ReadonlySet<object>): void {
    for (const [name, value] of this.#kept) {
      if (![...objectsIn(value, isOpaque)].some((object) => isContainer(object) && inState.has(object))) continue;
      const text = `keeps a part of the state in ${name}. The state has its own copy, which later changes through ${name} do not reach. Keep an id, or store a copy`;
      this.#warnings.add("shared", name, text);
    }
  }

  beginCall(): void {
    if (this.#kept.length > 0) this.#kept.length = 0;
  }

  #add(name: string, value: unknown, depth: number): void {
    if (!isObject(value)) return;
    if (!isData(value)) {
      if (depth === MIXED_DEPTH_MAX || isDefinition(value)) return;
      const fields = Object.entries(Object.getOwnPropertyDescriptors(value));
      if (fields.length > PARTS_MAX) return;
      for (const [key, field] of fields) this.#add(`${name}.${key}`, field.value, depth + 1);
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
    this.#constants.add({ name, value, saved, mayBeCache: isEmpty || !isPlain });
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

  /** Returns the variables that have been set to another number. */
  #reviewVariables(): readonly Variable[] {
    const counters: Variable[] = [];
    for (const variable of this.#variables) {
      const value = variable.read();
      if (Object.is(value, variable.value)) continue;
      if (typeof value === "number") counters.push(variable);
      if (variable.wasSet) this.#warnOfSharing(variable.name);
      else if (isObject(value)) this.#kept.push([variable.name, value]);
      variable.value = value;
      variable.wasSet = true;
    }
    return counters;
  }

  #warnOfSharing(name: string): void {
    const text = `has changed ${name}, which all rooms of a runner share, and which is not stored. Keep data in c.state, and a cache in a Map`;
    this.#warnings.add("shared", name, text);
  }
}

function outcomeOf(run: Run): Outcome {
  return { inserted: run.findInserted(), written: run.findWritten(), hasFailed: run.hasFailed };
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
