/** The messages of `quorate.app`. */
import { type Check, checkInt, checkNullable, checkText, checkTuple, IDEMPOTENCY_KEY_LENGTH_MAX } from "@quorate/base";

/** `deploy` is that of the room that has sent the call; 0 for a client. */
export type AppCall = readonly [method: string, input: unknown, deploy: number, idempotencyKey?: string];
/** Null reads the state. */
export type AppQuery = readonly [query: string, input: unknown] | null;
export type AppAnswer = { readonly value: unknown } | { readonly refusal: string };

const checkName = checkText(Infinity);
const anything = (value: unknown): unknown => value;

const checkDeploy = checkInt(0, Number.MAX_SAFE_INTEGER);
const checkPlainCall = checkTuple(checkName, anything, checkDeploy);
const checkCallWithKey = checkTuple(checkName, anything, checkDeploy, checkText(IDEMPOTENCY_KEY_LENGTH_MAX));

export const checkCall: Check<AppCall> = (value) =>
  Array.isArray(value) && value.length === 4 ? checkCallWithKey(value) : checkPlainCall(value);
export const checkQuery: Check<AppQuery> = checkNullable(checkTuple(checkName, anything));
