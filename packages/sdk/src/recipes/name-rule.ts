import { argument } from "@quorate/base";

const textRule = argument.text(1, 128);

/**
 * Accepts the name of a queue, rate limit or service. The name must not contain a slash. Otherwise
 * the keys of a queue `a/b` would be among the keys of the queue `a`.
 */
export const NAME_RULE: argument.ArgumentRule = (value) =>
  textRule(value) === "" && !(value as string).includes("/") ? "" : "a string of 1 to 128 characters without a slash";
