import { checkBytes, checkNullable, expectBytes, expectInt, expectObject, expectText } from "@quorate/base";
import { SESSION_LIMITS } from "@quorate/machine";
import { ID_LENGTH_MAX, URL_LENGTH_MAX, VALUE_BYTES_MAX } from "../limits.ts";
import type { CallId, Results } from "./results.ts";

export interface Acquire {
  readonly kind: "acquire";
  /** The id of the worker, new at each start. */
  readonly worker: string;
  readonly url: string;
  /** Each command of the owner keeps all other workers out for this long. */
  readonly leaseMs: number;
  /** The token of an owner whose session lives, but that has stopped serving; otherwise 0. */
  readonly replaces: number;
}

export interface Save {
  readonly kind: "save";
  readonly token: number;
  /** Null stands for the initial state. */
  readonly state: Uint8Array | null;
  readonly call: CallId;
  readonly result: Uint8Array;
}

export type Command = Acquire | Save | { readonly kind: "renew" | "release"; readonly token: number };

export interface Acquired {
  readonly kind: "acquired";
  readonly token: number;
  readonly state: Uint8Array | null;
  readonly results: Results;
}

export interface Owned {
  readonly kind: "owned";
  readonly url: string;
  readonly token: number;
  /** What is left of the owner's lease. */
  readonly leaseMs: number;
}

export type Result = Acquired | Owned | { readonly kind: "done" | "fenced" };

export function expectCount(value: unknown): number {
  return expectInt(value, 0, Number.MAX_SAFE_INTEGER);
}

export function checkCallId(value: unknown): CallId {
  const fields = expectObject(value);
  const number = expectCount(fields.number);
  return {
    caller: expectText(fields.caller, ID_LENGTH_MAX),
    number,
    releasedTo: expectInt(fields.releasedTo, 0, number - 1),
    stampMs: expectCount(fields.stampMs),
  };
}

const checkState = checkNullable(checkBytes(VALUE_BYTES_MAX));

export function checkCommand(value: unknown): Command {
  const fields = expectObject(value);
  const { kind } = fields;
  switch (kind) {
    case "acquire":
      return {
        kind,
        worker: expectText(fields.worker, ID_LENGTH_MAX),
        url: expectText(fields.url, URL_LENGTH_MAX),
        leaseMs: expectInt(fields.leaseMs, 1, SESSION_LIMITS.ttlMsMax),
        replaces: expectCount(fields.replaces),
      };
    case "save":
      return {
        kind,
        token: expectCount(fields.token),
        state: checkState(fields.state),
        call: checkCallId(fields.call),
        result: expectBytes(fields.result, VALUE_BYTES_MAX),
      };
    case "renew":
    case "release":
      return { kind, token: expectCount(fields.token) };
    default:
      throw new TypeError("expected the kind acquire, save, renew or release");
  }
}
