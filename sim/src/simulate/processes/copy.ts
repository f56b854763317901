/** Copies the messages and records of processes, so that no two of them share an object. */
import { findCallSite } from "../platform/call-site.ts";

/**
 * Copies a value that the user's code has passed to the function `name`.
 *
 * @throws TypeError if `structuredClone` refuses it.
 */
export function copyArgument(name: string, value: unknown): unknown {
  try {
    return copy(value);
  } catch (cause) {
    const reason = (cause as Error).message;
    throw new TypeError(`${name} at ${findCallSite().line} needs a value that structuredClone can copy: ${reason}`, {
      cause,
    });
  }
}

/** Deeper values may be cyclic. */
const DEPTH_MAX = 8;

/** Copies as `structuredClone` does, which is ten times slower for small plain data. An object that occurs twice is copied twice. */
export function copy(value: unknown, depth: number = 0): unknown {
  if (typeof value !== "object")
    return typeof value === "function" || typeof value === "symbol" ? structuredClone(value) : value;
  if (value === null) return null;
  if (depth > DEPTH_MAX) return structuredClone(value);
  if (Array.isArray(value)) return value.map((each) => copy(each, depth + 1));
  // `structuredClone` would copy the whole pool behind a Buffer.
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (Object.getPrototypeOf(value) !== Object.prototype) return structuredClone(value);
  const fields: Record<string, unknown> = { ...value };
  for (const name in fields) fields[name] = copy(fields[name], depth + 1);
  return fields;
}
