import {
  argument,
  encodeCbor,
  type LiteralHint,
  QuorateError,
  reasonOf,
  type RequiresEncodable,
  SizeExceeded,
} from "@quorate/base";
import type { DELETE_STATE } from "@quorate/machine";
import { ACTOR_KEY_LENGTH_MAX, NAME_LENGTH_MAX, VALUE_BYTES_MAX } from "./limits.ts";

/** What the functions of an actor get besides their data. */
export interface ActorContext {
  readonly key: string;
  /** The fencing token. It is higher each time that a worker loads the actor. */
  readonly token: number;
  /** Aborts when the function must stop: its time is over, or another worker may get the actor. */
  readonly signal: AbortSignal;
}

/** The context of `handle`. */
export interface HandleContext<Resource> extends ActorContext {
  /** The same for all attempts of one call, and for no other call. Use it as an idempotency key. */
  readonly callId: string;
  /** What `load` returned. */
  readonly resource: Resource;
}

/**
 * The argument of {@link actor}. States, messages and results are values as in `fromReducer`, of up to 1 MiB.
 *
 * @typeParam Next - what `handle` may return as the next state.
 */
export interface ActorFunctions<State, Message, Result, Resource = undefined, Next = State> {
  /** 1 to 64 characters, without a slash. */
  readonly name: string;
  /** The state of each key that has no stored state. */
  readonly initial: State;
  /**
   * Returns the next state and the result. An equal state saves nothing, and `DELETE_STATE` deletes the stored state.
   * If it throws, the call fails with `ACTOR_FAILED`, and the state stays as it was. It may run more than once for
   * one call, but only one run changes the state.
   */
  handle(
    state: State,
    message: Message,
    context: HandleContext<Resource>,
  ):
    | readonly [State | typeof DELETE_STATE, Result]
    | readonly [Next, Result]
    | Promise<readonly [State | typeof DELETE_STATE, Result]>
    | Promise<readonly [Next, Result]>;
  /** Runs before the first message that a worker handles for a key, for instance to open a connection. */
  load?(state: State, context: ActorContext): Resource | Promise<Resource>;
  /** Runs when the worker gives a key up, if `load` has succeeded. It does not run if the worker dies. */
  unload?(resource: Resource, context: ActorContext): void | Promise<void>;
  /** The time limit of each of the three functions, in milliseconds. The default is 10,000. */
  readonly timeoutMs?: number;
}

/** A kind of actor, made by {@link actor}. */
export interface ActorDefinition<State, Message, Result, Resource = undefined> {
  readonly name: string;
  readonly functions: ActorFunctions<State, Message, Result, Resource>;
  readonly timeoutMs: number;
  /** The encoded initial state. */
  readonly initial: Uint8Array;
}

/** Any kind of actor. */
export type AnyActor = ActorDefinition<unknown, unknown, unknown, unknown>;

const TIMEOUT_MS = 10_000;
const { anything, callback, fields, knownFields, optional, text, wholeNumber } = argument;

export const ACTOR_NAME_RULE: argument.ArgumentRule = argument.pathPart(NAME_LENGTH_MAX);
const functionRules = {
  name: ACTOR_NAME_RULE,
  initial: anything,
  handle: callback,
  load: optional(callback),
  unload: optional(callback),
  timeoutMs: optional(wholeNumber(1)),
};

export const KEY_RULE: argument.ArgumentRule = text(1, ACTOR_KEY_LENGTH_MAX);
export const ACTOR_RULE: argument.ArgumentRule = (value) =>
  fields({ name: ACTOR_NAME_RULE, functions: fields(functionRules) })(value) === ""
    ? ""
    : "a value that actor() returned";

/**
 * Defines a kind of actor: for each key, one worker at a time handles its messages, and may do I/O.
 *
 * @throws QuorateError `BAD_OPTION`, or `TOO_LARGE` for a large `initial`.
 * @example
 * ```ts
 * import { actor, connect } from "quorate";
 *
 * const counters = actor({ name: "counters", initial: 0, handle: (count, by: number) => [count + by, count + by] });
 * await connect().actor(counters).at("ann").call(1);
 * ```
 */
export function actor<State, Message, Result, Resource = undefined>(
  functions: ActorFunctions<State, Message, Result, Resource, State | LiteralHint<State>> &
    RequiresEncodable<[State, Message, Result]>,
): ActorDefinition<State, Message, Result, Resource> {
  argument.checkArguments("actor", { definition: knownFields(functionRules) }, arguments);
  const { name, timeoutMs = TIMEOUT_MS } = functions;
  const initial = encodeValue(functions.initial, `The initial state of the actor "${name}"`, "BAD_OPTION");
  return { name, functions: functions as ActorFunctions<State, Message, Result, Resource>, timeoutMs, initial };
}

/** Encodes a user's value. Throws `TOO_LARGE`, or `code` if it has a part that cannot be encoded. */
export function encodeValue(
  value: unknown,
  what: string,
  code: "BAD_OPTION" | "BAD_COMMAND" | "ACTOR_FAILED",
): Uint8Array {
  try {
    return encodeCbor(value, VALUE_BYTES_MAX);
  } catch (cause) {
    if (cause instanceof SizeExceeded)
      throw new QuorateError("TOO_LARGE", `${what} has more than ${VALUE_BYTES_MAX} bytes. Split it.`, {
        outcome: "not-applied",
      });
    throw new QuorateError(code, `${what} is invalid: ${reasonOf(cause)}`, { outcome: "not-applied", cause });
  }
}

/** Returns the key under which the machine stores an actor. */
export function storedKeyOf(name: string, key: string): string {
  return `${name}/${key}`;
}

/** Names an actor in messages. */
export function nameActor(name: string, key: string): string {
  return `${JSON.stringify(key)} of the actor "${name}"`;
}
