import { inspect } from "node:util";

import { decodeWithMaps, encodeWithMaps, QuorateError, reasonOf, WALK_DEPTH_MAX } from "@quorate/base";
import { checkNumerals } from "./exact-number.ts";

/** JSON can be many times as long as the encoded value, and a line must fit in one string. */
const JSON_BYTES_MAX = 16 << 20;

/** Parses JSON as a value for a room. Throws for a number that JavaScript would round to another integer, or to Infinity. */
export function parseRoomJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  checkParsed(value, 0);
  return value;
}

/** Unlike a reviver, this stops before the stack is exhausted. */
function checkParsed(value: unknown, depth: number): void {
  if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER)
    throw new RangeError("an integer above 2^53 would be rounded");
  if (typeof value !== "object" || value === null) return;
  if (depth === WALK_DEPTH_MAX) throw new TypeError("the JSON is nested too deeply");
  for (const part of Object.values(value)) checkParsed(part, depth + 1);
}

/** Returns `{ [field]: value }` if JSON keeps the encoded value exactly, and otherwise `{ cbor: base64 }`. */
export function toRoomJson(field: string, bytes: Uint8Array): Readonly<Record<string, unknown>> {
  if (bytes.length > JSON_BYTES_MAX) return { cbor: bytes.toBase64() };
  try {
    const value = decodeWithMaps(bytes);
    if (Buffer.compare(encodeWithMaps(parseRoomJson(JSON.stringify(value))), bytes) === 0) return { [field]: value };
  } catch {
    // The value has a bigint or shared references, or is undefined.
  }
  return { cbor: bytes.toBase64() };
}

/** Like `parseRoomJson`, for a text that a user has written. Also throws for a decimal that would be rounded. */
export function parseExactJson(text: string): unknown {
  // This limits the depth, which the reviver does not.
  parseRoomJson(text);
  return JSON.parse(text, (_key, value: unknown, { source }) => {
    if (typeof value === "number") checkNumerals([source!]);
    return value;
  });
}

export function parseArgument(what: string, text: string): unknown {
  try {
    return parseExactJson(text);
  } catch (cause) {
    const message = `the ${what} must be JSON, such as '{"join":"Ann"}' or '"hello"': ${reasonOf(cause)}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause });
  }
}

export function asJson(field: string, value: unknown): Readonly<Record<string, unknown>> {
  return toRoomJson(field, encodeWithMaps(value));
}

/** JSON if that loses nothing, and otherwise a JavaScript literal. */
export function show(value: unknown): string {
  if ("value" in asJson("value", value)) return JSON.stringify(value);
  return inspect(value, {
    depth: null,
    compact: true,
    breakLength: Infinity,
    maxArrayLength: null,
    maxStringLength: null,
  });
}
