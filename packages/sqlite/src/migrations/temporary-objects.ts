/** Copies the temporary database from one transaction to the next, as statements. Replicas delete it after each command. */
import { quoteName, Refusal } from "../driver.ts";
import { toUserError } from "../errors.ts";
import type { SqlStatement, SqlTransaction, SqlValue } from "../types.ts";

/** SQLite and the dry runs of replicas add objects of their own. */
export const TEMPORARY_OBJECTS =
  "SELECT type, name, sql FROM sqlite_temp_schema WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB 'quorate_watch_*'";

export async function dumpTemporaryObjects(tx: SqlTransaction): Promise<SqlStatement[]> {
  const { rows } = await tx.read<{ type: string; name: string; sql: string }>(`${TEMPORARY_OBJECTS} ORDER BY rowid`);
  if (rows.length === 0) return [];
  const schema: SqlStatement[] = [];
  const inserts: SqlStatement[][] = [];
  const triggers: SqlStatement[] = [];
  for (const { type, name, sql } of rows) {
    // SQLite normalizes the first keywords, and leaves out TEMP.
    if (sql.startsWith("CREATE VIRTUAL"))
      throw toUserError(new Refusal(`the temporary virtual table ${name} cannot outlast this commit. Drop it first`));
    (type === "trigger" ? triggers : schema).push([type === "index" ? sql : sql.replace("CREATE", "CREATE TEMP")]);
    if (type === "table") inserts.push(await dumpRows(tx, name));
  }
  const sequences = await tx.read("SELECT 1 FROM sqlite_temp_schema WHERE name = 'sqlite_sequence'");
  const counters = sequences.rows.length === 0 ? [] : await dumpRows(tx, "sqlite_sequence");
  if (counters.length > 0) inserts.push([["DELETE FROM temp.sqlite_sequence"]], counters);
  // The rows are neither checked nor seen by triggers again.
  return [...schema, ...skipChecks("ON"), ...inserts.flat(), ...skipChecks("OFF"), ...triggers];
}

function skipChecks(value: "ON" | "OFF"): SqlStatement[] {
  return [[`PRAGMA defer_foreign_keys = ${value}`], [`PRAGMA ignore_check_constraints = ${value}`]];
}

async function dumpRows(tx: SqlTransaction, table: string): Promise<SqlStatement[]> {
  const { rows: all } = await tx.read<{ name: string; hidden: number }>(`PRAGMA temp.table_xinfo(${quoteName(table)})`);
  const columns = all.filter(({ hidden }) => hidden === 0).map(({ name }) => quoteName(name));
  // Only a table without rowids is an index itself.
  const hasRowid = (await tx.read(`PRAGMA temp.index_info(${quoteName(table)})`)).rows.length === 0;
  const rowid = ["_rowid_", "rowid", "oid"].find((alias) => !all.some(({ name }) => name.toLowerCase() === alias));
  if (hasRowid && rowid !== undefined) columns.unshift(rowid);
  const cells = columns.map((column) => `${column}, typeof(${column})`);
  const { arrays } = await tx.read(`SELECT ${cells.join()} FROM temp.${quoteName(table)} NOT INDEXED`);
  const insert = `INSERT INTO temp.${quoteName(table)} (${columns.join()}) VALUES (${columns.map(() => "?").join()})`;
  return arrays.map((row) => [insert, columns.map((_, index) => withType(row[2 * index]!, row[2 * index + 1]!))]);
}

/** A number would be stored as REAL. */
function withType(value: SqlValue, type: SqlValue): SqlValue {
  return type === "integer" ? BigInt(value as number | bigint) : value;
}
