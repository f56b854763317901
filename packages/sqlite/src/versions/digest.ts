/** Hashes the schema and the rows of a database, but neither its position nor the layout of its file. */
import { createHash, type Hash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { type Connection, exact, quoteName } from "../driver.ts";
import { findRowidName } from "../commands/rowids.ts";
import type { SqlValue } from "../types.ts";

export const DIGEST_VERSION = 1;

/** The event loop gets a turn after this long. */
const SLICE_MS = 4;
/** The statistics of ANALYZE depend on how SQLite was built. */
export const IS_HASHED = "name <> 'quorate_position' AND name NOT GLOB 'sqlite_stat*'";
/** A virtual table has no root page. Its data are in ordinary tables. */
const TABLES = `SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0 AND ${IS_HASHED} ORDER BY name`;

/** @param view - a connection within a read transaction. If it is closed meanwhile, this rejects. */
export async function digestOf(view: Connection): Promise<string> {
  const hash = createHash("sha256");
  let sliceEndMs = 0;
  for (const query of listQueries(view)) {
    hash.update("table;");
    // The statement must stay referenced, because its iterator does not keep it alive in all versions of Node.
    const statement = exact(view.prepare(query));
    for (const row of statement.iterate<SqlValue[]>()) {
      hashRow(hash, row);
      if (performance.now() < sliceEndMs) continue;
      await setImmediate();
      if (!view.isOpen) throw new Error("the database was closed during its digest");
      sliceEndMs = performance.now() + SLICE_MS;
    }
    hash.update(`${statement.columns().length};`);
  }
  return hash.digest("hex");
}

function* listQueries(view: Connection): Generator<string> {
  yield "SELECT * FROM pragma_user_version, pragma_application_id";
  yield `SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE ${IS_HASHED} ORDER BY type, name`;
  for (const { name } of view.prepare(TABLES).all<{ name: string }>()) yield selectRows(view, name);
}

/** Returns an expression for each stored column. */
export function listCells(view: Connection, table: string, qualifier: string = ""): string[] {
  const stored = view
    .prepare("SELECT name FROM pragma_table_xinfo(?, 'main') WHERE hidden <> 2")
    .all<{ name: string }>(table);
  // As a string, a text would lose bytes that are not valid UTF-8.
  return stored
    .map(({ name }) => qualifier + quoteName(name))
    .map((name) => `iif(typeof(${name}) = 'text', hex(${name}), ${name})`);
}

export function selectRows(view: Connection, table: string): string {
  const cells = listCells(view, table);
  // Only a table without rowids is an index itself.
  const key = view
    .prepare("SELECT name, coll, desc FROM pragma_index_xinfo(?) WHERE key ORDER BY seqno")
    .all<{ name: string; coll: string; desc: number }>(table)
    .map(({ name, coll, desc }) => `${quoteName(name)} COLLATE ${quoteName(coll)}${desc === 1 ? " DESC" : ""}`);
  if (key.length > 0) return `SELECT ${cells.join()} FROM main.${quoteName(table)} ORDER BY ${key.join()}`;
  return `SELECT ${findRowidName(view, table) ?? "NULL"}, ${cells.join()} FROM main.${quoteName(table)} NOT INDEXED`;
}

export function hashRow(hash: Hash, row: readonly SqlValue[]): void {
  let text = "";
  for (const value of row) {
    if (value instanceof Uint8Array) {
      hash.update(`${text}x${value.length}:`).update(value);
      text = "";
    } else if (typeof value === "string") text += `t${value.length}:${value}`;
    else text += `${typeof value === "bigint" ? "i" : "r"}${Object.is(value, -0) ? "-0" : value};`;
  }
  hash.update(text);
}
