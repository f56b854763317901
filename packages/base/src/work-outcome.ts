/**
 * The outcome of a call that runs a user's function, such as `withLock`. Callers repeat a call that was `not-applied`,
 * so it must not report that once the function has begun.
 */
import { QuorateError, SETTLE_HINT } from "./errors.ts";

/** Returns what such a call throws for `error`, if the function has begun. */
export function errorAfterWorkBegan(error: unknown): unknown {
  return error instanceof QuorateError && error.outcome === "not-applied" ? copyAsApplied(error) : error;
}

/** Returns what such a call throws for `error`, if the function has returned. That leaves nothing to settle. */
export function errorAfterWorkEnded(error: unknown): unknown {
  return error instanceof QuorateError && error.outcome !== "applied" ? copyAsApplied(error) : error;
}

/** Keeps the class and its fields. The original must not change: other calls may have failed with the same object. */
function copyAsApplied(error: QuorateError): QuorateError {
  const warning = "Your function has run, at least in part: check what it did before you repeat the call.";
  const message = `${error.message.replace(` ${SETTLE_HINT}`, "")} (${warning})`;
  const copy = new QuorateError(error.code, message, { outcome: "applied", detail: error.detail, cause: error });
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error) as object);
  return Object.assign(copy, error, { outcome: "applied", request: null });
}
