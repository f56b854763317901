/** The formats of commands (log rule 22). */
import { QuorateError } from "@quorate/base";
import { isPart } from "../commands/parts.ts";
import { isLockCommand } from "../commands/lock-command.ts";

export const FORMAT_MAX = 3;

export function formatOf(command: unknown): number | null {
  const format = (command as { sqlite?: unknown } | null | undefined)?.sqlite;
  return typeof format === "number" ? format : null;
}

export function checkCall(command: unknown): void {
  if (!Array.isArray(command)) return;
  const message =
    "replica.call: the command is a plain list of statements, which has no date and no seed. " +
    'Pass sqlCommand([[sql, [value1, value2]]]) instead, with sqlCommand from "quorate/sqlite". ' +
    "It takes the values of each statement as one array, or as an object for named parameters.";
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

/** False for the commands that run no SQL of users. */
export function hasOutcome(command: unknown): boolean {
  return !isPart(command) && !isLockCommand(command);
}
