import { argument, type Signature } from "@quorate/base";
import {
  DELAY_MS_MAX,
  LISTED_LOCKS_MAX,
  LOCK_NAME_LENGTH_MAX,
  PERMITS_MAX,
  REASON_LENGTH_MAX,
  VALUE_BYTES_MAX,
  LOCKS_PER_CLAIM_MAX,
} from "../machine/limits.ts";
import type { LockClient } from "./lock-client.ts";

const { anyOf, callback, duration, fields, flag, listOf, oneOf, optional, options, text, wholeNumber } = argument;

const name = text(1, LOCK_NAME_LENGTH_MAX);
const names = anyOf(name, listOf(name, 1, LOCKS_PER_CLAIM_MAX));
const callOptions = { timeoutMs: duration, signal: argument.abortSignal };
const readOptions = {
  ...callOptions,
  level: oneOf("linearizable", "lease", "session", "stale"),
  at: wholeNumber(1, 1023),
};
const permitCount = wholeNumber(1, PERMITS_MAX);
const acquireOptions = options({
  ...callOptions,
  shared: flag,
  permits: fields({ take: permitCount, of: permitCount }),
  delayMs: wholeNumber(0, DELAY_MS_MAX),
  value: argument.bytes(VALUE_BYTES_MAX),
  onDelayed: callback,
});

/** Argument checks for each method of `LockClient`. */
export const LOCK_ARGUMENTS: { readonly [K in keyof LockClient]: Signature } = {
  acquire: { names, options: acquireOptions },
  tryAcquire: { names, options: acquireOptions },
  withLock: { names, work: callback, options: acquireOptions },
  describe: { name, options: options(readOptions) },
  list: {
    options: options({
      ...readOptions,
      prefix: text(0, LOCK_NAME_LENGTH_MAX),
      after: text(0, LOCK_NAME_LENGTH_MAX),
      limit: wholeNumber(1, LISTED_LOCKS_MAX),
    }),
  },
  validate: { name, token: (value) => (typeof value === "number" ? "" : "a number"), options: options(readOptions) },
  forceRelease: {
    name,
    options: fields({
      reason: text(0, REASON_LENGTH_MAX),
      token: optional(wholeNumber(0)),
      now: optional(flag),
      timeoutMs: optional(duration),
      signal: optional(argument.abortSignal),
    }),
  },
  audit: { options: options(readOptions) },
};
