/** Records as JSON that an operator can read and edit. A value that JSON lacks is an object such as `{"$date":…}`. */
import { isPlainObject } from "@quorate/app";
import { decodeCbor, encodeCbor, reasonOf } from "@quorate/base";
import { escapeControls, inputError } from "@quorate/io";
import { type JsonSource, Numeral, readJson, shown, unknown } from "@quorate/io/json";
import type { Row } from "@quorate/kv";
import { checkNumerals } from "../../shared/exact-number.ts";
import { DATE_FORMS, parseDate } from "./timestamps.ts";

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/u;

/** What each tag needs, and its reader, which returns null for anything else. */
const TAGS: ReadonlyMap<string, readonly [expected: string, read: (json: unknown) => unknown]> = new Map([
  ["$date", [`${DATE_FORMS}, in whole milliseconds`, ofText(parseDate)]],
  ["$bigint", ["digits in quotes", ofText((text) => (/^-?\d+$/u.test(text) ? BigInt(text) : null))]],
  [
    "$number",
    ['a text such as "NaN" or "1e+30"', ofText((text) => (showNumber(Number(text)) === text ? Number(text) : null))],
  ],
  ["$bytes", ["base64", ofText(parseBase64)]],
  ["$cbor", ["CBOR in base64", ofText((text) => (BASE64.test(text) ? decodeCbor(parseBase64(text)!) : null))]],
  ["$set", ["a list", (json) => (Array.isArray(json) ? new Set(json.map(fromJson)) : null)]],
  [
    "$map",
    ["a list of pairs", (json) => (isListOfPairs(json) ? new Map(fromJson(json) as [unknown, unknown][]) : null)],
  ],
]);

/** The record itself is never a tag. */
export function showRecord(record: Row): string {
  return escapeControls(JSON.stringify(mapFields(record, toJson)));
}

export function showValue(value: unknown): string {
  return escapeControls(JSON.stringify(toJson(value)));
}

/** @throws QuorateError `BAD_OPTION`, with the file and the line. */
export function parseRecord(source: JsonSource): Row {
  return parseWith(source, (json) => {
    if (typeof json !== "object" || json === null || Array.isArray(json) || json instanceof Numeral)
      throw new TypeError('expected one JSON object, such as {"id":1}');
    return mapFields(json, fromJson);
  });
}

/** Like `parseRecord`, for any value. */
export function parseValue(source: JsonSource): unknown {
  return parseWith(source, fromJson);
}

/** Whether a number in a file is surely the one that was meant. Larger integers may have been rounded. */
export function isPlainNumber(value: number): boolean {
  return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0);
}

function parseWith<T>(source: JsonSource, convert: (json: unknown) => T): T {
  const exported = parseExported(source.text);
  const json = exported ?? readJson({ ...source, hasExactNames: true }, unknown());
  try {
    const value = convert(json);
    if (exported === null) checkNumerals(numeralsOf(json));
    return value;
  } catch (error) {
    throw inputError(source.file, source.line ?? 0, reasonOf(error));
  }
}

function* numeralsOf(json: unknown): Generator<string> {
  if (json instanceof Numeral) yield json.text;
  else if (typeof json === "object" && json !== null) for (const each of Object.values(json)) yield* numeralsOf(each);
}

/** This is several times faster than `readJson`, which finds and explains the faults of all other texts. */
function parseExported(text: string): unknown {
  try {
    const json: unknown = JSON.parse(text);
    return JSON.stringify(json) === text ? json : null;
  } catch {
    return null;
  }
}

function toJson(value: unknown): unknown {
  if (typeof value === "number") return isPlainNumber(value) ? value : { $number: showNumber(value) };
  if (typeof value === "bigint") return { $bigint: String(value) };
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (Array.isArray(value)) return value.map(toJson);
  if (value instanceof Date) return { $date: value.toISOString() };
  if (value instanceof Set) return { $set: [...value].map(toJson) };
  if (value instanceof Map) return { $map: [...value].map(toJson) };
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString("base64") };
  if (isPlainObject(value) && tagOf(value) === undefined) return mapFields(value, toJson);
  return { $cbor: Buffer.from(encodeCbor(value)).toString("base64") };
}

function fromJson(json: unknown): unknown {
  if (typeof json === "number" || json instanceof Numeral) {
    const number = typeof json === "number" ? json : Number(json.text);
    if (Math.abs(number) > Number.MAX_SAFE_INTEGER)
      throw new RangeError('an integer above 2^53 would be rounded. Write it as a text, or as {"$bigint":"DIGITS"}');
    return number;
  }
  if (typeof json !== "object" || json === null) return json;
  if (Array.isArray(json)) return json.map(fromJson);
  const tag = tagOf(json);
  if (tag === undefined) return mapFields(json, fromJson);
  const [[expected, read], given] = [TAGS.get(tag)!, (json as Row)[tag]];
  const value = read(given);
  if (value === null) throw new TypeError(`"${tag}" must be ${expected}, but is ${shown(given)}`);
  return value;
}

function tagOf(object: object): string | undefined {
  const names = Object.keys(object);
  return names.length === 1 && TAGS.has(names[0]!) ? names[0] : undefined;
}

function mapFields(object: object, convert: (value: unknown) => unknown): Row {
  return Object.fromEntries(Object.entries(object).map(([field, value]) => [field, convert(value)]));
}

function ofText(read: (text: string) => unknown): (json: unknown) => unknown {
  return (json) => (typeof json === "string" ? read(json) : null);
}

function showNumber(value: number): string {
  return Object.is(value, -0) ? "-0" : String(value);
}

function parseBase64(text: string): Uint8Array | null {
  return BASE64.test(text) ? new Uint8Array(Buffer.from(text, "base64")) : null;
}

function isListOfPairs(json: unknown): boolean {
  return Array.isArray(json) && json.every((pair) => Array.isArray(pair) && pair.length === 2);
}
