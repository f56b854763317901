import { argument, type Signature } from "@quorate/base";
import { addend, callOptions, count, expected, key, lifetimeOptions, range, revision } from "./argument-rules.ts";
import type { Kv } from "./kv.ts";

const { anyOf, callback, flag, nullable, oneOf, options, text, textOrBytes } = argument;

const readOptions = {
  ...callOptions,
  level: oneOf("linearizable", "lease", "session", "stale"),
  at: argument.wholeNumber(1, 1023),
  atRevision: revision,
};
const pageOptions = { ...readOptions, limit: count, after: text(), descending: flag, keysOnly: flag };

/** Rules for the arguments of each method of `Kv`. Null if the method has none. */
export const KV_ARGUMENTS: { readonly [K in keyof Kv]: Signature | null } = {
  put: { key, value: textOrBytes, options: options({ ...callOptions, ...lifetimeOptions, previous: flag }) },
  touch: { key, options: options({ ...callOptions, ...lifetimeOptions }) },
  get: { key, options: options(readOptions) },
  read: { key, options: options(readOptions) },
  delete: { key, options: options({ ...callOptions, previous: flag }) },
  deleteRange: { range, options: options({ ...callOptions, previous: flag, limit: count }) },
  range: { range, options: options(pageOptions) },
  scan: { range, options: options(pageOptions) },
  count: { range, options: options(readOptions) },
  compareAndSet: {
    key,
    expected,
    value: nullable(textOrBytes),
    options: options({ ...callOptions, ...lifetimeOptions }),
  },
  increment: { key, by: addend, options: options(callOptions) },
  append: { key, tail: textOrBytes, options: options(callOptions) },
  transaction: null,
  watch: {
    range,
    options: options({
      ...callOptions,
      fromRevision: revision,
      previous: flag,
      keysOnly: flag,
      only: oneOf("puts", "deletes"),
      progress: flag,
    }),
  },
  follow: { range: anyOf(text(), range), options: options({ onChange: callback, signal: argument.abortSignal }) },
  compact: { revision, options: options(callOptions) },
  status: { options: options(readOptions) },
};
