/** The messages of `quorate.app`. */
import { type Check, checkInt, checkNullable, checkText, checkTuple } from "@quorate/base";

/** `deploy` is that of the room that has sent the call; 0 for a client. */
export type AppCall = readonly [method: string, input: unknown, deploy: number];
/** Null reads the state. */
export type AppQuery = readonly [query: string, input: unknown] | null;
export type AppAnswer = { readonly value: unknown } | { readonly refusal: string };

const checkName = checkText(Infinity);
const anything = (value: unknown): unknown => value;

export const checkCall: Check<AppCall> = checkTuple(checkName, anything, checkInt(0, Number.MAX_SAFE_INTEGER));
export const checkQuery: Check<AppQuery> = checkNullable(checkTuple(checkName, anything));
