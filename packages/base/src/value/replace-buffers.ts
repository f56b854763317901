/**
 * Returns `value` with a `Uint8Array` instead of each `Buffer` of Node, or of any other subclass of
 * `Uint8Array`. Containers of such parts are copied, not changed. `value` must be encodable.
 *
 * @param known - containers that have no such parts.
 */
export function replaceBuffers(value: unknown, known: Pick<WeakSet<object>, "has"> | null): unknown {
  if (typeof value !== "object" || value === null || known?.has(value) === true) return value;
  const replace = (part: unknown): unknown => replaceBuffers(part, known);
  if (value instanceof Uint8Array)
    return Object.getPrototypeOf(value) === Uint8Array.prototype
      ? value
      : new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (Array.isArray(value)) return value.map(replace);
  if (value instanceof Set) return new Set([...value].map(replace));
  if (value instanceof Map) return new Map([...value].map(([key, part]) => [replace(key), replace(part)]));
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, replace(part)]));
}
