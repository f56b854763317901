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

/** Also covers a halted group. It is for loops that promise to outlast an outage: a command reports a halt instead. */
export function isOutage(error: unknown): boolean {
  return isUnavailable(error) || hasClass(error, "stopped");
}
