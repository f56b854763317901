/** The errors with which requests end. */
import {
  type Code,
  type Outcome,
  QuorateError,
  type QuorateErrorOptions,
  reasonOfUnknown,
  refusalFields,
  type RefusalFields,
  SETTLE_HINT,
} from "@quorate/base";
import { machineNameOf, refusedError } from "@quorate/machine";
import type { ErrorFrame } from "../connections/dial.ts";
import type { NoAnswerReport } from "../connections/report.ts";
import { withFullStop } from "../connections/with-full-stop.ts";
import { parseCode } from "../retry/final-codes.ts";
import type { Request } from "./request.ts";

interface RequestErrorOptions extends Pick<QuorateErrorOptions, "outcome" | "detail" | "reason" | "innerReason"> {
  /** Whole sentences: the cause, and what to do. */
  readonly explanation?: string;
}

/**
 * Creates the error that the caller of a request gets.
 *
 * @param why - what happened, for example "was not sent". In the message, it follows the
 *   description of the request.
 */
export function requestError(
  request: Request,
  code: Code,
  why: string,
  { explanation = "", ...options }: RequestErrorOptions,
): QuorateError {
  const settleHint = options.outcome === "unknown" ? SETTLE_HINT : "";
  const sentences = [withFullStop(`${request.describe()} ${why}`), explanation, settleHint].filter(
    (sentence) => sentence !== "",
  );
  return new QuorateError(code, sentences.join(" "), { ...options, request: request.id });
}

/**
 * Creates the error for a request without a reply. The message names the cause, if known, and the
 * nodes that do not answer.
 */
export function timeoutError(
  request: Request,
  outcome: Outcome,
  why: string,
  { code, words, detail }: NoAnswerReport,
): QuorateError {
  const refusalCode = request.refusal === null ? null : parseCode(request.refusal.code);
  const cause = outcome === "unknown" ? "DEADLINE" : (refusalCode ?? code ?? "DEADLINE");
  const { refusal, innerReason } = request;
  return requestError(request, cause, why, {
    outcome,
    explanation: words,
    detail,
    reason: refusal?.reason,
    innerReason,
  });
}

/** Creates the error of a wait that its time limit or its signal has ended. `report` may be empty. */
export function waitError(
  code: Code,
  message: string,
  { words, detail }: NoAnswerReport,
  options: QuorateErrorOptions = { outcome: "not-applied" },
): QuorateError {
  return new QuorateError(code, `${message} ${words}`.trimEnd(), { ...options, detail });
}

/** Creates the error for a refusal that ends the request. Its code must be known. */
export function refusalError(request: Request, frame: ErrorFrame): QuorateError {
  const code = frame.code as Code;
  // The stored result for an unknown machine does not name it.
  const reason = code === "UNKNOWN_MACHINE" ? reasonOfUnknown(machineNameOf(request.content.machine)) : frame.reason;
  const { innerReason, stop: detail } = frame;
  if (code === "REFUSED" && request.content.kind === "read")
    return refusedError(refusalIn(frame), request.describe(), { outcome: "not-applied" });
  if (!frame.settled) {
    const outcome = code === "MACHINE_FAULT" && request.content.kind === "call" ? "applied" : "not-applied";
    return requestError(request, code, `was refused: ${frame.message}`, { outcome, detail, reason, innerReason });
  }
  // The client itself refuses a copy for another cluster as `not-applied`, but the first cluster may have applied one.
  const outcome = code === "SESSION_ENDED" && request.mayBeApplied ? "unknown" : frame.outcome;
  if (code !== "REFUSED")
    return requestError(request, code, `ended: ${frame.message}`, { outcome, detail, reason, innerReason });
  return refusedError(refusalIn(frame), request.describe(), { outcome, request: request.id, reason, innerReason });
}

/** Returns the refusal of a `REFUSED` frame. If no machine has refused, the message is the reason. */
export function refusalIn({ refusal, message }: ErrorFrame): RefusalFields {
  return refusal ?? refusalFields(message);
}

export function overloadError(request: Request, group: number): QuorateError {
  const why = `was not sent: group ${group} gets more requests than it can answer in time`;
  const advice = "Try again later, and send fewer. See: quorate status";
  return requestError(request, "OVERLOADED", why, {
    outcome: "not-applied",
    explanation: advice,
    detail: { shedBy: "client" },
  });
}
