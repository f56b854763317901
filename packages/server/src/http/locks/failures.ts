/** What a request for locks replies if it fails. The Node client's errors get a status, and advice that works over HTTP. */
import { type Code, hasCode, isOutage, type Outcome, QuorateError, type Reason, SETTLE_HINT } from "@quorate/base";

const NEEDS_UPGRADE =
  "The cluster cannot serve this request yet, because its upgrade is not complete. See what it waits for with: quorate upgrade status";

/** The body of a reply whose status is not 200. */
export interface FailureBody {
  readonly code: Code;
  readonly reason: Reason | null;
  readonly outcome: Outcome;
  readonly message: string;
}

export class HttpFailure extends Error {
  readonly status: number;
  readonly body: FailureBody;

  constructor(status: number, { code, reason, outcome, message }: FailureBody) {
    super(message);
    this.status = status;
    this.body = { code, reason, outcome, message };
  }
}

/** Returns the failure of a request that has had no effect. */
export function refusal(status: number, code: Code, message: string): HttpFailure {
  return new HttpFailure(status, { code, reason: null, outcome: "not-applied", message });
}

export function badRequest(message: string): HttpFailure {
  return refusal(400, "BAD_OPTION", message);
}

/** All HTTP callers of a node share one session, so a lock that "this client" holds is another caller's. */
export function isBusy(error: unknown): boolean {
  if (!(error instanceof QuorateError) || error.outcome !== "not-applied") return false;
  return error.reason === "lock-busy" || error.reason === "lock-held-by-self";
}

/** @param repeatAdvice - says how to repeat the request after an outage. */
export function toFailure(error: QuorateError, repeatAdvice: string): HttpFailure {
  const { code, reason, outcome } = error;
  if (isBusy(error)) return new HttpFailure(409, { code, reason: "lock-busy", outcome, message: describeBusy(error) });
  if (code === "NOT_ACTIVE") return new HttpFailure(503, { code, reason, outcome, message: NEEDS_UPGRADE });
  const status = chooseStatus(error);
  if (status !== undefined) {
    const message = error.message.replace(` ${SETTLE_HINT}`, "");
    return new HttpFailure(status, { code, reason, outcome, message });
  }
  const why =
    code === "SESSION_ENDED"
      ? "This node lost contact with the cluster during the request."
      : "The cluster did not answer in time. It may lack a quorum, or this node may be cut off.";
  return new HttpFailure(503, { code, reason, outcome, message: `${why} ${repeatAdvice}` });
}

/** Returns undefined for an outage, whose message would speak of the node's own client. */
function chooseStatus(error: QuorateError): number | undefined {
  if (error.code === "BAD_OPTION") return 400;
  if (error.code === "LOCK_LOST") return 410;
  if (error.reason === "key-reused" || error.detail["reason"] === "permits-differ") return 422;
  if (error.code === "OVERLOADED") return 429;
  if (error.code === "ASSERTION") return 500;
  return isOutage(error) || hasCode(error, "SESSION_ENDED", "CLOSED", "ABORTED") ? undefined : 503;
}

function describeBusy({ detail }: QuorateError): string {
  const { lock, busyLock = lock, holder, holderState, heldForMs, leaseLeftMs } = detail;
  const advice = "Repeat the request later, or with a higher waitMs.";
  if (holder === undefined) return `The lock ${busyLock} is busy. ${advice}`;
  const who = holder === "" ? "Its holder" : JSON.stringify(holder);
  const lease = leaseLeftMs === undefined ? "" : `, as a lease with ${showSeconds(leaseLeftMs)} left`;
  const rest = holderState === "lost" ? " and has lost it, but its lock delay is still running" : lease;
  return `The lock ${busyLock} is busy: ${who} acquired it ${showSeconds(heldForMs!)} ago${rest}. ${advice}`;
}

function showSeconds(ms: number | string): string {
  return `${(Number(ms) / 1_000).toFixed(1)} s`;
}
