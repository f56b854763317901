/** Decides what a command may do. SQLite asks while it compiles a statement, also about its triggers and views. */
import { ACTION, type Connection, Refusal, RESULT, type Statement, VERDICT } from "../driver.ts";
import type { SqlCommand } from "../types.ts";

export const OWN_TABLES: readonly string[] = ["quorate_position", "quorate_calls"];

/** These only read, and their argument is a name. */
export const SCHEMA_PRAGMAS: readonly string[] = [
  "table_info",
  "table_xinfo",
  "index_list",
  "index_info",
  "index_xinfo",
  "foreign_key_list",
  "foreign_key_check",
  "quick_check",
];
const CALL_PRAGMAS = [...SCHEMA_PRAGMAS, "user_version", "application_id", "defer_foreign_keys"];
/** Flags of the connection that a migration may set. Each command begins with all of them off. */
export const MIGRATION_FLAGS: readonly string[] = [
  "legacy_alter_table",
  "ignore_check_constraints",
  "recursive_triggers",
];
/** FTS and R-trees run these themselves, but not each time. So they must never be denied. */
const INTERNAL_PRAGMAS = ["data_version", "page_size"];
const LOCAL_TABLES = ["dbstat", "sqlite_stmt", "sqlite_dbpage", ...INTERNAL_PRAGMAS.map((name) => `pragma_${name}`)];
const LOCAL_FUNCTIONS = ["fts3_tokenizer", "fts5_source_id", "icu_load_collation"];
const REFUSED_IN_LISTS: readonly number[] = [ACTION.savepoint, ACTION.analyze, ACTION.createVirtualTable];
const WRITES: readonly number[] = [ACTION.insert, ACTION.update, ACTION.delete];
const READS: readonly number[] = [ACTION.read, ACTION.select, ACTION.recursive, ACTION.function, ACTION.savepoint];

export type StatementEffects = Readonly<Pick<CallAuthorizer, "changesSchema" | "altersTable" | "writtenTables">>;

export class CallAuthorizer {
  /** Whether the last statement may change the schema or the statistics of the query planner. */
  changesSchema = false;
  altersTable = false;
  /** The tables that the last statement may write, also through triggers and foreign keys, with the actions on each. */
  readonly writtenTables: Map<string, Set<number>> = new Map();
  /** The tables into which the last statement may have inserted. */
  readonly insertedTables: Set<string> = new Set();
  /** Whether any statement of the command may have changed the database. */
  mayHaveWritten = false;
  /** A script may have BEGIN and COMMIT, which have no effect. */
  isInScript = false;
  /** Whether the script is between these two. */
  isAfterBegin = false;
  /** Whether a statement has used a flag, or written to the temporary database, since the connection was reset. */
  hasConnectionState = false;
  #allowsMigrationSql = false;
  #command: SqlCommand | null = null;
  /** Otherwise the store runs its own statements, which may do anything. */
  #isGuarding = false;
  #refusal: string | null = null;
  readonly #internalPragmas = new Set<string>();

  /** A change of the authorizer would expire all prepared statements, so it stays in place. */
  constructor(db: Connection) {
    db.setAuthorizer((action, first, second, schema) =>
      this.#isGuarding ? this.#decide(action, first ?? "", second, schema) : VERDICT.allow,
    );
  }

  /** @param command - null for a plain list of a stored log, which has stricter rules. */
  begin(command: SqlCommand | null, allowsMigrationSql: boolean): void {
    this.#allowsMigrationSql = allowsMigrationSql;
    this.#command = command;
    this.mayHaveWritten = false;
    this.isAfterBegin = false;
  }

