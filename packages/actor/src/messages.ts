/** What a caller and a worker exchange: one request and one reply, each a CBOR map. */
import {
  cbor,
  checkBoolean,
  type Code,
  type Codec,
  decodeCbor,
  encodeCbor,
  expectTuple,
  isCode,
  expectBytes,
  expectInt,
  expectObject,
  expectText,
  joinRefusal,
  refusalFields,
  type RefusalFields,
  splitRefusal,
} from "@quorate/base";
import { KEY_RULE } from "./definition.ts";
import { NAME_LENGTH_MAX, PASS_LENGTH_MAX, URL_LENGTH_MAX, VALUE_BYTES_MAX } from "./limits.ts";
import { checkCallId, expectCount } from "./machine/command.ts";
import type { CallId } from "./machine/results.ts";

export const MESSAGE_FORMAT = 1;
export const REQUEST_BYTES_MAX: number = VALUE_BYTES_MAX + 4096;

export interface CallRequest {
  readonly format: typeof MESSAGE_FORMAT;
  readonly actor: string;
  readonly key: string;
  readonly call: CallId;
  /** Whether an earlier copy may have run, or may still run. */
  readonly isRepeat: boolean;
  /** How long the caller waits for this reply. */
  readonly waitMs: number;
  readonly message: Uint8Array;
  /** The URL of a worker that has not answered this call, or that cannot activate the actor. */
  readonly unreachable?: string;
  /** The first choice among the workers that the caller knows and reaches (actor rule 7). Empty in a probe. */
  readonly prefers: string;
  /** The cluster of the caller (actor rule 6). Missing while the caller does not know it. */
  readonly clusterId?: number;
  /** Proves the caller's right (actor rule 9). Missing until this worker has demanded one. */
  readonly pass?: string;
}

export type CallReply =
  | { readonly kind: "result"; readonly result: Uint8Array }
  | { readonly kind: "redirect"; readonly url: string }
  /** The actor cannot tell whether it has saved a call with this stamp, or the stamp is far ahead. */
  | { readonly kind: "stamp"; readonly stampMs: number }
  | Refusal;

export interface Refusal {
  /** `retry`: this worker cannot serve the call now. `failed` is final. */
  readonly kind: "retry" | "failed";
  readonly code: Code;
  readonly reason: string;
  /** What the actor has passed to `refuse`. */
  readonly refusal?: RefusalFields;
  readonly mayBeSaved: boolean;
  /**
   * The worker has `failed` to activate the actor for this call, or has `deferred` the attempt after an earlier failure
   * (actor rule 8).
   */
  readonly activation?: "failed" | "deferred";
  /** The caller may repeat the call with a new pass (actor rule 9). */
  readonly needsPass?: true;
}

export const requestCodec: Codec<CallRequest> = cbor((value) => {
  const fields = expectObject(value);
  expectInt(fields.format, MESSAGE_FORMAT, MESSAGE_FORMAT);
  const expectedKey = KEY_RULE(fields.key);
  if (expectedKey !== "") throw new TypeError(`expected as the key ${expectedKey}`);
  return {
    format: MESSAGE_FORMAT,
    actor: expectText(fields.actor, NAME_LENGTH_MAX),
    key: fields.key as string,
    call: checkCallId(fields.call),
    isRepeat: checkBoolean(fields.isRepeat),
    waitMs: expectCount(fields.waitMs),
    message: expectBytes(fields.message, VALUE_BYTES_MAX),
    ...(fields.unreachable === undefined ? {} : { unreachable: expectText(fields.unreachable, URL_LENGTH_MAX) }),
    prefers: expectText(fields.prefers, URL_LENGTH_MAX),
    ...(fields.clusterId === undefined ? {} : { clusterId: expectCount(fields.clusterId) }),
    ...(fields.pass === undefined ? {} : { pass: expectText(fields.pass, PASS_LENGTH_MAX) }),
  };
});

export const replyCodec: Codec<CallReply> = { encode: encodeReply, decode: (bytes) => checkReply(decodeCbor(bytes)) };

/** Callers of 0.9.0 ignore `refusal`, and find the code and data at the end of `reason`. */
function encodeReply(reply: CallReply): Uint8Array {
  if (reply.kind !== "failed" || reply.refusal === undefined) return encodeCbor(reply);
  const { refusal } = reply;
  return encodeCbor({ ...reply, reason: joinRefusal(refusal), refusal: [refusal.reason, refusal.codeAndData] });
}

/** Workers of 0.9.0 send a refusal only as text. */
function checkReasons({
  code,
  reason,
  refusal,
}: Readonly<Record<string, unknown>>): Pick<Refusal, "reason" | "refusal"> {
  const text = expectText(reason, VALUE_BYTES_MAX);
  if (code !== "REFUSED") return { reason: text };
  const pair = refusal === undefined ? null : expectTuple(refusal, 2);
  const fields =
    pair === null ? splitRefusal(text) : refusalFields(expectText(pair[0], VALUE_BYTES_MAX), expectBytes(pair[1]));
  return { reason: fields.reason, refusal: fields };
}

function checkReply(value: unknown): CallReply {
  const fields = expectObject(value);
  const { kind, activation } = fields;
  switch (kind) {
    case "result":
      return { kind, result: expectBytes(fields.result, VALUE_BYTES_MAX) };
    case "redirect":
      return { kind, url: expectText(fields.url, URL_LENGTH_MAX) };
    case "stamp":
      return { kind, stampMs: expectCount(fields.stampMs) };
    case "retry":
    case "failed":
      return {
        kind,
        // A newer worker may have more codes.
        code: isCode(fields.code) ? fields.code : "ACTOR_FAILED",
        ...checkReasons(fields),
        mayBeSaved: checkBoolean(fields.mayBeSaved),
        ...(activation === "failed" || activation === "deferred" ? { activation } : {}),
        ...(fields.needsPass === true ? { needsPass: true } : {}),
      };
    default:
      throw new TypeError("expected a reply of a worker");
  }
}
