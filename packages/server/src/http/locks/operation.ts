/** What the operations of docs/reference/locks.openapi.yaml have in common. */
import type { argument } from "@quorate/base";
import type { Quorate } from "@quorate/sdk";
import { checkFields } from "./check-fields.ts";

/** For how long a request that does not wait for a lock waits for the cluster. That covers several elections. */
export const ANSWER_MS = 5_000;
export const WAIT_MS_MAX = 300_000;
export const CALL_OPTIONS: { readonly timeoutMs: number } = { timeoutMs: ANSWER_MS };
export const REPEAT = "Repeat the request, best at another node.";

export interface ObserveOptions {
  readonly knownToken: number;
  readonly waitMs: number;
  readonly signal: AbortSignal;
}

export interface CallContext {
  readonly defaultOwner: string;
  /** Empty if the caller has no token. */
  readonly tokenName: string;
  /** Ends the wait for a lock. Only a call that waits has it. */
  readonly signal: AbortSignal | undefined;
  /** See `LockObservers`. */
  readonly observers: { observe(quorate: Quorate, lock: string, options: ObserveOptions): Promise<object> };
}

export interface CallResult {
  readonly body: object;
  /** Gives up the lease that this reply tells of. It must be called if the reply is not sent. */
  readonly decline?: (() => Promise<unknown>) | undefined;
}

/** A request whose fields are valid. */
export interface LockCall {
  /** The caller needs the right to each of them. */
  readonly locks: readonly string[];
  readonly waits: boolean;
  readonly repeatAdvice: string;
  run(quorate: Quorate, context: CallContext): Promise<CallResult>;
}

export interface Operation {
  readonly method: "GET" | "POST";
  /** Throws if a field is missing, unknown or invalid. */
  parse(input: unknown): LockCall;
}

export function operation<Fields>(
  method: Operation["method"],
  rules: Readonly<Record<keyof Fields, argument.ArgumentRule>>,
  createCall: (fields: Fields) => LockCall,
): Operation {
  return { method, parse: (input) => createCall(checkFields(input, rules) as Fields) };
}
