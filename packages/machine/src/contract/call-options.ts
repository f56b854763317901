import { argument, type Signature } from "@quorate/base";
import type { CallOptions, ReadOptions } from "./caller.ts";

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** A symbol, because this option is not for users. */
export const NEEDED_REVISION: unique symbol = Symbol.for("quorate.neededRevision");

export interface RevisionReadOptions extends ReadOptions {
  /** The query is about this revision. A stale read does not prefer a near replica that lacks it. */
  readonly [NEEDED_REVISION]?: number;
}

export const IS_PATIENT: unique symbol = Symbol.for("quorate.isPatient");

export interface PatientCallOptions extends CallOptions {
  /** See `QueuedRequestId.isPatient`. */
  readonly [IS_PATIENT]?: boolean;
}

/** The rules for the fields of {@link CallOptions}. */
export const CALL_OPTIONS: Signature = { timeoutMs: argument.duration, signal: argument.abortSignal };

/** The rules for the fields of {@link ReadOptions}. */
export const READ_OPTIONS: Signature = {
  ...CALL_OPTIONS,
  level: argument.oneOf("linearizable", "lease", "session", "stale"),
  at: argument.wholeNumber(1, 1023),
};

/** Returns what a method may pass on to another public one, which would refuse the method's own options. */
export function callOptionsOf({ timeoutMs, signal }: CallOptions): CallOptions {
  const options: Writable<CallOptions> = {};
  if (timeoutMs !== undefined) options.timeoutMs = timeoutMs;
  if (signal !== undefined) options.signal = signal;
  return options;
}

/** Like {@link callOptionsOf}, for a read. */
export function readOptionsOf(given: ReadOptions): ReadOptions {
  const options: Writable<ReadOptions> = callOptionsOf(given);
  if (given.level !== undefined) options.level = given.level;
  if (given.at !== undefined) options.at = given.at;
  return options;
}
