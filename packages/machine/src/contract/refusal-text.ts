/**
 * A refusal is stored and sent as one text of at most 1,000 characters: in a session's result, in the abort of a
 * transaction, in a run record and in an error frame. Its code and data end that text:
 *
 *     REASON  U+FFFE  BASE64(CBOR([code, data]))
 *
 * Only the last U+FFFE counts. A reason that contains one gets another, so a user's text never passes for a code.
 */
import {
  bundledCbor,
  encodeCbor,
  QuorateError,
  type QuorateErrorOptions,
  type Refusal,
  REFUSAL_OF_DETAIL,
} from "@quorate/base";
import { clipReason, findCodeAndData, findRefusal, REASON_LENGTH_MAX, reasonInMessage } from "./refuse.ts";

const SEPARATOR = "\uFFFE";
const TAIL = /\uFFFE((?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?)$/u;
const DATA_BYTES_MAX = 400;

/**
 * Returns the text of the refusal that `refuse` has thrown; null if `thrown` is something else.
 *
 * @throws TypeError if its code or data are invalid.
 */
export function refusalTextOf(thrown: unknown): string | null {
  const reason = findRefusal(thrown);
  if (reason === null) return null;
  const refusal = findCodeAndData(thrown);
  return refusal === undefined ? reason : joinRefusal(reason, refusal);
}

function joinRefusal(reason: string, refusal: Refusal | null): string {
  if (refusal === null && !reason.includes(SEPARATOR)) return reason;
  const tail = SEPARATOR + (refusal === null ? "" : encodeTail(refusal));
  return clipReason(reason.slice(0, REASON_LENGTH_MAX - tail.length)) + tail;
}

function encodeTail({ code, data }: Refusal): string {
  const { length } = encodeCbor(data);
  if (length > DATA_BYTES_MAX)
    throw new TypeError(`refuse: the data of "${code}" have ${length} bytes, and ${DATA_BYTES_MAX} are allowed.`);
  return btoa(String.fromCharCode(...encodeCbor([code, data])));
}

/** Splits a text of `refusalTextOf`. */
export function splitRefusal(text: string): readonly [reason: string, refusal: Refusal | null] {
  const match = TAIL.exec(text);
  if (match === null || bundledCbor.decode === null) return [text, null];
  const reason = text.slice(0, match.index);
  if (match[1] === "") return [reason, null];
  try {
    const [code, data] = bundledCbor.decode(Uint8Array.from(atob(match[1]!), (each) => each.charCodeAt(0))) as [
      string,
      unknown,
    ];
    return [reason, data === undefined ? { code } : { code, data }];
  } catch {
    // Under an older log version, nothing follows a user's own U+FFFE.
    return [text, null];
  }
}

/** Returns the whole text of a `REFUSED` error, whether a node has made it or `refusedError`. */
export function refusalTextOfError({ detail, message, refused }: QuorateError): string {
  const reason = detail["reason"];
  if (reason === undefined) return reasonInMessage(message);
  if (refused !== undefined) return reason + SEPARATOR + encodeTail(refused);
  return String(reason).includes(SEPARATOR) ? reason + SEPARATOR : String(reason);
}

/**
 * Returns the error that a user gets for the text of a refusal. Its message begins with the reason.
 *
 * @param subject - what was refused, as the start of a sentence.
 */
export function refusedError(text: string, subject: string, options: QuorateErrorOptions): QuorateError {
  const [words, refusal] = splitRefusal(text);
  const start = words === "" ? "" : /[.!?]$/u.test(words) ? `${words} ` : `${words}. `;
  const fullDetail = { ...options.detail, reason: words };
  if (refusal !== null) Object.defineProperty(fullDetail, REFUSAL_OF_DETAIL, { value: refusal });
  return new QuorateError("REFUSED", `${start}${subject} was refused.`, { ...options, detail: fullDetail });
}
