/** Keeps the results of calls with an idempotency key, in the transaction of each call. */
import { createHash } from "node:crypto";
import { decodeCbor, encodeCbor, SizeExceeded } from "@quorate/base";
import { type Connection, Refusal, RESULT, type Statement } from "../driver.ts";
import type { SqlCommand, SqlValue } from "../types.ts";

export const CREATE_CALLS =
  "CREATE TABLE quorate_calls (id INTEGER PRIMARY KEY, key TEXT UNIQUE, date_ms INTEGER, request BLOB, result BLOB)";

export const KEEP_MS: number = 24 * 3_600_000;
/** These stay whatever their date, so that one caller with a wrong clock cannot expire the latest keys. */
export const KEEP_COUNT = 10_000;
const EXPIRE = `DELETE FROM quorate_calls WHERE id IN (SELECT id FROM quorate_calls ORDER BY id LIMIT 2)
  AND id <= (SELECT max(id) FROM quorate_calls) - ${KEEP_COUNT} AND abs(date_ms - ?) > ${KEEP_MS}`;

/** The result of one statement. This is a stored format. */
export type StatementResult = [
  names: string[],
  arrays: SqlValue[][],
  changes: number,
  lastInsertRowid: number | bigint,
];

/** The statements of a function may differ from run to run, so its `sql` is null. */
type KeyedCall = Omit<SqlCommand, "sql"> & { readonly sql: SqlCommand["sql"] | null };

export class StoredResults {
  readonly #db: Connection;
  readonly #statements = new Map<string, Statement>();

  constructor(db: Connection) {
    this.#db = db;
  }

  /** Returns the first result for the key of `command`, or else that of `run`. */
  once(command: KeyedCall, run: () => StatementResult[]): StatementResult[] {
    const { idempotencyKey: key, dateMs } = command;
    if (key === undefined) return run();
    const first = this.find(command);
    if (first !== null) return first;
    const results = run();
    this.#prepare("INSERT INTO quorate_calls VALUES (NULL, ?, ?, ?, ?)").all(
      key,
      dateMs,
      hashOf(command),
      encode(results),
    );
    this.#prepare(EXPIRE).all(dateMs);
    return results;
  }

  find(command: KeyedCall): StatementResult[] | null {
    const key = command.idempotencyKey;
    if (key === undefined) return null;
    // The first key creates the table, so that it appears at the same entry on all replicas, whatever their age.
    if (this.#prepare("SELECT 1 FROM pragma_table_info('quorate_calls')").get() === undefined)
      this.#db.exec(CREATE_CALLS);
    const first = this.#prepare("SELECT request, result FROM quorate_calls WHERE key = ?").get(key);
    if (first === undefined) return null;
    if (hashOf(command).equals(first["request"] as Uint8Array))
      return decodeCbor(first["result"] as Uint8Array) as StatementResult[];
    throw new Refusal(`the idempotency key ${JSON.stringify(key)} was used for another call. Give each call its own`);
  }

  #prepare(sql: string): Statement {
    if (!this.#statements.has(sql)) this.#statements.set(sql, this.#db.prepare(sql));
    return this.#statements.get(sql)!;
  }
}

function hashOf({ sql, foreignKeys = true }: KeyedCall): Buffer {
  return createHash("sha256")
    .update(encodeCbor([sql, foreignKeys]))
    .digest();
}

function encode(results: readonly StatementResult[]): Uint8Array {
  try {
    return encodeCbor(results, 4 << 20);
  } catch (error) {
    if (!(error instanceof SizeExceeded)) throw error;
    throw new Refusal("the result of a call with an idempotency key may have 4 MiB. Return fewer rows", RESULT.tooBig);
  }
}
