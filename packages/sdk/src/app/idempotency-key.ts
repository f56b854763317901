/**
 * Turns the option `idempotencyKey` into the text that the nodes store.
 *
 * Invariants:
 * - That text is stored with each result, so none of these encodings may change.
 * - A text that the nodes accept stands for itself, and a number for its digits. Any other key is hashed.
 * - A text that looks like a hash, or like the key of a request, is hashed too, so it cannot collide with those.
 */
import { argument, IDEMPOTENCY_KEY_LENGTH_MAX } from "@quorate/base";
import { hashText } from "../hash-text.ts";

const HASH_PREFIX = "\0quorate.sha256:";
const HASH_LENGTH = HASH_PREFIX.length + 64;
const REQUEST_SUFFIX = "\0quorate.request";
/** Also ends the descent into a cyclic value. */
const DEPTH_MAX = 16;
const storable = argument.text(1, IDEMPOTENCY_KEY_LENGTH_MAX);

export const USABLE_KEY = "a string that is not empty and identifies the request, such as its id";

/** Returns null if `given` cannot identify a request. Obeying `""` or `NaN` would merge all requests that lack an id. */
export function storedKeyOf(given: unknown): string | null {
  const key = typeof given === "bigint" || Number.isFinite(given) ? (given as number).toString() : given;
  if (typeof key === "string" && storable(key) === "" && !isReserved(key)) return key;
  if (key === null || typeof key === "boolean") return null;
  const text = spell(key, 0);
  if (text === null || ['""', "[]", "{}", "bytes()"].includes(text)) return null;
  return HASH_PREFIX + hashText(text);
}

/** Returns the key of the request's digest. It sorts next to `storedKey`, so both are usually in one group. */
export function requestKeyOf(storedKey: string): string {
  return storedKey + REQUEST_SUFFIX;
}

function isReserved(key: string): boolean {
  return (key.length === HASH_LENGTH && key.startsWith(HASH_PREFIX)) || key.endsWith(REQUEST_SUFFIX);
}

/**
 * Returns a text that only equal values share. Returns null for `undefined`, which is usually a missing id, and for an
 * instance of a class, whose identity may be in private fields.
 */
function spell(value: unknown, depth: number): string | null {
  // JSON escapes half a surrogate pair, which UTF-8 would replace.
  if (value === null || typeof value === "string" || typeof value === "boolean") return JSON.stringify(value);
  if (typeof value === "bigint" || Number.isFinite(value)) return (value as number).toString();
  if (typeof value !== "object" || depth === DEPTH_MAX) return null;
  if (value instanceof Uint8Array) return `bytes(${value.join(",")})`;
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? null : `date(${value.getTime()})`;
  const isList = Array.isArray(value);
  if (!isList && ![Object.prototype, null].includes(Object.getPrototypeOf(value) as object | null)) return null;
  const fields = value as Readonly<Record<string, unknown>>;
  const parts: string[] = [];
  for (const name of isList ? value.keys() : Object.keys(value).sort()) {
    const part = spell(fields[name], depth + 1);
    if (part === null) return null;
    parts.push(isList ? part : `${JSON.stringify(name)}:${part}`);
  }
  return isList ? `[${parts.join(",")}]` : `{${parts.join(",")}}`;
}
