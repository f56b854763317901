/**
 * Returns a deep copy of an engine's state. Objects that never change are shared: byte arrays, the
 * config, memberships, and everything with a `kind` (messages, entries, records and events).
 */
export function copyOf<T>(value: T): T {
  return isObject(value) ? (copyDeep(value, new Map()) as T) : value;
}

function copyDeep(value: object, seen: Map<object, unknown>): unknown {
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype ? isShared(value) : value instanceof Uint8Array) return value;
  const existingCopy = seen.get(value);
  if (existingCopy !== undefined) return existingCopy;
  if (prototype === Map.prototype) {
    const copy = new Map();
    seen.set(value, copy);
    for (const [key, item] of value as Map<unknown, unknown>)
      copy.set(key, isObject(item) ? copyDeep(item, seen) : item);
    return copy;
  }
  if (prototype === Set.prototype) {
    const copy = new Set(value as Set<unknown>);
    seen.set(value, copy);
    return copy;
  }
  if (Array.isArray(value)) {
    const copy: unknown[] = value.slice();
    seen.set(value, copy);
    for (let index = 0; index < copy.length; index++) {
      const item = copy[index];
      if (isObject(item)) copy[index] = copyDeep(item, seen);
    }
    return copy;
  }
  // A spread is much faster than adding the properties one by one.
  const copy: Record<string, unknown> = { __proto__: prototype, ...value };
  seen.set(value, copy);
  for (const key in copy) {
    const item = copy[key];
    if (isObject(item)) copy[key] = copyDeep(item, seen);
  }
  return copy;
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

function isShared(value: object): boolean {
  // Recognize the config by `electionTimeoutMs`, and a membership by `members`.
  return "kind" in value || "electionTimeoutMs" in value || "members" in value;
}

/**
 * Serializes a state so that equal states give equal strings. Maps and sets are sorted by key, and
 * byte arrays are written by content.
 */
export function fingerprintOf(value: unknown): string {
  return JSON.stringify(value, (_, item: unknown) => {
    if (item instanceof Map) return [...item].sort((one, other) => (one[0] < other[0] ? -1 : 1));
    if (item instanceof Set) return [...item].sort((one, other) => (one < other ? -1 : 1));
    if (item instanceof Uint8Array) return item.join(",");
    if (typeof item === "number" && !Number.isFinite(item)) return String(item);
    return item;
  });
}
