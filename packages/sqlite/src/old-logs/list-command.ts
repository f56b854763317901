/**
 * The rules for a plain list of statements. Logs of 0.5.0 consist of such commands, and those up to 0.8.0 may have some.
 * They must replay to the same results, so these checks of the text can never be relaxed.
 */
import type { Connection, Statement } from "../driver.ts";
import { skipBlanks, VALUES_MAX } from "../commands/statements.ts";

export type ListCommand = readonly (readonly [sql: string, ...values: unknown[]])[];

const WORDS =
  /\b(rollback|deferred|quorate_position|dbstat|sqlite_(dbpage|stmt)|current_(date|time|timestamp))\b|'now'/iu;
const CALLS =
  /\brandomblob\b|\b(random|(total_)?changes|last_insert_rowid|date|time|datetime|julianday|unixepoch)\s*\(\s*\)/iu;

export function prepareListed(db: Connection, sql: string): Statement {
  const refused = WORDS.exec(sql) ?? CALLS.exec(sql);
  if (refused !== null) throw new TypeError(`${refused[0]} is not allowed in a replicated database`);
  // This is Node's error for blank SQL, which must not be prepared. SQLite stops at a NUL.
  if (typeof sql === "string" && skipBlanks(sql.split("\0", 1)[0]!) === "")
    throw new TypeError("statement has been finalized");
  const statement = db.prepare(sql);
  if (statement.sourceSQL.trim() !== sql.trim()) throw new TypeError("pass each statement separately");
  return statement;
}

/** More values would overflow the stack. These are still too many, even if the first has the named ones. */
export function limitValues(values: readonly unknown[]): readonly unknown[] {
  return values.slice(0, VALUES_MAX + 2);
}
