/**
 * Makes UTC the local time of `Date` and `Temporal.Now` while `guards.isUniform` is set.
 *
 * Setting `process.env.TZ` instead would take 30 to 60 µs for each batch, would change the zone of all threads, and has
 * no effect in a worker thread.
 */
import { TEMPORAL_CLOCKS } from "../derived-clocks.ts";
import { guards } from "../guards.ts";
import { type Method, replaceMember } from "./replace-member.ts";

const FIELDS = ["FullYear", "Month", "Date", "Hours", "Minutes", "Seconds", "Milliseconds"];
const UTC_SUFFIX = "GMT+0000 (Coordinated Universal Time)";

const ISO_DATE = /^(?:\d{4}|[+-]\d{6})(?:-\d\d){0,2}$/u;
const ISO_LOCAL_TIME = /^(?:\d{4}|[+-]\d{6})(?:-\d\d){0,2}T\d\d:\d\d(?::\d\d(?:\.\d+)?)?$/iu;
/** V8 takes these for a zone if they follow a number. */
const ZONE_NAME = /(?<![a-z])(?:utc?|z|gmt|[cemp][ds]t)(?![a-z])/iu;
/** An offset, in the text from the first colon on. Any other hyphen separates the parts of a date. */
const OFFSET = /^[\d:.]*\s*(?:[ap]m)?-|\s-|\+/iu;

export function wrapLocalTime(): void {
  const { Date: date } = globalThis;
  const { prototype } = date;
  for (const [key, inUtc] of Object.entries(listUtcMethods(prototype))) {
    replaceMember(prototype, key, (local) => {
      return function (...values) {
        return Reflect.apply(guards.isUniform === true ? inUtc : local, this, values) as unknown;
      };
    });
  }
  const { parse, UTC } = date;
  replaceMember(date, "parse", (local) => (text) => local(guards.isUniform === true ? withZone(String(text)) : text));
  guards.toUtcArguments = (values) => {
    if (values.length > 1) return [UTC(...(values as [number]))];
    return isReadAsText(values[0]) ? [parse(withZone(String(values[0])))] : values;
  };
  const now = (globalThis as { readonly Temporal?: { readonly Now: object } }).Temporal?.Now;
  replaceMember(now, "timeZoneId", (local) => () => (guards.isUniform === true ? "UTC" : local()));
  for (const key of TEMPORAL_CLOCKS)
    replaceMember(now, key, (read) => (zone) => read(zone === undefined && guards.isUniform === true ? "UTC" : zone));
}

/** Returns what each local method does in UTC. */
function listUtcMethods(prototype: Date): Readonly<Record<string, (...values: never[]) => unknown>> & ThisType<Date> {
  const twins = ["getDay", ...FIELDS.flatMap((field) => [`get${field}`, `set${field}`])].map(
    (key) => [key, Reflect.get(prototype, `${key.slice(0, 3)}UTC${key.slice(3)}`) as Method] as const,
  );
  return {
    ...Object.fromEntries(twins),
    getTimezoneOffset() {
      return Number.isNaN(this.getTime()) ? NaN : 0;
    },
    getYear() {
      return this.getUTCFullYear() - 1900;
    },
    setYear(given: number) {
      const year = Math.trunc(given);
      return this.setUTCFullYear(year >= 0 && year <= 99 ? 1900 + year : year);
    },
    toString() {
      return formatInUtc(this, (day, time) => `${day} ${time}`);
    },
    toDateString() {
      return formatInUtc(this, (day) => day);
    },
    toTimeString() {
      return formatInUtc(this, (_day, time) => time);
    },
  };
}

function formatInUtc(date: Date, join: (day: string, time: string) => string): string {
  if (Number.isNaN(date.getTime())) return "Invalid Date";
  const [weekday, day, month, year, time] = date.toUTCString().split(/,? /u);
  return join(`${weekday} ${month} ${day} ${year}`, `${time} ${UTC_SUFFIX}`);
}

/** Whether the constructor of `Date` would parse `value`. It does so with any object whose primitive value is a text. */
function isReadAsText(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return typeof value === "string";
  const isDate = Object.prototype.toString.call(value) === "[object Date]";
  return !isDate && typeof (((value as unknown as number) + 0) as unknown) === "string";
}

/** Adds the zone UTC to a text that `Date.parse` would read as local time. */
function withZone(text: string): string {
  if (ISO_DATE.test(text)) return text;
  if (ISO_LOCAL_TIME.test(text)) return `${text}Z`;
  const bare = withoutComments(text);
  const from = (first: RegExp): string => (first.test(bare) ? bare.slice(bare.search(first)) : "");
  return ZONE_NAME.test(from(/\d/u)) || OFFSET.test(from(/:/u)) ? text : `${bare} Z`;
}

/** V8 skips what is in parentheses, which may be nested or left open. It stops at a null character. */
function withoutComments(text: string): string {
  let bare = "";
  let depth = 0;
  for (const character of text.split("\0", 1)[0]!) {
    if (depth === 0) bare += character === "(" ? "()" : character;
    if (character === "(") depth++;
    else if (character === ")" && depth > 0) depth--;
  }
  return bare;
}
