/**
 * Passes, by which a worker checks its callers with the cluster (actor rule 9).
 *
 * 1. A worker refuses a call without a valid pass, unless the cluster checks no rights.
 * 2. The caller asks any node for a pass. The node checks the caller's right, as for any other request.
 * 3. The caller repeats the call with the pass. The worker asks any node about it, which asks the node that issued it.
 *
 * Invariants:
 * - A pass is valid only for one kind of actor at one URL. So a worker can use its callers' passes nowhere else.
 * - A pass tells nothing about the token, and is valid only while the issuing node gives that token the right.
 */
import { cbor, checkOneOf, type Codec, expectObject, expectText } from "@quorate/base";
import { NAME_LENGTH_MAX, PASS_LENGTH_MAX, URL_LENGTH_MAX } from "./limits.ts";
import { ACTORS_MACHINE } from "./machine/machine.ts";

/** The node request that takes a `PassRequest`, and returns a pass. */
export const ISSUE_PASS_TOPIC = "actor-pass";
/** The node request that takes a `PassCheck`, and returns a `PassVerdict`. */
export const CHECK_PASS_TOPIC = "actor-check";

/** What a pass allows. */
export interface PassScope {
  readonly actor: string;
  readonly url: string;
}

export interface PassRequest extends PassScope {
  /** The hash of the caller's token, which the node fills in. Empty for a caller that needs no token. */
  readonly holder: string;
  /** The pass that the worker has just refused. Empty if the caller had none. */
  readonly refused: string;
}

export interface PassCheck extends PassScope {
  /** Empty if the caller has sent none. */
  readonly pass: string;
}

/** `open`: the cluster demands no passes. */
export type PassVerdict = "open" | "valid" | "invalid";

/** The service under which the workers of a kind of actor announce their URLs. In a token, it names the right to call them. */
export function serviceOf(actor: string): string {
  return `${ACTORS_MACHINE}.${actor}`;
}

export const passCodec: Codec<string> = cbor((value) => expectText(value, PASS_LENGTH_MAX));

export const passRequestCodec: Codec<PassRequest> = cbor((value) => ({
  ...checkScope(value),
  holder: expectText(expectObject(value).holder, PASS_LENGTH_MAX),
  refused: expectText(expectObject(value).refused, PASS_LENGTH_MAX),
}));

export const passCheckCodec: Codec<PassCheck> = /* @__PURE__ */ cbor((value) => ({
  ...checkScope(value),
  pass: expectText(expectObject(value).pass, PASS_LENGTH_MAX),
}));

export const passVerdictCodec: Codec<PassVerdict> = /* @__PURE__ */ cbor(
  /* @__PURE__ */ checkOneOf("open", "valid", "invalid"),
);

function checkScope(value: unknown): PassScope {
  const { actor, url } = expectObject(value);
  return { actor: expectText(actor, NAME_LENGTH_MAX), url: expectText(url, URL_LENGTH_MAX) };
}
