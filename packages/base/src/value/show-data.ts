import { readableText } from "../text/readable-text.ts";
import { isPersistentMap } from "./map-brand.ts";

const IDENTIFIER = /^[\p{L}_$][\p{L}\p{N}_$]*$/u;
/** Stored results have errors that show bytes with these characters in hexadecimal, and a replay must do the same. */
const UNPRINTABLE = /[^\P{C}\n]/u;

/**
 * Formats a value that a state machine uses, such as a command or a state, like a JavaScript
 * literal. Bytes that are UTF-8 text are shown as text.
 *
 * @param lengthMax - a longer text is cut, and ends with "…".
 */
export function showData(value: unknown, lengthMax: number = 160): string {
  let text = "";
  for (const token of tokensOf(value)) {
    text += token;
    if (text.length > lengthMax) return `${text.slice(0, lengthMax)}…`;
  }
  return text;
}

/** Formats the key of an object or a map. */
export function showKey(key: unknown): string {
  return typeof key === "string" && IDENTIFIER.test(key) ? key : showData(key);
}

function* tokensOf(value: unknown): Generator<string, void> {
  if (typeof value === "string") yield JSON.stringify(value);
  else if (typeof value === "bigint") yield `${value}n`;
  else if (typeof value !== "object" || value === null) yield String(value);
  else if (isDate(value)) yield value.toISOString();
  else if (value instanceof Uint8Array) yield showBytes(value);
  else if (value instanceof Map) yield* listOf("Map {", value as Map<unknown, unknown>, "}", tokensOfEntry);
  else if (isPersistentMap(value)) yield* listOf("PersistentMap {", value, "}", tokensOfEntry);
  else if (value instanceof Set) yield* listOf("Set {", value as Set<unknown>, "}", tokensOf);
  else if (isList(value)) yield* listOf("[", value, "]", tokensOf);
  else yield* listOf("{", Object.entries(value), "}", tokensOfEntry);
}

function* tokensOfEntry([key, value]: readonly [unknown, unknown]): Generator<string, void> {
  yield `${showKey(key)}: `;
  yield* tokensOf(value);
}

function* listOf<Item>(
  open: string,
  items: Iterable<Item>,
  close: string,
  tokensOfItem: (item: Item) => Iterable<string>,
): Generator<string, void> {
  yield open;
  let separator = "";
  for (const item of items) {
    yield separator;
    separator = ", ";
    yield* tokensOfItem(item);
  }
  yield close;
}

/**
 * Whether a value is a date. This also recognizes dates from another JavaScript context (realm),
 * for which `instanceof` fails.
 */
export function isDate(value: object): value is { toISOString(): string } {
  return "toISOString" in value;
}

/** Whether a value is an array or a typed array. */
export function isList(value: object): value is ArrayLike<unknown> & Iterable<unknown> {
  return Array.isArray(value) || (ArrayBuffer.isView(value) && !(value instanceof DataView));
}

function showBytes(bytes: Uint8Array): string {
  const text = readableText(bytes);
  if (text !== null && !UNPRINTABLE.test(text)) return JSON.stringify(text);
  return `bytes ${bytes.toHex()}`;
}
