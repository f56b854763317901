/** Finds the stored lists that replay to another result than 0.5.0 gave them (log rule 25). */
import type { SqlCommandResult } from "../types.ts";

/** Returns why 0.5.0 may have given a command another result; null if it has not. */
export function findChangedMeaning(
  command: unknown,
  { error }: SqlCommandResult,
  run: { readonly hasNewRefusal: boolean; readonly hasUsedZone: boolean },
): string | null {
  const isRefused = error !== undefined && run.hasNewRefusal;
  if (!Array.isArray(command) || !(isRefused || run.hasUsedZone)) return null;
  const sql = quoteStart(command.map((statement) => (Array.isArray(statement) ? String(statement[0]) : "")).join("; "));
  return isRefused ? `${sql} is refused (${error})` : `${sql} takes UTC for the local time zone`;
}

function quoteStart(sql: string): string {
  const line = sql.trim().replaceAll(/\s+/gu, " ");
  return JSON.stringify(line.length > 100 ? `${line.slice(0, 100)}…` : line);
}
