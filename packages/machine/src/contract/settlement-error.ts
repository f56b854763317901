import {
  appliedCodeEntry,
  codeEntry,
  describeSettlement,
  type Outcome,
  QuorateError,
  readStoredReason,
  type RequestId,
} from "@quorate/base";
import type { Settlement } from "./composite.ts";
import { describeRefusal } from "./refuse.ts";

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
  return createError(request, settlement, codeEntry);
}

/** Like `settlementError`, for a request that was applied. It keeps the texts of all other codes out of clients. */
export function appliedError(request: RequestId, settlement: Settlement): QuorateError | null {
  return createError(request, settlement, appliedCodeEntry);
}

function createError(request: RequestId, settlement: Settlement, explain: typeof codeEntry): QuorateError | null {
  const { error, bytes, reason, revision } = settlement;
  if (error === "") return null;
  const { meaning, action } = explain(error);
  const what = new TextDecoder().decode(bytes);
  const advice = reason === undefined ? `${what === "" ? meaning : `${what}.`} To do: ${action}` : `${what}: ${reason}`;
  const words = error === "REFUSED" ? describeRefusal(what + (reason ?? "")) : advice;
  return new QuorateError(error, describeSettlement(request, words), {
    outcome: outcomeOf(request, settlement),
    detail: { session: request.session, number: request.number, revision },
    request,
    reason: readStoredReason(error, what),
  });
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
