import { argument, asWrite, type Signature } from "@quorate/base";
import { KEY_LENGTH_MAX } from "@quorate/keyed";
import { CALL_OPTIONS } from "@quorate/machine";
import { bytes, CALLER_ARGUMENTS, machine } from "./caller-arguments.ts";
import type { Client } from "./client-interface.ts";
import type { GroupCallers } from "./groups/group-callers.ts";
import { CLIENT_LIMITS } from "./limits.ts";

const { anything, callback, fields, flag, knownFields, oneOf, optional, options, text, wholeNumber } = argument;

const clientRules: Signature = {
  endpoints: argument.listOf(text()),
  dial: callback,
  clock: fields({}),
  seed: anything,
  sessionTtlMs: anything,
  drift: anything,
  staysAtOneNode: anything,
  staysAtEndpoints: anything,
  onWarning: optional(callback),
  limits: options(Object.fromEntries(Object.keys(CLIENT_LIMITS).map((name) => [name, anything]))),
};
export const CREATE_CLIENT_ARGUMENTS: Signature = { options: knownFields(clientRules) };

/** Rules that check the arguments of each method of `GroupCallers`. */
export const GROUPS_ARGUMENTS: { readonly [K in keyof GroupCallers]: Signature } = {
  callerOf: { machine, key: text(1, KEY_LENGTH_MAX), options: options({ endsWithClient: flag }) },
  callersOf: { machine, options: options(CALL_OPTIONS) },
  locate: { machine, key: text(1, KEY_LENGTH_MAX), options: options(CALL_OPTIONS) },
};

/** Rules that check the arguments of each method of `Client`. Null if the method has none. */
export const CLIENT_ARGUMENTS: { readonly [K in keyof Omit<Client, "groups">]: Signature | null } = {
  ...CALLER_ARGUMENTS,
  status: { endpoint: text(1), options: options(CALL_OPTIONS) },
  changeMembers: asWrite({
    endpoint: text(1),
    change: knownFields({ action: oneOf("add", "remove", "transfer"), node: wholeNumber(1, 1023), force: flag }),
    options: options(CALL_OPTIONS),
  }),
  activateVersions: asWrite({ endpoint: text(1), force: flag, options: options(CALL_OPTIONS) }),
  snapshotPart: {
    endpoint: text(1),
    place: fields({ slot: wholeNumber(0), position: wholeNumber(0), minRevision: wholeNumber(0) }),
    options: options(CALL_OPTIONS),
  },
  askNode: asWrite({
    endpoint: argument.nullable(text(1)),
    topic: text(1, 64),
    content: bytes,
    options: options(CALL_OPTIONS),
  }),
  endpoints: null,
  close: null,
  [Symbol.asyncDispose]: null,
};
