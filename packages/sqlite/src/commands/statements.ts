/** Prepares and runs the statements of users. Only SQLite's parser decides where a statement ends. */
import { type Connection, exact, Refusal, RESULT, type Statement } from "../driver.ts";
import type { StatementResult } from "./stored-results.ts";
import type { SqlRows, SqlRunResult, SqlValue, SqlValues } from "../types.ts";

export const VALUES_MAX = 32_766;
/** Node copies all the text that it is given, so a long script is parsed through a window of this many characters. */
const WINDOW_LENGTH = 8192;

/** Removes the spaces, comments and semicolons before the first statement. */
export function skipBlanks(sql: string): string {
  return sql.replace(/^(?:[\s;]+|--[^\n]*|\/\*[^]*?(?:\*\/|$))*/u, "");
}

/** Never prepare blank SQL: Node then keeps a dangling pointer, and crashes when the connection closes. */
function prepareFirst(db: Connection, sql: string): Statement | null {
  return skipBlanks(sql) === "" ? null : db.prepare(sql);
}

/** Returns the first statement of a script, or null at its end. */
export function prepareNext(db: Connection, script: string): Statement | null {
  if (script.length > WINDOW_LENGTH) {
    // A window that ends at a line break cuts no name in two, so the authorizer sees no name that the script lacks.
    const window = script.slice(0, script.lastIndexOf("\n", WINDOW_LENGTH) + 1);
    try {
      const statement = prepareFirst(db, window);
      if (statement !== null && statement.sourceSQL.length < window.length) return statement;
    } catch (error) {
      // The window may have cut the statement. Otherwise the error comes again below.
      if ((error as { errcode?: number }).errcode !== RESULT.error) throw error;
    }
  }
  return prepareFirst(db, script);
}

export function prepareOne(db: Connection, sql: string): Statement {
  const statement = prepareFirst(db, sql);
  if (statement === null) throw new Refusal("the SQL has no statement");
  let hasMore = true;
  try {
    hasMore = prepareFirst(db, sql.slice(statement.sourceSQL.length)) !== null;
  } catch (error) {
    // A second statement may name what only the first one creates.
    if ((error as { errcode?: number }).errcode !== RESULT.error) throw error;
  }
  if (hasMore) throw new Refusal("pass each statement separately, or use exec for a script");
  return statement;
}

export function toArguments(values: SqlValues = []): readonly unknown[] {
  return Array.isArray(values) ? values : [values];
}

export function readArrays(statement: Statement, values: readonly unknown[]): SqlValue[][] {
  const arrays = exact(statement).all<SqlValue[]>(...values);
  for (const row of arrays) for (const [index, value] of row.entries()) row[index] = narrow(value);
  return arrays;
}

/** For reads outside of commands. */
export function readRows(db: Connection, sql: string, values: SqlValues, wanted: "all" | "first" = "all"): SqlRows {
  const statement = prepareOne(db, sql);
  const arrays = (wanted === "all" ? readArrays : readFirstArray)(statement, toArguments(values));
  return toRows(namesOf(statement), arrays);
}

function readFirstArray(statement: Statement, values: readonly unknown[]): SqlValue[][] {
  const row = exact(statement).get<SqlValue[]>(...values);
  return row === undefined ? [] : [row.map(narrow)];
}

export function namesOf(statement: Statement): string[] {
  return statement.columns().map(({ name }) => name);
}

export function toRows(names: readonly string[], arrays: SqlValue[][]): SqlRows {
  return { rows: arrays.map((row) => Object.fromEntries(names.map((name, index) => [name, row[index]!]))), arrays };
}

export function toRunResult([names, arrays, changes, lastInsertRowid]: StatementResult): SqlRunResult {
  return { ...toRows(names, arrays), changes, lastInsertRowid };
}

export function narrow<Value extends SqlValue>(value: Value): Value | number {
  return typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value;
}
