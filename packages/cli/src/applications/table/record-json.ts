/** Reads the JSON of `toTaggedJson`, and shows records in it. */
import { decodeCbor, type MapKey, PersistentMap, reasonOf } from "@quorate/base";
import {
  escapeControls,
  inputError,
  mapFields,
  RECORD_TAGS,
  showNumber,
  type Tag,
  tagOf,
  toTaggedJson,
} from "@quorate/io";
import { type JsonSource, Numeral, readJson, shown, unknown } from "@quorate/io/json";
import type { Row } from "@quorate/kv";
import { checkNumerals } from "../../shared/exact-number.ts";
import { DATE_FORMS, parseDate } from "./timestamps.ts";

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/u;

type Convert = (json: unknown) => unknown;

/** What each tag needs, and its reader, which returns null for anything else. */
const READERS: Readonly<Record<Tag, readonly [expected: string, read: (json: unknown, convert: Convert) => unknown]>> =
  {
    $date: [`${DATE_FORMS}, in whole milliseconds`, ofText(parseDate)],
    $bigint: ["digits in quotes", ofText((text) => (/^-?\d+$/u.test(text) ? BigInt(text) : null))],
    $number: [
      'a text such as "NaN" or "1e+30"',
      ofText((text) => (showNumber(Number(text)) === text ? Number(text) : null)),
    ],
    $bytes: ["base64", ofText(parseBase64)],
    $cbor: ["CBOR in base64", ofText((text) => (BASE64.test(text) ? decodeCbor(parseBase64(text)!) : null))],
    $set: ["a list", (json, convert) => (Array.isArray(json) ? new Set(json.map(convert)) : null)],
    $map: ["a list of pairs", ofPairs((pairs) => new Map(pairs))],
    $persistentMap: ["a list of pairs", ofPairs((pairs) => PersistentMap.from(pairs as [MapKey, unknown][]))],
    $undefined: ["true", (json) => (json === true ? undefined : null)],
  };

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
  return toTaggedJson(value, RECORD_TAGS);
}

function fromJson(json: unknown): unknown {
  return fromTaggedJson(json, RECORD_TAGS);
}

export function fromTaggedJson(whole: unknown, tags: readonly Tag[]): unknown {
  const convert: Convert = (json) => {
    if (typeof json === "number" || json instanceof Numeral) {
      const number = typeof json === "number" ? json : Number(json.text);
      if (Math.abs(number) > Number.MAX_SAFE_INTEGER)
        throw new RangeError('an integer above 2^53 would be rounded. Write it as a text, or as {"$bigint":"DIGITS"}');
      return number;
    }
    if (typeof json !== "object" || json === null) return json;
    if (Array.isArray(json)) return json.map(convert);
    const tag = tagOf(json, tags);
    if (tag === undefined) return mapFields(json, convert);
    const [[expected, read], given] = [READERS[tag], (json as Row)[tag]];
    const value = read(given, convert);
    if (value === null) throw new TypeError(`"${tag}" must be ${expected}, but is ${shown(given)}`);
    return value;
  };
  return convert(whole);
}

function ofText(read: (text: string) => unknown): (json: unknown) => unknown {
  return (json) => (typeof json === "string" ? read(json) : null);
}

function parseBase64(text: string): Uint8Array | null {
  return BASE64.test(text) ? new Uint8Array(Buffer.from(text, "base64")) : null;
}

function ofPairs(create: (pairs: [unknown, unknown][]) => unknown): (json: unknown, convert: Convert) => unknown {
  return (json, convert) =>
    Array.isArray(json) && json.every((pair) => Array.isArray(pair) && pair.length === 2)
      ? create(convert(json) as [unknown, unknown][])
      : null;
}
