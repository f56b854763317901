import { argument, type Signature } from "@quorate/base";
import { type Caller, KEY_LENGTH_MAX } from "@quorate/machine";
import type { Client } from "./client-interface.ts";
import type { GroupCallers } from "./groups/group-callers.ts";

const { abortSignal, callback, duration, fields, flag, oneOf, optional, options, text, wholeNumber } = argument;

const machine = text(1, 64);
const bytes = argument.bytes(Infinity);
const callOptions = { timeoutMs: duration, signal: abortSignal };

/** Rules that check the arguments of each method of `Caller`. */
export const CALLER_ARGUMENTS: { readonly [K in keyof Caller]: Signature } = {
  call: { machine, command: bytes, options: options(callOptions) },
  read: {
    machine,
    query: bytes,
    options: options({
      ...callOptions,
      level: oneOf("linearizable", "lease", "session", "stale"),
      at: wholeNumber(1, 1023),
    }),
  },
  watch: { machine, request: callback, options: options({ ...callOptions, newestOnly: flag }) },
  settle: {
    request: fields({ session: wholeNumber(0), number: wholeNumber(1), group: optional(wholeNumber(1)) }),
    options: options(callOptions),
  },
  session: { options: options(callOptions) },
};

/** Rules that check the arguments of each method of `GroupCallers`. */
export const GROUPS_ARGUMENTS: { readonly [K in keyof GroupCallers]: Signature } = {
  callerOf: { machine, key: text(1, KEY_LENGTH_MAX), options: options({ endsWithClient: flag }) },
  callersOf: { machine, options: options(callOptions) },
  locate: { machine, key: text(1, KEY_LENGTH_MAX), options: options(callOptions) },
};

/** Rules that check the arguments of each method of `Client`. Null if the method has none. */
export const CLIENT_ARGUMENTS: { readonly [K in keyof Omit<Client, "groups">]: Signature | null } = {
  ...CALLER_ARGUMENTS,
  status: { endpoint: text(1), options: options(callOptions) },
  changeMembers: {
    endpoint: text(1),
    change: fields({ action: oneOf("add", "remove", "transfer"), node: wholeNumber(1, 1023), force: flag }),
    options: options(callOptions),
  },
  activateVersions: { endpoint: text(1), force: flag, options: options(callOptions) },
  snapshotPart: {
    endpoint: text(1),
    place: fields({ slot: wholeNumber(0), position: wholeNumber(0), minRevision: wholeNumber(0) }),
    options: options(callOptions),
  },
  askNode: {
    endpoint: argument.nullable(text(1)),
    topic: text(1, 64),
    content: bytes,
    options: options(callOptions),
  },
  endpoints: null,
  close: null,
  [Symbol.asyncDispose]: null,
};
