import type { ErrorFrame } from "../connections/dial.ts";
import { FINAL_CODES, parseCode } from "../retry/final-codes.ts";

/** What a client knows about a request when a copy of it is refused. */
export interface RefusedRequest {
  /** Whether it is a session command, such as a renewal. */
  readonly isInternal: boolean;
  /** Whether it is a call in a session. Reads and openings of sessions are not. */
  readonly hasSession: boolean;
  /** Whether an earlier copy may have reached the log. */
  readonly mayBeApplied: boolean;
}

/**
 * - `resend`: another node, or the same one later, may take the request under the same number.
 * - `renumber`: the log will never apply it under this number, but may under a new one.
 * - `settle`: every node would refuse this copy, but an earlier one may be applied. Only the log can tell.
 * - `fail`: the refusal is the result of the request.
 */
export type RefusalVerdict = "resend" | "renumber" | "settle" | "fail";

export function judgeRefusal(
  { isInternal, hasSession, mayBeApplied }: RefusedRequest,
  frame: Pick<ErrorFrame, "code" | "outcome" | "settled">,
): RefusalVerdict {
  const code = parseCode(frame.code);
  if (code === null) return "resend";
  const isUsersCall = hasSession && !isInternal;
  if (frame.settled) {
    const isOverload = code === "OVERLOADED" && frame.outcome === "not-applied";
    // An ended session has forgotten its results, so it proves nothing about an earlier copy.
    const needsNewSession = code === "SESSION_ENDED" && !mayBeApplied;
    return isUsersCall && (isOverload || needsNewSession) ? "renumber" : "fail";
  }
  // Without an answer to a settle command, the window would fill up. So session commands wait for disk space.
  if (!FINAL_CODES.has(code) || (code === "DISK_FULL" && isInternal)) return "resend";
  return isUsersCall && mayBeApplied ? "settle" : "fail";
}
