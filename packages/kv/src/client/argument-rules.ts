import { argument, type ArgumentRule, type Signature } from "@quorate/base";

const { anyOf, duration, fields, flag, nullable, optional, text, textOrBytes } = argument;

/** Each of these rules checks an argument that several functions of this package take. */

export const key: ArgumentRule = text(1);
export const count: ArgumentRule = argument.wholeNumber(0);
export const revision: ArgumentRule = argument.wholeNumber(0);
export const addend: ArgumentRule = optional(argument.wholeNumber(-Number.MAX_SAFE_INTEGER));
export const expected: ArgumentRule = nullable(anyOf(textOrBytes, fields({ modRevision: revision })));

const ANY_RANGE = "a range: { key }, { prefix } or { from, end }";
/**
 * Accepts the three forms of a `KvRange`. If a value has the fields of several forms, `key` takes
 * precedence over `prefix`, and `prefix` over `from`, as in `toKeyRange`.
 */
export const range: ArgumentRule = (value) => {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return ANY_RANGE;
  if ("key" in value) return fields({ key })(value);
  if ("prefix" in value) return fields({ prefix: text() })(value);
  return "from" in value ? fields({ from: text(), end: optional(text()) })(value) : ANY_RANGE;
};

/** Rules for the options that every call has. */
export const callOptions: Signature = { timeoutMs: duration, signal: argument.abortSignal };
/** Rules for the options that set how long a written key lives. */
export const lifetimeOptions: Signature = { ephemeral: flag, ttlMs: count, keepLifetime: flag };
