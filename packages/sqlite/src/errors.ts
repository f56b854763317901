/** Turns what SQLite and the replicas report into the errors that callers get. */
import { type Outcome, QuorateError } from "@quorate/base";
import { extendedCodeOf, isFaultOfStatement, primaryCodeOf, RESULT } from "./driver.ts";
import type { SqlCommandResult, SqlRunResult } from "./types.ts";

/** For a statement that has run only in this process. */
export function toUserError(error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  const isWrite = primaryCodeOf(error) === RESULT.readOnly;
  const message = isWrite ? "A read cannot change the database. Use run." : (error as Error).message;
  const code = isWrite || isFaultOfStatement(error) ? "REFUSED" : "MACHINE_FAULT";
  const detail = { sqliteCode: extendedCodeOf(error) || RESULT.error };
  return new QuorateError(code, message, { outcome: "not-applied", detail, cause: error });
}

export function requireResults({ results, error, sqliteCode }: SqlCommandResult): SqlRunResult[] {
  if (error !== undefined)
    throw new QuorateError("REFUSED", error, { outcome: "not-applied", detail: { sqliteCode: sqliteCode! } });
  return results!;
}

/** A claim changes no data, so its failure leaves the caller's write not applied. */
export function notLocked(error: unknown): unknown {
  if (!(error instanceof QuorateError) || error.outcome === "not-applied") return error;
  return restate(error, "not-applied", "The write lock of the database could not be taken.");
}

export function restate(error: QuorateError, outcome: Outcome, what: string): QuorateError {
  return new QuorateError(error.code, `${what} The cause: ${error.message}`, {
    outcome,
    detail: error.detail,
    cause: error,
  });
}
