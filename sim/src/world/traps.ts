import { callGuarded, findOwner, isGuarded, type Method, SOURCES } from "@quorate/base";

type Target = Record<string, unknown>;

interface Platform {
  readonly process?: { getBuiltinModule?(name: string): Target | undefined };
}

const globals = globalThis as unknown as Record<string, Target | undefined>;

/**
 * Returns a built-in module of Node, or undefined on other platforms. It is looked up by name,
 * because code that runs in browsers must not import it.
 */
function findBuiltinModule(name: string): Target | undefined {
  return (globals as Platform).process?.getBuiltinModule?.(name);
}

/**
 * Platform functions that a run must not call. `target` is the object that has them, and `object`
 * its name for messages.
 */
interface Forbidden {
  readonly target: Target | undefined;
  readonly object: string;
  readonly names: readonly string[];
}

export type PlatformFunction = (...values: never[]) => unknown;

/** Returns what a trapped function does for the present caller: `original`, a virtual form, or undefined to throw. */
type FindStandIn = (name: string, original: PlatformFunction) => PlatformFunction | undefined;

/** Null between runs. */
let findStandIn: FindStandIn | null = null;
let findBetweenRuns: FindStandIn = (_name, original) => original;
const traps = new WeakSet<object>();
/** By their originals. A module that one run has loaded must meet the same `Date` in the next. */
const dateTraps = new WeakMap<object, object>();

const TIMER_FUNCTIONS = [
  "setTimeout",
  "setInterval",
  "setImmediate",
  "clearTimeout",
  "clearInterval",
  "clearImmediate",
];
/** These cannot make two runs differ, so they stay real where they have no stand-in. */
const HARMLESS = /clear|^process\.(?:exit|abort|kill)$|^os\./u;
const SIMULATED_SOURCES = SOURCES.filter(({ isSimulated }) => isSimulated);

/** Returns the forbidden functions. Those that this platform lacks have no target. */
function listForbidden(): readonly Forbidden[] {
  const { AbortSignal } = globals;
  const timersPromises = findBuiltinModule("node:timers/promises");
  return [
    { target: globals, object: "", names: TIMER_FUNCTIONS },
    { target: globals, object: "", names: ["fetch"] },
    ...SIMULATED_SOURCES.map((source) => ({
      target: findOwner(source) as Target | undefined,
      object: source.name.slice(0, source.name.lastIndexOf(".")),
      names: [source.key],
    })),
    { target: AbortSignal, object: "AbortSignal", names: ["timeout"] },
    { target: findBuiltinModule("node:timers"), object: "timers", names: TIMER_FUNCTIONS },
    { target: timersPromises, object: "timers/promises", names: TIMER_FUNCTIONS },
    { target: timersPromises?.["scheduler"] as Target | undefined, object: "scheduler", names: ["wait", "yield"] },
  ];
}

/**
 * Makes the platform's clocks, timers and random sources throw, so that no run can depend on them.
 * Returns the function that restores them. A nested call changes nothing.
 *
 * This includes the functions of Node's own modules, even if they were imported by name before.
 * `new Date(0)` still works, but a date without arguments throws. A function that was stored in a
 * variable (`const now = Date.now`) is trapped only if that happened after {@link keepTraps}.
 */
export function setTraps(find: FindStandIn = () => undefined): () => void {
  if (findStandIn !== null) return () => undefined;
  const restores = installTraps(listForbidden());
  const restoreDate = trapDate(find);
  findStandIn = find;
  return () => {
    findStandIn = null;
    restoreDate();
    for (const restore of restores) restore();
    if (restores.length > 0) updateImportedNames();
  };
}

/** Installs the traps for good, except that of the `Date` constructor. Between runs, they ask `find`. */
export function keepTraps(find: FindStandIn): void {
  findBetweenRuns = find;
  // A run does not trap these again, so a test's mock of one stays in force.
  installTraps([
    ...listForbidden(),
    { target: globals["process"], object: "process", names: ["exit", "abort", "kill"] },
    { target: findBuiltinModule("node:os"), object: "os", names: ["hostname"] },
  ]);
}

