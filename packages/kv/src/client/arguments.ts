import { argument, asWrite, type Signature } from "@quorate/base";
import { CALL_OPTIONS, READ_OPTIONS } from "@quorate/machine";
import {
  addend,
  count,
  deletedRange,
  expected,
  key,
  PAGE_OPTIONS,
  range,
  revision,
  writeOptions,
} from "./argument-rules.ts";
import type { Kv } from "./kv.ts";

const { anyOf, callback, flag, nullable, oneOf, options, text, textOrBytes } = argument;

const readOptions = { ...READ_OPTIONS, atRevision: revision };
const pageOptions = { ...readOptions, ...PAGE_OPTIONS, allowMixedRevisions: flag };

export const WATCH_OPTIONS: Signature = {
  ...CALL_OPTIONS,
  fromRevision: revision,
  previous: flag,
  keysOnly: flag,
  only: oneOf("puts", "deletes"),
  progress: flag,
};

/** Rules for the arguments of each method of `Kv`. Null if the method has none. */
export const KV_ARGUMENTS: { readonly [K in keyof Kv]: Signature | null } = {
  put: asWrite({ key, value: textOrBytes, options: writeOptions({ ...CALL_OPTIONS, previous: flag }) }),
  touch: asWrite({ key, options: writeOptions(CALL_OPTIONS) }),
  get: { key, options: options(readOptions) },
  read: { key, options: options(readOptions) },
  delete: { key, options: options({ ...CALL_OPTIONS, previous: flag }) },
  deleteRange: { range: deletedRange, options: options({ ...CALL_OPTIONS, previous: flag, limit: count }) },
  range: { range, options: options(pageOptions) },
  scan: { range, options: options(pageOptions) },
  count: { range, options: options(readOptions) },
  compareAndSet: asWrite({
    key,
    expected,
    value: nullable(textOrBytes),
    options: writeOptions(CALL_OPTIONS),
  }),
  increment: asWrite({ key, by: addend, options: options(CALL_OPTIONS) }),
  append: asWrite({ key, tail: textOrBytes, options: options(CALL_OPTIONS) }),
  transaction: asWrite({}),
  watch: { range, options: options(WATCH_OPTIONS) },
  follow: { range: anyOf(text(), range), options: options({ onChange: callback, signal: argument.abortSignal }) },
  compact: { revision, options: options(CALL_OPTIONS) },
  status: { options: options(READ_OPTIONS) },
};
