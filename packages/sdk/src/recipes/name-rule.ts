import { argument } from "@quorate/base";

const textRule = argument.text(1, 128);

/**
 * Accepts the name of a queue, rate limit or service. The name must not contain a slash. Otherwise
 * the keys of a queue `a/b` would be among the keys of the queue `a`.
 */
export const NAME_RULE: argument.ArgumentRule = (value) =>
  textRule(value) === "" && !(value as string).includes("/") ? "" : "a string of 1 to 128 characters without a slash";

/** A recipe also takes a connection that a user has made by hand. */
export const QUORATE_RULE: argument.ArgumentRule = (value) =>
  typeof (value as { readonly kv?: unknown } | null | undefined)?.kv === "object" ? "" : "what connect() has returned";
