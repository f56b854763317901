// A SQLite file as a store for `q.replicate`. A command is one transaction: a list of statements, each `[sql, ...values]`.
import { closeSync, fsyncSync, openSync, readSync, renameSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { constants, DatabaseSync } from "node:sqlite";

// These would end the batch's transaction, fail its commit, touch the position, or differ between replicas.
const ACTIONS = ["TRANSACTION", "SAVEPOINT", "PRAGMA", "ATTACH", "ANALYZE", "CREATE_VTABLE"];
const WORDS =
  /\b(rollback|deferred|quorate_position|dbstat|sqlite_(dbpage|stmt)|current_(date|time|timestamp))\b|'now'/iu;
const CALLS =
  /\brandomblob\b|\b(random|(total_)?changes|last_insert_rowid|date|time|datetime|julianday|unixepoch)\s*\(\s*\)/iu;
// Every replica gets these errors: SQLite's ERROR, TOOBIG, CONSTRAINT, MISMATCH, AUTH and RANGE, and Node's for bad values.
const EXPECTED = [1, 18, 19, 20, 23, 25, "ERR_OUT_OF_RANGE", "ERR_INVALID_STATE"];

export function sqliteStore(file) {
  const incoming = `${file}.incoming`;
  let db, descriptor;
  function open() {
    db = new DatabaseSync(file);
    db.exec(`PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
      PRAGMA journal_size_limit = 8000000; CREATE TABLE IF NOT EXISTS quorate_position AS SELECT '' AS position`);
    rmSync(incoming, { force: true });
    descriptor = openSync(file); // It stays open, because closing any descriptor of a file drops SQLite's lock.
    return db.prepare("SELECT position FROM quorate_position").get().position;
  }
  function close() {
    if (!db.isOpen) return;
    db.close();
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  }
  function apply(entries) {
    db.exec("BEGIN");
    try {
      const results = entries.map(({ value }) => runCommand(db, value));
      db.prepare("UPDATE quorate_position SET position = ?").run(entries.at(-1).position);
      db.exec("COMMIT");
      return results;
    } finally {
      if (db.isTransaction) db.exec("ROLLBACK");
    }
  }
  // Without checkpoints, later batches change only the WAL. So the file itself is the snapshot.
  function* save() {
    const source = db;
    const chunk = Buffer.alloc(256 << 10);
    source.exec("PRAGMA wal_checkpoint(TRUNCATE); PRAGMA wal_autocheckpoint = 0");
    try {
      for (let offset = 0; ;) {
        if (!source.isOpen) throw new Error("the database was closed or replaced");
        const length = readSync(descriptor, chunk, { position: offset });
        if (length === 0) return;
        yield chunk.subarray(0, length);
        offset += length;
      }
    } finally {
      if (source.isOpen) source.exec("PRAGMA wal_autocheckpoint = 1000");
    }
  }
  // After a crash, neither file may meet the WAL of the other. Closing deletes the WAL, but hides a failed checkpoint.
  async function load(stream) {
    await writeFile(incoming, stream, { flush: true });
    db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
    close();
    syncFolderOf(file);
    renameSync(incoming, file);
    syncFolderOf(file);
    open();
  }
  return { open, close, apply, save, load, query: (...statement) => runQuery(db, statement) };
}

function runCommand(db, statements) {
  db.exec("SAVEPOINT command");
  try {
    const rows = statements.map((statement) => run(db, statement)).at(-1) ?? [];
    db.exec("RELEASE command");
    return { rows };
  } catch (error) {
    const code = error.errcode === undefined ? error.code : error.errcode & 255;
    if (!(error instanceof TypeError) && !EXPECTED.includes(code)) throw error; // Such as a full disk: this replica halts.
    db.exec("ROLLBACK TO command; RELEASE command");
    return { error: error.message };
  }
}

function runQuery(db, statement) {
  db.exec("PRAGMA query_only = ON");
  try {
    return run(db, statement);
  } finally {
    db.exec("PRAGMA query_only = OFF");
  }
}

function run(db, [sql, ...values]) {
  const refused = WORDS.exec(sql) ?? CALLS.exec(sql);
  if (refused !== null) throw new TypeError(`${refused[0]} is not allowed in a replicated database`);
  db.setAuthorizer(authorize);
  try {
    const statement = db.prepare(sql);
    if (statement.sourceSQL.trim() !== sql.trim()) throw new TypeError("pass each statement separately");
    return statement.all(...values);
  } finally {
    db.setAuthorizer(null);
  }
}

function authorize(action, _table, _column, database) {
  const isTemporary = action === constants.SQLITE_INSERT && database === "temp"; // A restart would lose it.
  const isRefused = isTemporary || ACTIONS.some((name) => action === constants[`SQLITE_${name}`]);
  return isRefused ? constants.SQLITE_DENY : constants.SQLITE_OK;
}

function syncFolderOf(file) {
  const folder = openSync(dirname(file));
  fsyncSync(folder);
  closeSync(folder);
}
