/**
 * Values as JSON that an operator can read and edit. A value that JSON lacks is an object such as `{"$date":…}`.
 * The live page imports this file, so it must run in a browser.
 */
import { encodeWithMaps, isPersistentMap, type PersistentMap } from "@quorate/base";
import { escapeControls } from "./terminal-text.ts";

export const RECORD_TAGS = ["$date", "$bigint", "$number", "$bytes", "$cbor", "$set", "$map"] as const;
/** In the files of tables, the two further names are plain fields. */
export const MACHINE_TAGS: readonly [...typeof RECORD_TAGS, "$persistentMap", "$undefined"] = [
  ...RECORD_TAGS,
  "$persistentMap",
  "$undefined",
];
export type Tag = (typeof MACHINE_TAGS)[number];

/**
 * Returns data for `JSON.stringify`.
 *
 * @param showMap - returns what follows the tag of a `PersistentMap`. The default is its entries.
 */
export function toTaggedJson(whole: unknown, tags: readonly Tag[], showMap?: (map: PersistentMap) => unknown): unknown {
  const convert = (value: unknown): unknown => {
    if (typeof value === "number") return isPlainNumber(value) ? value : { $number: showNumber(value) };
    if (typeof value === "bigint") return { $bigint: String(value) };
    if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
    if (value === undefined && tags.includes("$undefined")) return { $undefined: true };
    if (Array.isArray(value)) return value.map(convert);
    if (value instanceof Date) return { $date: value.toISOString() };
    if (value instanceof Set) return { $set: [...value].map(convert) };
    if (value instanceof Map) return { $map: [...value].map(convert) };
    if (value instanceof Uint8Array) return { $bytes: value.toBase64() };
    if (value !== undefined && Object.getPrototypeOf(value) === Object.prototype && tagOf(value, tags) === undefined)
      return mapFields(value, convert);
    if (!isPersistentMap(value)) return { $cbor: encodeWithMaps(value).toBase64() };
    const map = value as unknown as PersistentMap;
    return { $persistentMap: showMap === undefined ? [...map].map(convert) : showMap(map) };
  };
  return convert(whole);
}

/** `toTaggedJson` for the states and messages of state machines. */
export function machineJson(value: unknown, showMap?: (map: PersistentMap) => unknown): unknown {
  return toTaggedJson(value, MACHINE_TAGS, showMap);
}

/** Returns one line of JSON without control characters. */
export function showMachineValue(value: unknown): string {
  return escapeControls(JSON.stringify(machineJson(value)));
}

export function tagOf(object: object, tags: readonly Tag[]): Tag | undefined {
  const names = Object.keys(object);
  return names.length === 1 ? tags.find((tag) => tag === names[0]) : undefined;
}

export function mapFields(object: object, convert: (value: unknown) => unknown): Record<string, unknown> {
  return Object.fromEntries(Object.entries(object).map(([field, value]) => [field, convert(value)]));
}

/** Whether a number in a file is surely the one that was meant. Larger integers may have been rounded. */
export function isPlainNumber(value: number): boolean {
  return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0);
}

export function showNumber(value: number): string {
  return Object.is(value, -0) ? "-0" : String(value);
}
