import { argument, asWrite, type Signature } from "@quorate/base";
import { CALL_OPTIONS, READ_OPTIONS } from "@quorate/machine";
import {
  DELAY_MS_MAX,
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  LISTED_LOCKS_MAX,
  LOCK_NAME_LENGTH_MAX,
  PERMITS_MAX,
  REASON_LENGTH_MAX,
  VALUE_BYTES_MAX,
  LOCKS_PER_REQUEST_MAX,
} from "../machine/limits.ts";
import type { LockClient } from "./lock-client.ts";
import { requestIdRule as requestId } from "./request-id.ts";

const { anyOf, anything, callback, duration, flag, knownFields, listOf, optional, options, text, wholeNumber } =
  argument;

export const name: argument.ArgumentRule = text(1, LOCK_NAME_LENGTH_MAX);
const names = anyOf(name, listOf(name, 1, LOCKS_PER_REQUEST_MAX));
const permitCount = wholeNumber(1, PERMITS_MAX);
export const value: argument.ArgumentRule = argument.bytes(VALUE_BYTES_MAX);
const delayMs = wholeNumber(0, DELAY_MS_MAX);
const permits = knownFields({ take: permitCount, of: permitCount });
const queueOptions = { ...CALL_OPTIONS, delayMs, onDelayed: callback, ifAvailable: flag };
export const waitOptions: Record<string, argument.ArgumentRule> = { ...queueOptions, holdMsMax: duration };
const modeOptions = {
  shared: flag,
  mode: argument.oneOf("exclusive", "shared"),
  permits,
  value,
};
const acquireOptions = options({ ...waitOptions, ...modeOptions });
const ttlMs = wholeNumber(LEASE_TTL_MS_MIN, LEASE_TTL_MS_MAX);
const leaseOptions = knownFields({
  ...Object.fromEntries(
    Object.entries({ ...queueOptions, ...modeOptions, requestId }).map(([key, rule]) => [key, optional(rule)]),
  ),
  ttlMs,
});
const WORK_IN_TRANSACT =
  "Remove it. So that the work under the lock takes effect once, do it within q.transact(run, { idempotencyKey, request })";

/** The rules that also hold for leases over HTTP and in the shell. */
export const LEASE_RULES: Readonly<
  Record<"name" | "names" | "ttlMs" | "permits" | "delayMs" | "requestId", argument.ArgumentRule>
> = { name, names, ttlMs, permits, delayMs, requestId };

export const LOCK_CLIENT_ARGUMENTS: Signature = {
  caller: argument.fields({}),
  clock: argument.fields({}),
  options: options({ drift: anything, owner: text(), drawSecret: callback }),
};

/** Argument checks for each method of `LockClient`. */
export const LOCK_ARGUMENTS: { readonly [K in keyof LockClient]: Signature } = {
  acquire: asWrite({ names, options: acquireOptions }, WORK_IN_TRANSACT),
  tryAcquire: asWrite({ names, options: acquireOptions }, WORK_IN_TRANSACT),
  withLock: asWrite({ names, work: callback, options: acquireOptions }, WORK_IN_TRANSACT),
  lease: asWrite({ names, options: leaseOptions }, "Pass a random UUID as requestId instead"),
  extend: { id: text(1), options: options({ ...CALL_OPTIONS, ttlMs }) },
  release: { id: text(1), options: options(CALL_OPTIONS) },
  withdraw: {
    names,
    options: knownFields({
      requestId,
      value: optional(value),
      timeoutMs: optional(duration),
      signal: optional(argument.abortSignal),
    }),
  },
  describe: { name, options: options(READ_OPTIONS) },
  list: {
    options: options({
      ...READ_OPTIONS,
      prefix: text(0, LOCK_NAME_LENGTH_MAX),
      after: text(0, LOCK_NAME_LENGTH_MAX),
      limit: wholeNumber(1, LISTED_LOCKS_MAX),
    }),
  },
  validate: { name, token: (token) => (typeof token === "number" ? "" : "a number"), options: options(READ_OPTIONS) },
  forceRelease: {
    name,
    options: knownFields({
      reason: text(0, REASON_LENGTH_MAX),
      token: optional(wholeNumber(0)),
      allHolders: optional(flag),
      now: optional(flag),
      timeoutMs: optional(duration),
      signal: optional(argument.abortSignal),
    }),
  },
  audit: { options: options(READ_OPTIONS) },
};
