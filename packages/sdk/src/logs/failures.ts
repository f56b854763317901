/** Which failures the logs wait out, and how they pass the others on. */
import { type Clock, hasCode, isOutage, type Outcome, QuorateError } from "@quorate/base";
import { retryWithin } from "@quorate/client";
import { KvError } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";

/** Besides outages, these are lost sessions and requests, moves, and nodes that do not have the machine yet. */
export function logWaitsOut(error: unknown): boolean {
  return (
    isOutage(error) ||
    hasCode(error, "BURNT", "NOT_ACTIVE", "RELEASED", "SESSION_ENDED", "UNKNOWN_MACHINE", "WRONG_GROUP")
  );
}

/** Operators can lower the size of a command. */
export function isTooLarge(error: unknown): boolean {
  return (
    error instanceof QuorateError &&
    error.code === "TOO_LARGE" &&
    error.outcome === "not-applied" &&
    !isOutOfSpace(error)
  );
}

export function isOutOfSpace(error: unknown): boolean {
  return error instanceof KvError
    ? error.refusal === "STORE_FULL"
    : error instanceof QuorateError && error.code === "DISK_FULL";
}

export type Persist = <T>(request: (options: CallOptions) => Promise<T>) => Promise<T>;

/** Returns a function that repeats a request through outages, until `signal` aborts. The request must be idempotent. */
export function persistUntil(clock: Clock, signal: AbortSignal): Persist {
  return (request) =>
    retryWithin(clock, { timeoutMs: 0, signal }, request, (error) => logWaitsOut(error) && !signal.aborted);
}

/** For the error of one request, if the whole call has another outcome. */
export function withOutcome(error: QuorateError, outcome: Outcome): QuorateError {
  return new QuorateError(error.code, error.message, { outcome, detail: error.detail, cause: error.cause ?? error });
}
