/** One view of all encodable objects: each has a list of parts, and can be rebuilt from such a list. */
import { copyDate } from "./special-value.ts";

export type Fields = Record<string, unknown>;

export function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** The prototype of the view of a `Map` or `Set` has the built-in one under this key. */
export const BUILT_IN_PROTOTYPE: unique symbol = /* @__PURE__ */ Symbol.for("quorate.built-in-prototype");

/** Returns the built-in prototype for that of a view, and any other prototype itself. */
export function builtInPrototypeOf(prototype: unknown): unknown {
  return (prototype as { readonly [BUILT_IN_PROTOTYPE]?: unknown } | null)?.[BUILT_IN_PROTOTYPE] ?? prototype;
}

/** Returns a new list. A `Map` gives key and value in turn; dates and typed arrays have no parts. */
export function partsOf(object: object): unknown[] {
  if (Array.isArray(object)) return copyList(object);
  if (Object.getPrototypeOf(object) === Object.prototype) return Object.values(object);
  if (object instanceof Set) return [...(object as Set<unknown>)];
  const parts: unknown[] = [];
  if (object instanceof Map) for (const [key, value] of object) parts.push(key, value);
  return parts;
}

/** Spreading or slicing a frozen array takes a slow path in V8. */
function copyList(list: readonly unknown[]): unknown[] {
  const copy = new Array<unknown>(list.length);
  for (let index = 0; index < copy.length; index++) copy[index] = list[index];
  return copy;
}

/** Returns the key of part `index`, for messages. */
export function keyOfPart(object: object, index: number): unknown {
  if (object instanceof Map) return partsOf(object)[index - (index % 2)];
  return Object.getPrototypeOf(object) === Object.prototype ? Object.keys(object)[index] : index;
}

/**
 * Returns a copy of `object` that has `parts`. It may be the list itself. A typed array gets a buffer
 * of its own, and a `Buffer` becomes a `Uint8Array`.
 */
export function withParts(object: object, parts: unknown[]): object {
  if (Array.isArray(object)) return parts;
  if (Object.getPrototypeOf(object) === Object.prototype) {
    const copy: Fields = {};
    let index = 0;
    for (const key of Object.keys(object)) copy[key] = parts[index++];
    return copy;
  }
  if (object instanceof Set) return new Set(parts);
  if (object instanceof Map) {
    const copy = new Map<unknown, unknown>();
    for (let index = 0; index < parts.length; index += 2) copy.set(parts[index], parts[index + 1]);
    return copy;
  }
  if (object instanceof Uint8Array) return new Uint8Array(object);
  return ArrayBuffer.isView(object) ? (object as Int8Array).slice() : copyDate(object as Date);
}
