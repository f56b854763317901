/** The rules for values that can be encoded. Each function looks at one value, not at its parts. */
import { isPersistentMap } from "./map-brand.ts";
import { builtInPrototypeOf } from "./parts.ts";
import { isDatePrototype } from "./special-value.ts";

/** Like `VALUE_DEPTH_MAX`, for jobs, which are JSON, and for values that are copied before they are checked. */
export const WALK_DEPTH_MAX = 1_000;
/** Largest bigint, in bits. The time to decode one grows with the square of its length. */
export const BIGINT_BITS_MAX = 8192;

export const MISPLACED_MAP = "a PersistentMap, which only the machines of fromReducer and keyed can store or receive";
const BUILT_IN_NAMES: readonly string[] = ["Object", "Array", "Map", "Set", "Date"];

export const TYPED_ARRAYS: ReadonlySet<unknown> = new Set(
  [
    Uint8Array,
    Uint8ClampedArray,
    Uint16Array,
    Uint32Array,
    Int8Array,
    Int16Array,
    Int32Array,
    Float32Array,
    Float64Array,
    BigUint64Array,
    BigInt64Array,
  ].map((type) => type.prototype as object),
);

/** Unlike `getOwnPropertyDescriptor`, it allocates nothing. Bound now, because deployed code may replace `call`. */
const findGetter = Function.prototype.call.bind(Reflect.get(Object.prototype, "__lookupGetter__")) as (
  object: object,
  key: PropertyKey,
) => unknown;

/** Returns why a value that is not an object cannot be encoded; null if it can. */
export function flawOfPrimitive(value: unknown): string | null {
  switch (typeof value) {
    case "string":
      return value.isWellFormed() ? null : "a string with half a surrogate pair";
    case "bigint":
      return BigInt.asIntN(BIGINT_BITS_MAX, value) === value ? null : `a bigint of over ${BIGINT_BITS_MAX} bits`;
    case "function":
    case "symbol":
      return `a ${typeof value}`;
    default:
      return null;
  }
}

/** Returns why an object cannot be encoded, whatever its properties contain; null if it can. */
export function flawOfObject(value: object): string | null {
  const prototype: unknown = Object.getPrototypeOf(value);
  if (ArrayBuffer.isView(value))
    return TYPED_ARRAYS.has(prototype) || value instanceof Uint8Array ? null : describe(value);
  if (prototype === Array.prototype) return flawOfArray(value as unknown[]);
  const keys = Object.keys(value);
  if (prototype === Object.prototype) return flawOfPlainObject(value, keys);
  const builtIn = builtInPrototypeOf(prototype);
  if (builtIn !== Map.prototype && builtIn !== Set.prototype && !isDatePrototype(prototype))
    return describeUnsupported(value);
  if (keys.length > 0 || hasSymbols(value)) return `${describe(value)} with properties of its own`;
  return isDatePrototype(prototype) && Number.isNaN((value as Date).getTime()) ? "an invalid Date" : null;
}

/** `flawOfObject` for a caller that has checked the prototype. */
export function flawOfArray(array: readonly unknown[]): string | null {
  const isDense = Object.keys(array).length === array.length && !hasSymbols(array);
  return isDense ? null : "an array with holes, or with properties of its own";
}

/** `flawOfObject` for a caller that has checked the prototype, and has the `Object.keys`. */
export function flawOfPlainObject(object: object, keys: readonly string[]): string | null {
  const isVisible = Object.getOwnPropertyNames(object).length === keys.length && !hasSymbols(object);
  return isVisible ? null : "an object with symbols, or with properties that are not enumerable";
}

function hasSymbols(object: object): boolean {
  return Object.getOwnPropertySymbols(object).length > 0;
}

/** Returns why a property of an array or a plain object cannot be encoded, whatever its value. */
export function flawOfProperty(object: object, key: string | number): string | null {
  if (key === "__proto__") return `a property with the key "__proto__"`;
  if (typeof key === "string" && !key.isWellFormed()) return "a property whose key has half a surrogate pair";
  return findGetter(object, key) === undefined ? null : "a property with a getter";
}

/** @param path - the keys that lead from the whole value to the part that has the flaw. */
export function cannotEncode(path: readonly unknown[], flaw: string): TypeError {
  const place = path.length === 0 ? "the value" : `the value at ${describePath(path)}`;
  return new TypeError(
    `Cannot encode ${place}: it is ${flaw}. Use null, undefined, booleans, numbers, bigints, texts, typed arrays, arrays, plain objects, Map, Set and Date.`,
  );
}

export function describePath(path: readonly unknown[]): string {
  const names = path.map((key) => (typeof key === "object" && key !== null ? describe(key) : String(key)));
  return names.map((name) => `[${JSON.stringify(name)}]`).join("");
}

function describeUnsupported(value: object): string {
  if (isPersistentMap(value)) return MISPLACED_MAP;
  if ("@@__IMMUTABLE_ITERABLE__@@" in value)
    return "a collection of Immutable.js. In the state of a reducer, Quorate's PersistentMap takes its place";
  const { constructor } = value as { constructor?: unknown };
  if (typeof constructor !== "function" || !BUILT_IN_NAMES.includes(constructor.name)) return describe(value);
  return `${describe(value)} without the prototype of the built-in ${constructor.name}, as from a library or another realm`;
}

function describe(value: object): string {
  const { constructor } = value as { constructor?: unknown };
  return typeof constructor === "function" ? `an instance of ${constructor.name}` : "an object without a prototype";
}
