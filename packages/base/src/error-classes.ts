/** Tells whether waiting may help after an error. Only its `outcome` says whether a retry is safe. */
import { type Code, ERROR_CLASSES, type ErrorClass, QuorateError } from "./errors.ts";

export function hasCode(error: unknown, ...codes: readonly Code[]): boolean {
  return error instanceof QuorateError && codes.includes(error.code);
}

export function hasClass(error: unknown, errorClass: ErrorClass): boolean {
  return error instanceof QuorateError && ERROR_CLASSES[error.code] === errorClass;
}

/** Whether a node is silent, busy, starting or stopping. The `CLOSED` of a closed client names no endpoint. */
export function isUnavailable(error: unknown): boolean {
  const isNodeClosed = error instanceof QuorateError && error.code === "CLOSED" && "endpoint" in error.detail;
  return isNodeClosed || hasClass(error, "unavailable");
}

/**
 * Whether every node refuses the credentials of a client that was served before, or that client refuses the cluster that
 * runs in place of its own. An operator will probably renew the certificate, correct the tokens file, or raise the fencing
 * tokens. A client that was never served is more likely to be misconfigured.
 */
export function isLaterRefusal(error: unknown): boolean {
  return error instanceof QuorateError && hasCode(error, "DENIED", "WRONG_CLUSTER") && "served" in error.detail;
}

/** Whether the client may not make this request, so that waiting does not help. */
export function lacksRight(error: unknown): boolean {
  return hasCode(error, "DENIED") && !isLaterRefusal(error);
}

/**
 * Also covers a halted group and a later refusal. It is for loops that promise to outlast an outage: a command reports
 * these instead.
 */
export function isOutage(error: unknown): boolean {
  return isUnavailable(error) || hasClass(error, "stopped") || isLaterRefusal(error);
}
