/**
 * Wraps the clocks and random sources of Node for good, so that a machine cannot make replicas differ through them (see
 * `guardCall`). Outside of a machine, each wrapper only calls the function that it has replaced.
 *
 * Every process that imports `quorate` gets these wrappers, because libraries store the functions long before a node
 * starts. Guards that cost more belong in `prepareForMachines`.
 */
import { syncBuiltinESMExports } from "node:module";
import {
  callGuarded,
  findOwner,
  guards,
  isGuarded,
  type Method,
  noteFilledBuffer,
  replaceClockOfIntl,
  type Source,
  SOURCES,
  wrapIntl,
} from "@quorate/base";

/** Each wrapper has this property of its own. */
const WRAPPED = Symbol.for("quorate.wrapped");
interface Wrapped {
  readonly original: Method;
  readonly guards: object;
}

let hasGuardedIntl = false;

/** Call it before the modules of the application are loaded, and again if a test may have replaced a wrapper. */
export function guardSources(): void {
  if (SOURCES.map(wrap).includes(true)) syncBuiltinESMExports();
  wrapIntl();
  if (!hasGuardedIntl) replaceClockOfIntl(() => (guards.time === null ? undefined : Date.now()));
  hasGuardedIntl = true;
}

/** Returns whether it has replaced the function. */
function wrap(source: Source): boolean {
  const { key, isGetter = false } = source;
  let owner = findOwner(source) ?? null;
  while (owner !== null && !Object.hasOwn(owner, key)) owner = Object.getPrototypeOf(owner) as object | null;
  if (owner === null) return false;
  // Node defines its deprecated functions when they are first read.
  const found: unknown = isGetter
    ? Reflect.get(Object.getOwnPropertyDescriptor(owner, key)!, "get")
    : Reflect.get(owner, key);
  if (typeof found !== "function") return false;
  const earlier = Object.getOwnPropertyDescriptor(found, WRAPPED)?.value as Wrapped | undefined;
  if (earlier?.guards === guards) return false;
  // Jest gives each test file new globals, but the same node:crypto. A chain of wrappers would keep them all in memory.
  const original = earlier?.original ?? (found as Method);
  const wrapper = source.name === "Math.random" ? wrapMathRandom(source, original) : wrapAny(source, original);
  // It inherits the members of a mock, and `hrtime.bigint`.
  Object.defineProperties(Object.setPrototypeOf(wrapper, original), {
    name: { value: original.name },
    length: { value: original.length },
    [WRAPPED]: { value: { original, guards } satisfies Wrapped },
  });
  return Reflect.defineProperty(owner, key, isGetter ? { get: wrapper } : { value: wrapper });
}

function wrapAny(source: Source, original: Method): Method {
  const { fills = false } = source;
  return function (...values) {
    if (fills) noteFilledBuffer(values[0]);
    if (guards.time === null || !isGuarded(source)) return Reflect.apply(original, this, values);
    return callGuarded(source, original, this, values);
  };
}

/** Tight loops call it, and V8 inlines only a wrapper whose code no other source shares. */
function wrapMathRandom(source: Source, original: Method): Method {
  return () => (guards.time === null ? original() : callGuarded(source, original, undefined, []));
}
