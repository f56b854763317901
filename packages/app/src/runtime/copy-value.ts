import { isObject, partsOf, WALK_DEPTH_MAX } from "@quorate/base";

/**
 * Returns a copy in which no object occurs twice, as in a state. An object without a prototype becomes a plain one.
 * What a state cannot have is left as it is, for a clear error later.
 */
export function copyValue<T>(value: T, isKept?: (object: object) => boolean, depth: number = 0): T {
  if (typeof value !== "object" || value === null || depth === WALK_DEPTH_MAX || isKept?.(value) === true) return value;
  const copy = (part: unknown): unknown => copyValue(part, isKept, depth + 1);
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null)
    return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, copy(part)])) as T;
  if (Array.isArray(value)) return value.map(copy) as T;
  if (prototype === Map.prototype)
    return new Map([...(value as unknown as Map<unknown, unknown>)].map(([key, part]) => [copy(key), copy(part)])) as T;
  if (prototype === Set.prototype) return new Set([...(value as unknown as Set<unknown>)].map(copy)) as T;
  return isLeaf(value) ? copyLeaf(value) : value;
}

/** A draft cannot record the changes of these. */
export function isLeaf(value: object): boolean {
  return value instanceof Date || (ArrayBuffer.isView(value) && !(value instanceof DataView));
}

export type Container = Record<string, unknown> | unknown[] | Map<unknown, unknown> | Set<unknown>;

export function isContainer(value: object): value is Container {
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return true;
  return Array.isArray(value) || value instanceof Map || value instanceof Set;
}

const INDEX = /^(?:0|[1-9]\d{0,8})$/u;

export function isIndex(key: unknown): boolean {
  return typeof key === "string" && INDEX.test(key);
}

/** A list keeps its holes. */
export function shallowCopy(container: Container): Container {
  if (Array.isArray(container)) return ([] as unknown[]).concat(container);
  if (container instanceof Map) return new Map(container);
  return container instanceof Set ? new Set(container) : { ...container };
}

export function copyLeaf<T extends object>(leaf: T): T {
  if (leaf instanceof Date) return new Date(leaf.getTime()) as T;
  // The `slice` of a Buffer does not copy.
  return (leaf instanceof Uint8Array ? new Uint8Array(leaf) : (leaf as unknown as Int8Array).slice()) as T;
}

/** Returns the values in a container, with the keys of a map; the time of a date; or the numbers in a typed array. */
export function contentOf(value: object): ArrayLike<unknown> {
  if (value instanceof Date) return [value.getTime()];
  if (ArrayBuffer.isView(value)) return isLeaf(value) ? copyLeaf(value as Int8Array) : [];
  return value instanceof Map || value instanceof Set ? partsOf(value) : Object.values(value);
}

export function isSameList(one: ArrayLike<unknown>, other: ArrayLike<unknown>): boolean {
  if (one.length !== other.length) return false;
  for (let index = 0; index < one.length; index++) if (!Object.is(one[index], other[index])) return false;
  return true;
}

/** Returns all objects in a value. It includes those that are opaque, but not their parts. */
export function objectsIn(value: unknown, isOpaque?: (object: object) => boolean): ReadonlySet<object> {
  const found = new Set<object>(isObject(value) ? [value] : []);
  for (const object of found) {
    if (isLeaf(object) || isOpaque?.(object) === true) continue;
    for (const part of contentOf(object) as unknown[]) if (isObject(part)) found.add(part);
  }
  return found;
}

/** The reverse of `contentOf`. `keys` are the named properties that the object had. */
export function setContent(object: object, keys: readonly string[], content: ArrayLike<unknown>): void {
  if (ArrayBuffer.isView(object)) return (object as Int8Array).set(content as Int8Array);
  if (Array.isArray(object)) Reflect.set(object, "length", 0);
  // Properties that are still in their order stay, with their getters.
  const present = Object.keys(object);
  const firstOther = present.findIndex((key, index) => key !== keys[index]);
  if (firstOther >= 0) for (const key of present.slice(firstOther)) Reflect.deleteProperty(object, key);
  if (object instanceof Date) object.setTime(content[0] as number);
  else if (object instanceof Set) {
    object.clear();
    for (let index = 0; index < content.length; index++) object.add(content[index]);
  } else if (object instanceof Map) {
    object.clear();
    for (let index = 0; index < content.length; index += 2) object.set(content[index], content[index + 1]);
  } else for (let index = 0; index < content.length; index++) Reflect.set(object, keys[index] ?? index, content[index]);
}