/**
 * Libraries recognize a date by the identity of its constructor. So only the callers within the run see the trap,
 * both as `Date` and as `date.constructor`. Returns the function that restores these two properties.
 */
function trapDate(find: FindStandIn): () => void {
  const original = Date;
  const trap = dateTraps.getOrInsertComputed(original, () => createTrap(original, "Date"));
  const replace = (target: object, name: string): (() => void) => {
    let value: unknown = Reflect.get(target, name);
    const define = (owner: object, own: unknown): void =>
      void Object.defineProperty(owner, name, { value: own, configurable: true, writable: true });
    Object.defineProperty(target, name, {
      configurable: true,
      get: () => (value === original && find("Date", original) !== original ? trap : value),
      set(this: object, assigned: unknown) {
        const isInherited = Object.prototype.isPrototypeOf.call(target, this);
        if (isInherited) define(this, assigned);
        else value = assigned === trap ? original : assigned;
      },
    });
    return () => define(target, value);
  };
  const restores = [replace(globals, "Date"), replace(original.prototype, "constructor")];
  return () => {
    for (const restore of restores) restore();
  };
}

/** Traps each function that is not a trap yet. Returns the functions that restore them. */
function installTraps(functions: readonly Forbidden[]): (() => void)[] {
  const restores = functions.flatMap(({ target, object, names }) =>
    target === undefined
      ? []
      : names.flatMap((name) => setTrap(target, name, object === "" ? name : `${object}.${name}`)),
  );
  if (restores.length > 0) updateImportedNames();
  return restores;
}

/**
 * Makes named imports from Node's built-in modules refer to the current functions. Call this after
 * a function of such a module was replaced or restored.
 */
function updateImportedNames(): void {
  (findBuiltinModule("node:module")?.["syncBuiltinESMExports"] as (() => void) | undefined)?.();
}

function setTrap(target: Target, name: string, displayName: string): (() => void)[] {
  const originalDescriptor = Object.getOwnPropertyDescriptor(target, name);
  const original = target[name];
  // Some functions cannot be replaced, such as `getRandomValues` of node:crypto. They need no trap,
  // because they call another function that has one.
  if (typeof original !== "function" || originalDescriptor?.configurable === false || traps.has(original)) return [];
  const enumerable = originalDescriptor?.enumerable ?? false;
  const trap = createTrap(original as PlatformFunction, displayName);
  traps.add(trap);
  Object.defineProperty(target, name, { value: trap, enumerable, configurable: true, writable: true });
  const restore = (): void => {
    if (originalDescriptor === undefined) Reflect.deleteProperty(target, name);
    else Object.defineProperty(target, name, originalDescriptor);
  };
  return [restore];
}

/** The stand-in "local time" has this form. It runs `work` in the time zone of its caller. */
function callNow(work: () => object): object {
  return work();
}

function createTrap(original: PlatformFunction, name: string): object {
  const source = SIMULATED_SOURCES.find((each) => each.name === name);
  const find = (): PlatformFunction => {
    const standIn = (findStandIn ?? findBetweenRuns)(name, original) ?? (HARMLESS.test(name) ? original : undefined);
    if (standIn !== undefined) return standIn;
    throw new Error(`${name} was called inside a simulated run: use the clock or the seed that was handed in`);
  };
  const trap: object = new Proxy(original, {
    apply(_target, self, values) {
      if (source === undefined || !isGuarded(source)) return Reflect.apply(find(), self, values) as unknown;
      // A machine meets the same guards as on a real node.
      const proceed: Method = (...given) => Reflect.apply(source.show ? original : find(), self, given) as unknown;
      return callGuarded(source, proceed, self, values);
    },
    construct(target, values, newTarget) {
      const isNow = values.length === 0 && find() !== original;
      const given = isNow ? [(globals["Date"]!["now"] as () => number)()] : values;
      const create = (): object => Reflect.construct(target, given, newTarget === trap ? target : newTarget) as object;
      const isLocal = given.length > 1 || typeof given[0] === "string";
      const inZone = isLocal ? findStandIn?.("local time", callNow) : undefined;
      return ((inZone ?? callNow) as typeof callNow)(create);
    },
  });
  return trap;
}
