/**
 * Finds the part of a job that would not reach its worker as it was given. Jobs are stored as JSON.
 *
 * From log version 11 on, this decides the results of reducers, so other rules or words need a new log version.
 */
import { describePath, WALK_DEPTH_MAX } from "./flaws.ts";

const USE_JSON = "Use plain objects, arrays, strings, finite numbers, booleans and null";
const USE_TEXT = "Pass date.toISOString() or date.getTime(), and let the worker make a Date of it";
const USE_BASE64 = "Pass the bytes as a string, for instance in Base64";

/** Returns "" if there is no such part. A field that is `undefined` reads the same without it, and -0 equals 0. */
export function findJobChange(job: unknown): string {
  const path: string[] = [];
  const ancestors = new Set<object>();
  const flaw = (what: string, advice: string = USE_JSON): string =>
    `job${describePath(path)} is ${what}, which JSON cannot keep. ${advice}`;
  const visit = (value: unknown, isField: boolean): string => {
    if (value === undefined) return isField ? "" : flaw("undefined");
    if (value === null || typeof value === "string" || typeof value === "boolean") return "";
    if (typeof value === "number") return Number.isFinite(value) ? "" : flaw(String(value));
    if (typeof value !== "object") return flaw(`a ${typeof value}`);
    if (ancestors.has(value)) return flaw("a circular reference");
    if (ancestors.size === WALK_DEPTH_MAX)
      return `job has more than ${WALK_DEPTH_MAX} levels. Flatten it, or pass it as a string`;
    if (ArrayBuffer.isView(value)) return flaw("a typed array or a Buffer", USE_BASE64);
    if (Object.prototype.toString.call(value) === "[object Date]") return flaw("a Date", USE_TEXT);
    const keys = Object.keys(value);
    const shape = findLostShape(value, keys);
    if (shape !== "") return flaw(shape);
    ancestors.add(value);
    for (const key of keys) {
      path.push(key);
      const change = visit((value as Record<string, unknown>)[key], !Array.isArray(value));
      if (change !== "") return change;
      path.pop();
    }
    ancestors.delete(value);
    return "";
  };
  return visit(job, false);
}

/** Describes an object that is more than its `keys`; returns "" for a plain object or array. */
function findLostShape(value: object, keys: readonly string[]): string {
  const isArray = Array.isArray(value);
  // Test runners such as Jest have prototypes of their own. Each `Array.prototype` is an array itself.
  const prototype = Object.getPrototypeOf(value) as object | null;
  const isPlain = isArray ? Array.isArray(prototype) : prototype === null || Object.getPrototypeOf(prototype) === null;
  const { constructor, toJSON } = value as { readonly constructor?: { readonly name: string }; toJSON?: unknown };
  if (!isPlain) return `an instance of ${constructor?.name || "a class"}`;
  if (typeof toJSON === "function") return "an object with toJSON";
  if (isArray && (keys.length !== value.length || (keys.at(-1) ?? "-1") !== String(value.length - 1)))
    return "an array with holes or named fields";
  const isListed = (symbol: symbol): boolean => Object.prototype.propertyIsEnumerable.call(value, symbol);
  return Object.getOwnPropertySymbols(value).some(isListed) ? "an object with a symbol as a key" : "";
}
