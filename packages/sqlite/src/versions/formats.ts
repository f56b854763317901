/** The formats of commands, and how lists differ from those of 0.5.0 (log rules 22 and 25). */
import { isNewSqlRefusal } from "@quorate/base";
import { isPart } from "../commands/parts.ts";
import { isLockCommand } from "../commands/lock-command.ts";
import type { SqlCommandResult } from "../types.ts";

export const FORMAT_MAX = 3;

export function formatOf(command: unknown): number | null {
  const format = (command as { sqlite?: unknown } | null | undefined)?.sqlite;
  return typeof format === "number" ? format : null;
}

/** False for the commands that run no SQL of users. */
export function hasOutcome(command: unknown): boolean {
  return !isPart(command) && !isLockCommand(command);
}

/** Returns why 0.5.0 may have given a command another result; null if it has not. */
export function findChangedMeaning(command: unknown, { error }: SqlCommandResult, usedZone: boolean): string | null {
  const isRefused = isNewSqlRefusal(error ?? "");
  if (!Array.isArray(command) || !(isRefused || usedZone)) return null;
  const sql = quoteStart(command.map((statement) => (Array.isArray(statement) ? String(statement[0]) : "")).join("; "));
  return isRefused ? `${sql} is refused (${error!})` : `${sql} takes UTC for the local time zone`;
}

function quoteStart(sql: string): string {
  const line = sql.trim().replaceAll(/\s+/gu, " ");
  return JSON.stringify(line.length > 100 ? `${line.slice(0, 100)}…` : line);
}
