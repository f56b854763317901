/** Gives results and errors the form that `better-sqlite3` gives them, which both ORMs and their applications expect. */
import { brandClass, type Detail, type Outcome, QuorateError } from "@quorate/base";
import type { SqlRows, SqlValue } from "../types.ts";

/**
 * The result codes by which SQLite rejects a statement. Those of Quorate's own refusals, conflicts and waits are left out,
 * because a file has no such errors.
 */
const CODE_NAMES: Readonly<Record<number, string>> = {
  1: "ERROR",
  6: "LOCKED",
  18: "TOOBIG",
  19: "CONSTRAINT",
  20: "MISMATCH",
  25: "RANGE",
  257: "ERROR_MISSING_COLLSEQ",
  267: "CORRUPT_VTAB",
  275: "CONSTRAINT_CHECK",
  787: "CONSTRAINT_FOREIGNKEY",
  1043: "CONSTRAINT_FUNCTION",
  1299: "CONSTRAINT_NOTNULL",
  1555: "CONSTRAINT_PRIMARYKEY",
  1811: "CONSTRAINT_TRIGGER",
  2067: "CONSTRAINT_UNIQUE",
  2323: "CONSTRAINT_VTAB",
  2579: "CONSTRAINT_ROWID",
  2835: "CONSTRAINT_PINNED",
  3091: "CONSTRAINT_DATATYPE",
};
const PRIMARY_CODE_MASK = 255;

/** It has no `cause`, because applications read `(error.cause ?? error).code`. */
export class SqliteError extends Error {
  readonly code: string;
  readonly outcome: Outcome;
  readonly detail: Detail;

  constructor(code: string, { message, outcome, detail }: QuorateError) {
    super(message);
    this.name = "SqliteError";
    this.code = code;
    this.outcome = outcome;
    this.detail = detail;
  }

  static {
    brandClass(this, "sqlite.SqliteError");
  }
}

/** Throws a `SqliteError` if SQLite has rejected a statement, and otherwise `error` itself. */
export function throwAsOnFile(error: unknown): never {
  if (!(error instanceof QuorateError) || error.code !== "REFUSED") throw error;
  const sqliteCode = Number(error.detail["sqliteCode"]);
  const name = CODE_NAMES[sqliteCode] ?? CODE_NAMES[sqliteCode & PRIMARY_CODE_MASK];
  throw name === undefined ? error : new SqliteError(`SQLITE_${name}`, error);
}

/** Turns each blob into a `Buffer`, in place. */
export function convertBlobs({ rows, arrays }: SqlRows): void {
  for (const [index, array] of arrays.entries()) {
    if (!array.some((value) => value instanceof Uint8Array)) continue;
    for (const [column, value] of array.entries()) array[column] = toBuffer(value);
    const row = rows[index]!;
    for (const [name, value] of Object.entries(row)) row[name] = toBuffer(value);
  }
}

function toBuffer(value: SqlValue): SqlValue {
  return value instanceof Uint8Array ? Buffer.from(value.buffer, value.byteOffset, value.byteLength) : value;
}
