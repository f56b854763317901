/**
 * Returns a copy in which no object occurs twice, as in a state. An object without a prototype becomes a plain one.
 * What a state cannot have is left as it is, for a clear error later.
 */
export function copyValue<T>(value: T, isKept?: (object: object) => boolean): T {
  if (typeof value !== "object" || value === null || isKept?.(value) === true) return value;
  const copy = (part: unknown): unknown => copyValue(part, isKept);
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

function copyLeaf<T extends object>(leaf: T): T {
  if (leaf instanceof Date) return new Date(leaf.getTime()) as T;
  // The `slice` of a Buffer does not copy.
  return (leaf instanceof Uint8Array ? new Uint8Array(leaf) : (leaf as unknown as Int8Array).slice()) as T;
}

/** Returns the values in a container, with the keys of a map; the time of a date; or the numbers in a typed array. */
export function contentOf(value: object): unknown[] {
  if (value instanceof Date) return [value.getTime()];
  if (value instanceof Map) return [...(value as Map<unknown, unknown>)].flat();
  return value instanceof Set || ArrayBuffer.isView(value) ? [...(value as Set<unknown>)] : Object.values(value);
}

export function isSameList(one: readonly unknown[], other: readonly unknown[]): boolean {
  return one.length === other.length && one.every((item, index) => Object.is(item, other[index]));
}

/** Returns all objects in a value. It does not look into frozen ones if `skipsFrozen`. */
export function objectsIn(value: unknown, skipsFrozen: boolean): ReadonlySet<object> {
  const found = new Set<object>();
  const add = (part: unknown): void => {
    if (typeof part === "object" && part !== null && !(skipsFrozen && Object.isFrozen(part))) found.add(part);
  };
  add(value);
  for (const object of found) if (!isLeaf(object)) contentOf(object).forEach(add);
  return found;
}

/** The reverse of `contentOf`. `keys` are those of a plain object. */
export function setContent(object: object, keys: readonly string[], content: readonly unknown[]): void {
  if (object instanceof Date) object.setTime(content[0] as number);
  else if (ArrayBuffer.isView(object)) (object as Int8Array).set(content as number[]);
  else if (Array.isArray(object)) object.splice(0, Infinity, ...content);
  else if (object instanceof Set) {
    object.clear();
    for (const item of content) object.add(item);
  } else if (object instanceof Map) {
    object.clear();
    for (let index = 0; index < content.length; index += 2) object.set(content[index], content[index + 1]);
  } else {
    for (const key of Object.keys(object)) Reflect.deleteProperty(object, key);
    Object.assign(object, Object.fromEntries(keys.map((key, index) => [key, content[index]])));
  }
}