  /** Compiles the next statement of the command. Returns null if there is none. */
  prepare(compile: () => Statement | null): Statement | null {
    this.changesSchema = false;
    this.altersTable = false;
    this.writtenTables.clear();
    this.insertedTables.clear();
    this.#internalPragmas.clear();
    this.#refusal = null;
    const statement = this.guard(compile);
    for (const name of this.#internalPragmas) if (statement?.columns()[0]?.name === name) this.#deny(`PRAGMA ${name}`);
    if (this.#refusal !== null) throw new Refusal(this.#refusal, RESULT.auth);
    return statement;
  }

  /** A running statement may compile others. */
  guard<T>(run: () => T): T {
    this.#isGuarding = true;
    try {
      return run();
    } catch (error) {
      throw this.#refusal === null ? error : new Refusal(this.#refusal, RESULT.auth);
    } finally {
      this.#isGuarding = false;
    }
  }

  #decide(action: number, given: string, second: string | null, schema: string | null): number {
    const [first, other] = [given.toLowerCase(), second?.toLowerCase() ?? ""];
    if (this.#command === null && REFUSED_IN_LISTS.includes(action)) return this.#deny("");
    const isReadingPragma = action === ACTION.pragma && (second === null || SCHEMA_PRAGMAS.includes(first));
    this.mayHaveWritten ||= !isReadingPragma && !READS.includes(action);
    switch (action) {
      case ACTION.pragma:
        // Only the replicas that have not restarted would keep such a value.
        this.hasConnectionState ||= schema === "temp" && !isReadingPragma;
        return this.#decidePragma(first, second);
      case ACTION.transaction:
        if (!this.isInScript || first === "rollback") return this.#deny(given, "Each call is one transaction");
        this.isAfterBegin = first === "begin";
        return VERDICT.ignore;
      case ACTION.attach:
        return this.#deny("ATTACH");
      case ACTION.function:
        return LOCAL_FUNCTIONS.includes(other) ? this.#deny(`${other}()`) : VERDICT.allow;
      case ACTION.savepoint:
        // It may undo a change of the schema.
        this.changesSchema = first === "rollback";
        return VERDICT.allow;
      case ACTION.analyze:
        this.changesSchema = true;
        return VERDICT.allow;
    }
    const reserved = [first, other].find((name) => OWN_TABLES.includes(name));
    if (reserved !== undefined) return this.#deny(`the table ${reserved}`, "It belongs to Quorate");
    const source = action === ACTION.read ? first : action === ACTION.createVirtualTable ? other : "";
    if (LOCAL_TABLES.includes(source)) return this.#deny(source);
    if (action === ACTION.insert && schema === "temp") {
      if (!this.#allowsMigrationSql) return this.#deny("a temporary object", "A restart would lose it");
      this.hasConnectionState = true;
    }
    this.altersTable ||= action === ACTION.alterTable;
    if (WRITES.includes(action) && schema === "main")
      this.writtenTables.set(given, (this.writtenTables.get(given) ?? new Set<number>()).add(action));
    if (WRITES.includes(action) && /^sqlite_(?:master|temp_master|stat)/u.test(first)) this.changesSchema = true;
    else if (action === ACTION.insert) this.insertedTables.add(given);
    return VERDICT.allow;
  }

  #decidePragma(name: string, value: string | null): number {
    if (INTERNAL_PRAGMAS.includes(name) && value === null) {
      this.#internalPragmas.add(name);
      return VERDICT.allow;
    }
    if (this.#command === null) return this.#deny("");
    if (this.#allowsMigrationSql && MIGRATION_FLAGS.includes(name)) {
      this.hasConnectionState = true;
      // The flags are part of the bytecode.
      this.changesSchema ||= value !== null;
      return VERDICT.allow;
    }
    if (name !== "foreign_keys") return CALL_PRAGMAS.includes(name) ? VERDICT.allow : this.#deny(`PRAGMA ${name}`);
    // It has no effect within a transaction. A migration that relies on it would delete rows by cascades.
    if (this.#command.foreignKeys === false || /^(?:on|true|yes|1)$/iu.test(value ?? "on")) return VERDICT.allow;
    return this.#deny("PRAGMA foreign_keys = OFF", "Pass the option foreignKeys: false");
  }

  #deny(what: string, why = "Replicas would differ"): number {
    this.#refusal ??= this.#command === null ? "not authorized" : `${what} is not allowed in a call. ${why}`;
    return VERDICT.deny;
  }
}
