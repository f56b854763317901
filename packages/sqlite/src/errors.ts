/** Turns what SQLite and the replicas report into the errors that callers get. */
import { QuorateError } from "@quorate/base";
import { extendedCodeOf, isFaultOfStatement, primaryCodeOf, RESULT } from "./driver.ts";
import type { SqlCommandResult, SqlRunResult } from "./types.ts";

/** For a statement that has run only in this process. */
export function toUserError(error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  const isWrite = primaryCodeOf(error) === RESULT.readOnly;
  const message = isWrite ? "A read cannot change the database. Use run." : (error as Error).message;
  const code = isWrite || isFaultOfStatement(error) ? "REFUSED" : "MACHINE_FAULT";
  const detail = { sqliteCode: extendedCodeOf(error) || RESULT.error };
  return new QuorateError(code, "not-applied", message, detail, null, error);
}

export function requireResults({ results, error, sqliteCode }: SqlCommandResult): SqlRunResult[] {
  if (error !== undefined) throw new QuorateError("REFUSED", "not-applied", error, { sqliteCode: sqliteCode! });
  return results!;
}
