/** Once a table has the largest rowid, SQLite picks further ones at random, from a source that cannot be seeded. */
import { createHash } from "node:crypto";
import { type Connection, exact, quoteName, type Statement } from "../driver.ts";

const TABLES = `SELECT schema, name FROM pragma_table_list WHERE NOT wr
  AND (type = 'table' AND name = ?1 OR type = 'shadow' AND instr(name, ?1 || '_') = 1) ORDER BY name`;

/** Returns a name for the rowid that no column hides. */
export function findRowidName(db: Connection, table: string, schema: string = "main"): string | undefined {
  const columns = db.prepare("SELECT lower(name) AS name FROM pragma_table_xinfo(?, ?)").all(table, schema);
  return ["_rowid_", "rowid", "oid"].find((alias) => !columns.some(({ name }) => name === alias));
}

export class RowidWatch {
  readonly #db: Connection;
  /** For each table, the queries that return all rowids if the largest is among them. A virtual table has several. */
  readonly #queries = new Map<string, readonly Statement[]>();

  constructor(db: Connection) {
    this.#db = db;
  }

  forgetSchema(): void {
    this.#queries.clear();
  }

  /** Returns a hash of the rowids of each of these tables that has the largest one. Usually, that is the empty string. */
  trace(tables: Iterable<string>): string {
    const hashes = new Set<string>();
    for (const table of tables) {
      if (!this.#queries.has(table)) this.#queries.set(table, this.#prepare(table));
      for (const query of this.#queries.get(table)!) {
        let hash;
        for (const [rowid] of query.iterate<[bigint]>()) (hash ??= createHash("sha256")).update(`${rowid} `);
        if (hash !== undefined) hashes.add(hash.digest("hex"));
      }
    }
    return [...hashes].sort().join();
  }

  #prepare(table: string): Statement[] {
    const db = this.#db;
    return db
      .prepare(TABLES)
      .all<{ schema: string; name: string }>(table)
      .flatMap(({ schema, name }) => {
        const [rowid, from] = [findRowidName(db, name, schema), `${schema}.${quoteName(name)}`];
        if (rowid === undefined) return [];
        const isFull = `(SELECT max(${rowid}) FROM ${from}) = 9223372036854775807`;
        return [exact(db.prepare(`SELECT ${rowid} FROM ${from} ORDER BY 1 LIMIT iif(${isFull}, -1, 0)`))];
      });
  }
}
