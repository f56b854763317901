/**
 * Consecutive replicated transactions that share the state of one connection.
 *
 * Replicas begin each command with a new connection. So each transaction of the chain first restores what the last one
 * has left: its flags, its temporary objects, and, if a statement asks for them, `changes()` and `last_insert_rowid()`.
 *
 * Invariant: that state changes only with a commit, except for the flags, which SQLite does not roll back either.
 */
import { encodeCbor } from "@quorate/base";
import type { Step } from "../commands/draft.ts";
import { changesRows, type Tokens } from "../commands/outline.ts";
import { BODY_BYTES_MAX } from "../commands/parts.ts";
import { Refusal } from "../driver.ts";
import { toUserError } from "../errors.ts";
import type { SqlRunResult, SqlStatement, SqlTransaction } from "../types.ts";
import { dumpTemporaryObjects, TEMPORARY_OBJECTS } from "./temporary-objects.ts";

/** Runs `work` once, while the caller holds the write lock. */
export type Transact = (
  work: (tx: SqlTransaction) => Promise<void>,
  plan: { readonly isMigration: true; readonly foreignKeys: boolean },
) => Promise<void>;

interface Counters {
  readonly changes: number;
  /** Null if it is unknown. */
  readonly rowid: number | bigint | null;
}

interface OpenTransaction {
  readonly tx: SqlTransaction;
  end(verdict: "commit" | "rollback"): Promise<void>;
  /** At least the size of the migration's statements in it. */
  bytes: number;
  hasChangedRows: boolean;
  hasInserted: boolean;
}

const DEFERRED_BYTES_MAX = BODY_BYTES_MAX / 4;

export class TransactionChain {
  /** For the next transaction. */
  foreignKeys = true;
  /** The statement that has last set each flag. */
  readonly flags: Map<string, string> = new Map();
  hasCommitted = false;
  readonly #transact: Transact;
  #open: OpenTransaction | null = null;
  #temporaryObjects: readonly SqlStatement[] = [];
  #counters: Counters = { changes: 0, rowid: 0 };

  constructor(transact: Transact) {
    this.#transact = transact;
  }

  /** Begins a transaction if none is open. A step of a script has no result. */
  async run([sql, values]: Step, tokens: Tokens = []): Promise<SqlRunResult | void> {
    const open = this.#open ?? (await this.#begin());
    if (readsCounters(tokens)) await this.#restoreCounters(open);
    open.bytes += encodeCbor([sql, values]).length;
    const result = await (values === null ? open.tx.exec(sql) : open.tx.run(sql, values));
    open.hasChangedRows ||= changesRows(tokens);
    open.hasInserted ||= changesRows(tokens) && tokens.includes("into") && result?.changes !== 0;
    return result;
  }

  /** Whether a commit should wait for later statements, because it would have to copy temporary objects. */
  async shouldDefer(): Promise<boolean> {
    const open = this.#open;
    if (open === null || open.bytes > DEFERRED_BYTES_MAX) return false;
    if ((await open.tx.read(`${TEMPORARY_OBJECTS} LIMIT 1`)).rows.length === 0) return false;
    // Only a real commit both checks and resets this.
    return (await open.tx.read("PRAGMA defer_foreign_keys")).arrays[0]![0] === 0;
  }

  async commit(): Promise<void> {
    const open = this.#open;
    if (open === null) return;
    const counters = this.#combine(open, await open.tx.run("SELECT 1"));
    const temporaryObjects = await dumpTemporaryObjects(open.tx);
    await this.end("commit");
    this.#counters = counters;
    this.#temporaryObjects = temporaryObjects;
    this.hasCommitted = true;
  }

  /** Ends the open transaction without saving its state. */
  async end(verdict: "commit" | "rollback"): Promise<void> {
    const open = this.#open;
    this.#open = null;
    await open?.end(verdict);
  }

  async #begin(): Promise<OpenTransaction> {
    const open = await beginTransaction(this.#transact, this.foreignKeys);
    try {
      for (const sql of this.flags.values()) await open.tx.exec(sql);
      for (const [sql, values] of this.#temporaryObjects) await open.tx.run(sql, values);
      if (this.#temporaryObjects.length > 0) await setCounters(open.tx, 0, 0);
    } catch (error) {
      await open.end("rollback");
      throw error;
    }
    this.#open = open;
    return open;
  }

  async #restoreCounters(open: OpenTransaction): Promise<void> {
    if (!this.hasCommitted) return;
    const own = await open.tx.run("SELECT 1");
    const { changes, rowid } = this.#combine(open, own);
    if (rowid === null) throw toUserError(new Refusal("last_insert_rowid() is not known here. Use RETURNING"));
    if (changes !== own.changes || rowid !== own.lastInsertRowid) await setCounters(open.tx, changes, rowid);
  }

  /** The counters of a transaction begin at 0. After an insert, that may also be the rowid of the new row. */
  #combine({ hasChangedRows, hasInserted }: OpenTransaction, own: SqlRunResult): Counters {
    const earlier = this.#counters;
    const changes = hasChangedRows || own.changes !== 0 ? own.changes : earlier.changes;
    if (own.lastInsertRowid !== 0 || earlier.rowid === 0) return { changes, rowid: own.lastInsertRowid };
    return { changes, rowid: hasInserted ? null : earlier.rowid };
  }
}

function readsCounters(tokens: Tokens): boolean {
  return tokens.some(
    (token, index) => /^\W?(?:changes|last_insert_rowid)\W?$/u.test(token) && tokens[index + 2] === ")",
  );
}

function setCounters(tx: SqlTransaction, changes: number, rowid: number | bigint): Promise<void> {
  return tx.exec(`CREATE TEMP TABLE quorate_counters (id INTEGER PRIMARY KEY);
    INSERT INTO quorate_counters VALUES (${rowid});
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${changes})
      REPLACE INTO quorate_counters SELECT ${rowid} FROM n;
    DROP TABLE quorate_counters`);
}

/** Turns the function of a transaction into a handle. */
function beginTransaction(transact: Transact, foreignKeys: boolean): Promise<OpenTransaction> {
  return new Promise((resolve, reject) => {
    const work = (tx: SqlTransaction): Promise<void> =>
      new Promise((commit, rollBack) => {
        async function end(verdict: "commit" | "rollback"): Promise<void> {
          if (verdict === "commit") {
            commit();
            return ended;
          }
          rollBack(new Error("The migration has rolled its transaction back."));
          await Promise.allSettled([ended]);
        }
        resolve({ tx, end, bytes: 0, hasChangedRows: false, hasInserted: false });
      });
    const ended = transact(work, { isMigration: true, foreignKeys });
    ended.catch(reject);
  });
}
