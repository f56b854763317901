import { argument, type ArgumentRule, type Signature } from "@quorate/base";
import type { LifetimeOptions } from "./entry.ts";

const { anyOf, anything, fields, flag, knownFields, nullable, optional, text, textOrBytes } = argument;

/** Each of these rules checks an argument that several functions of this package take. */

export const key: ArgumentRule = text(1);
export const count: ArgumentRule = argument.wholeNumber(0);
export const revision: ArgumentRule = argument.wholeNumber(0);
export const addend: ArgumentRule = optional(argument.wholeNumber(-Number.MAX_SAFE_INTEGER));
export const expected: ArgumentRule = nullable(anyOf(textOrBytes, fields({ modRevision: revision })));

const ANY_RANGE = "a range: { key }, { prefix } or { from, end }";
const KEY_RANGE = fields({ key });
const PREFIX_RANGE = fields({ prefix: text() });
const SPAN_RANGE = fields({ from: text(), end: optional(text()) });
const rangeNames = knownFields({ key: anything, prefix: anything, from: anything, end: anything });

/** Accepts the three forms of a `KvRange`. Refuses a field that would narrow the range, but has no effect in its form. */
export const range: ArgumentRule = (value) => {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return ANY_RANGE;
  const given = value as Readonly<Record<string, unknown>>;
  if (given["limit"] !== undefined) return 'a range without "limit", which belongs in the options';
  const misnamed = rangeNames(value);
  if (misnamed !== "") return misnamed;
  const form = "key" in value ? "key" : "prefix" in value ? "prefix" : null;
  if (form === null) return "from" in value ? SPAN_RANGE(value) : ANY_RANGE;
  const other = ["prefix", "from", "end"].find((name) => name !== form && given[name] !== undefined);
  if (other !== undefined) return `${ANY_RANGE}, not a mix of "${form}" and "${other}"`;
  return form === "key" ? KEY_RANGE(value) : PREFIX_RANGE(value);
};

/** Like {@link range}, but an `end` that is `undefined` must not widen a delete to all later keys. */
export const deletedRange: ArgumentRule = (value) => {
  const fault = range(value);
  if (fault !== "") return fault;
  const given = value as Readonly<Record<string, unknown>>;
  const lacksEnd = given["from"] !== undefined && "end" in given && given["end"] === undefined;
  return lacksEnd ? 'a range whose "end" is a string. To delete all keys from "from" on, leave "end" out' : "";
};

/** Rules for the options that select a page of a range. */
export const PAGE_OPTIONS: Signature = { limit: count, after: text(), descending: flag, keysOnly: flag };

/** Accepts the options of a write: how long the key lives, and `others`. */
export function writeOptions(others: Signature = {}): ArgumentRule {
  const rule = argument.options({ ttlMs: count, ephemeral: flag, keepLifetime: flag, ...others });
  return (value) => {
    const fault = rule(value);
    if (fault !== "" || value === undefined) return fault;
    const { keepLifetime = false, ephemeral = false, ttlMs = 0 } = value as LifetimeOptions;
    if (!keepLifetime || (!ephemeral && ttlMs === 0)) return "";
    return `an object with "keepLifetime" or with "${ephemeral ? "ephemeral" : "ttlMs"}", not with both`;
  };
}
