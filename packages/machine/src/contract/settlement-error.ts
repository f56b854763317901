import {
  appliedCodeEntry,
  codeEntry,
  type CodeEntry,
  decodeStoredFailure,
  decodeStoredStop,
  describeSettlement,
  detailWithRefusal,
  type Outcome,
  QuorateError,
  REFUSAL_MARK,
  type RequestId,
} from "@quorate/base";
import type { Settlement } from "./composite.ts";

/**
 * Returns the error that the caller gets for `settlement`, or null if the settlement is a result.
 * The `outcome` of the error says whether the request was applied.
 *
 * For these codes, the outcome is `unknown`:
 * - `SESSION_ENDED` and `RELEASED`: an earlier copy of the request may have been applied (rule 23
 *   in docs/internals/protocol-paxos.md).
 * - `OVERLOADED`, but only for a request to open a session: the log does not store this refusal, so
 *   another copy of the request may still open a session.
 */
export function settlementError(request: RequestId, settlement: Settlement): QuorateError | null {
  const { error, bytes, reason: thrown, revision } = settlement;
  if (error === "") return null;
  const text = new TextDecoder().decode(bytes);
  const { reason, innerReason, refusal } = decodeStoredFailure(
    error,
    error === "REFUSED" ? text + (thrown ?? "") : text,
  );
  const words = refusal === null ? describeFailure(text, thrown, codeEntry(error)) : REFUSAL_MARK + refusal.reason;
  const detail = { session: request.session, number: request.number, revision, ...decodeStoredStop(error, text) };
  return new QuorateError(error, describeSettlement(request, words), {
    outcome: outcomeOf(request, settlement),
    detail: refusal === null ? detail : detailWithRefusal(detail, refusal),
    request,
    reason,
    innerReason,
  });
}

/** Like `settlementError`, for a request that was applied. It keeps the texts and reasons of all other codes out of clients. */
export function appliedError(request: RequestId, settlement: Settlement): QuorateError | null {
  const { error, bytes, reason: thrown, revision } = settlement;
  if (error === "") return null;
  const words = describeFailure(new TextDecoder().decode(bytes), thrown, appliedCodeEntry(error));
  return new QuorateError(error, describeSettlement(request, words), {
    outcome: outcomeOf(request, settlement),
    detail: { session: request.session, number: request.number, revision },
    request,
  });
}

function describeFailure(text: string, thrown: string | undefined, { meaning, action }: CodeEntry): string {
  return thrown === undefined ? `${text === "" ? meaning : `${text}.`} To do: ${action}` : `${text}: ${thrown}`;
}

function outcomeOf(request: RequestId, { error, revision }: Settlement): Outcome {
  switch (error) {
    case "":
    case "MACHINE_FAULT":
      return "applied";
    case "TOO_LARGE":
      return revision > 0 ? "applied" : "not-applied";
    case "SESSION_ENDED":
    case "RELEASED":
      return "unknown";
    case "OVERLOADED":
      return request.session === 0 ? "unknown" : "not-applied";
    default:
      return "not-applied";
  }
}
