/**
 * A refusal as fields, and as the text that logs store.
 *
 * A session's result, the abort of a transaction and a run record hold a refusal as one text of at most 1,000
 * characters. Clients and actor callers of 0.9.0 also expect it in this form. Its code and data end that text:
 *
 *     REASON  U+FFFE  BASE64(CBOR([code, data]))
 *
 * Only the last U+FFFE counts. A reason that contains one gets another, so a user's text never passes for a code.
 */
import { bundledCbor } from "./value/bundled-cbor.ts";

/** What was passed to `refuse` besides the reason. */
export interface Refusal {
  /** For the caller's program: 1 to 64 letters, digits and `_.-`. */
  readonly code: string;
  /** Any value that `encodeCbor` supports, with up to 400 encoded bytes. */
  readonly data?: unknown;
}

/** Both arguments of `refuse`. */
export interface RefusalFields {
  readonly reason: string;
  /** The CBOR of `[code, data]`; empty if there is no code. Nodes forward these bytes unchanged. */
  readonly codeAndData: Uint8Array;
  /** The decoded `codeAndData`. Null if there is no code, or if the program is bundled without a CBOR decoder. */
  readonly refused: Refusal | null;
}

/** In the message of a node's `REFUSED` error, the reason follows these words. Clients of 0.9.0 look for them. */
export const REFUSAL_MARK = "the machine refused it: ";

const SEPARATOR = "\uFFFE";
const TAIL = /\uFFFE((?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?)$/u;

/** @throws if `codeAndData` is neither empty nor the CBOR of `[code, data]`. */
export function refusalFields(reason: string, codeAndData: Uint8Array = new Uint8Array(0)): RefusalFields {
  if (codeAndData.length === 0 || bundledCbor.decode === null) return { reason, codeAndData, refused: null };
  const pair = bundledCbor.decode(codeAndData);
  if (!Array.isArray(pair) || typeof pair[0] !== "string")
    throw new TypeError("expected the code and data of a refusal");
  const [code, data] = pair as [string, unknown];
  return { reason, codeAndData, refused: data === undefined ? { code } : { code, data } };
}

/** Returns what follows the reason in the text of a refusal. */
export function refusalTail({ reason, codeAndData }: Pick<RefusalFields, "reason" | "codeAndData">): string {
  return codeAndData.length > 0 || reason.includes(SEPARATOR) ? SEPARATOR + codeAndData.toBase64() : "";
}

/** Encodes a refusal as one text. */
export function joinRefusal(refusal: RefusalFields): string {
  return refusal.reason + refusalTail(refusal);
}

/** Decodes the text of a refusal. */
export function splitRefusal(text: string): RefusalFields {
  const match = TAIL.exec(text);
  if (match === null) return refusalFields(text);
  try {
    return refusalFields(text.slice(0, match.index), Uint8Array.fromBase64(match[1]!));
  } catch {
    // Under an older log version, nothing follows a user's own U+FFFE.
    return refusalFields(text);
  }
}

/** Returns the text of the refusal in a message that code of 0.9.0 has made, or the whole message if it has no mark. */
export function refusalTextIn(message: string): string {
  const start = message.indexOf(REFUSAL_MARK);
  return start < 0 ? message : message.slice(start + REFUSAL_MARK.length);
}
