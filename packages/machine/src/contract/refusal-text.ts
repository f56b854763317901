/** Turns what `refuse` has thrown into the text that a log stores, and a refusal into an error. */
import {
  detailWithRefusal,
  encodeCbor,
  QuorateError,
  type QuorateErrorOptions,
  type Refusal,
  REFUSAL_MARK,
  type RefusalFields,
  refusalTail,
} from "@quorate/base";
import { clipReason, findCodeAndData, findRefusal, REASON_LENGTH_MAX } from "./refuse.ts";

const DATA_BYTES_MAX = 400;

/**
 * Returns the text of the refusal that `refuse` has thrown, as `splitRefusal` reads it; null if `thrown` is something else.
 *
 * @throws TypeError if its code or data are invalid.
 */
export function refusalTextOf(thrown: unknown): string | null {
  const reason = findRefusal(thrown);
  if (reason === null) return null;
  const refusal = findCodeAndData(thrown);
  if (refusal === undefined) return reason;
  const tail = refusalTail({ reason, codeAndData: refusal === null ? new Uint8Array(0) : encodeCodeAndData(refusal) });
  return tail === "" ? reason : clipReason(reason.slice(0, REASON_LENGTH_MAX - tail.length)) + tail;
}

function encodeCodeAndData({ code, data }: Refusal): Uint8Array {
  const { length } = encodeCbor(data);
  if (length > DATA_BYTES_MAX)
    throw new TypeError(`refuse: the data of "${code}" have ${length} bytes, and ${DATA_BYTES_MAX} are allowed.`);
  return encodeCbor([code, data]);
}

/** Returns the error with which a node answers a query that its machine has refused. */
export function refusedQueryError(refusal: RefusalFields): QuorateError {
  const detail = detailWithRefusal({}, refusal);
  return new QuorateError("REFUSED", REFUSAL_MARK + refusal.reason, { outcome: "not-applied", detail });
}

/**
 * Returns the error that a user gets for a refusal. Its message begins with the reason.
 *
 * @param subject - what was refused, as the start of a sentence.
 */
export function refusedError(refusal: RefusalFields, subject: string, options: QuorateErrorOptions): QuorateError {
  const words = refusal.reason;
  const start = words === "" ? "" : /[.!?]$/u.test(words) ? `${words} ` : `${words}. `;
  const detail = detailWithRefusal(options.detail ?? {}, refusal);
  return new QuorateError("REFUSED", `${start}${subject} was refused.`, { ...options, detail });
}
