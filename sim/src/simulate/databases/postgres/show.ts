/** Formats SQL and its results for reports. */
import { readableText } from "@quorate/base";
import type { Clues } from "../../story/clues.ts";
import { RESULT_LENGTH, showLine, STATEMENT_LENGTH } from "../../story/statements/show-line.ts";

/** The rows of a result that are kept for the report. */
export const ROWS_MAX = 100;
const VALUES_LENGTH = 120;
const COMMENT = String.raw`--[^\n]*(?![^\n])|/\*(?:(?!\*/).)*\*/`;
/** A text, a quoted name, a dollar-quoted body, a comment, or else a parameter with its number. */
const TOKEN = new RegExp(String.raw`'[^']*'|"[^"]*"|(\$(?:[a-z_]\w*)?\$).*?\1|(${COMMENT})|\$(\d+)`, "gisu");
const VERB = new RegExp(String.raw`^(?:\s|\(|${COMMENT})*([a-z]+)`, "isu");
const TABLE = /\b(?:from|into|update|table)\s+(?:only\s+)?(?:"?\w+"?\.)?"?([a-z_]+)/iu;
/** What drivers send by themselves: a ping, or a look at the server's version or types. */
const HOUSEKEEPING = /^\s*(?:;|select\s+(?:1|version\(\))\s*;?)?\s*$|\bfrom\s+(?:pg_catalog\.)?pg_type\b/iu;
const CONTROL =
  /^\s*(?:(?:abort|begin|commit|deallocate|discard|end|listen|release|reset|rollback|savepoint|set|show|start|unlisten)\b[^;]*(?:;\s*|$))+$/iu;

/** How one command has ended. */
export interface Outcome {
  readonly columns: readonly string[];
  readonly rows: (readonly (Buffer | null)[])[];
  rowCount: number;
  /** Such as `UPDATE 1`. */
  readonly tag: string;
}

/** Returns the kind of a statement, such as `UPDATE accounts` or `COMMIT`. */
export function topicOf(sql: string): string {
  const verb = VERB.exec(sql)?.[1]?.toUpperCase() ?? "an empty query";
  const table = TABLE.exec(sql)?.[1];
  return table === undefined ? verb : `${verb} ${table}`;
}

export function isControl(sql: string): boolean {
  return CONTROL.test(sql);
}

export function isHousekeeping(sql: string): boolean {
  return HOUSEKEEPING.test(sql);
}

/** Puts the values in place of their parameters. If the statement is too long to show whole, they are listed after it. */
export function showSql(sql: string, values: readonly (Buffer | null)[], clues: Clues): string {
  const literals = values.map(showLiteral);
  const fill = (known: readonly string[]): string =>
    sql
      .replaceAll(TOKEN, (token, _tag, comment?: string, number?: string) =>
        comment === undefined ? (known[Number(number) - 1] ?? token) : " ",
      )
      .replaceAll(/('[^']*')|\s+/gu, (_token, text?: string) => text ?? " ")
      .trim();
  const filled = fill(literals);
  if (filled.length <= STATEMENT_LENGTH || values.length === 0) return showLine(filled, clues, STATEMENT_LENGTH);
  const start = showLine(fill([]), clues, STATEMENT_LENGTH - VALUES_LENGTH / 2);
  return `${start} with ${showLine(literals.join(", "), clues, VALUES_LENGTH)}`;
}

export function showOutcome(topic: string, outcomes: readonly Outcome[], clues: Clues): string {
  const telling = outcomes.map((outcome) => showOne(topic, outcome)).filter((text) => text !== "ok");
  return showLine(telling.join("; ") || "ok", clues, RESULT_LENGTH);
}

function showOne(topic: string, { columns, rows, rowCount, tag }: Outcome): string {
  const showRow = (row: readonly (Buffer | null)[]): string =>
    `{${row.map((value, index) => `${columns[index] ?? index + 1}: ${showLiteral(value)}`).join(", ")}}`;
  if (rowCount === 1) return showRow(rows[0]!);
  if (rowCount > 1) return `${rowCount} rows: ${rows.map(showRow).join(", ")}`;
  // Postgres answers the COMMIT of a failed transaction without an error.
  if (tag === "ROLLBACK" && /^(?:COMMIT|END)$/u.test(topic)) return "rolled back";
  const count = / (\d+)$/u.exec(tag)?.[1];
  if (count === undefined) return "ok";
  return count === "0" ? "no rows" : `${count} ${count === "1" ? "row" : "rows"}`;
}

function showLiteral(value: Buffer | null): string {
  if (value === null) return "NULL";
  const text = readableText(value);
  if (text === null) return `'\\x${value.toString("hex")}'`;
  return /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/u.test(text) ? text : `'${text.replaceAll("'", "''")}'`;
}
