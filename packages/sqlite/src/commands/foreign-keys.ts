/**
 * Refuses the statements that rely on a `PRAGMA foreign_keys = ON` which SQLite ignores, as it does within any transaction.
 * This runs only in the caller's process, so stored commands replay unchanged.
 */
import { QuorateError } from "@quorate/base";
import { RESULT } from "../driver.ts";
import { changesRows, foreignKeysSetBy, splitScript, type Tokens, unquote } from "./outline.ts";

const ADVICE = {
  call: "Run the later statements in a call of their own, without the option foreignKeys: false.",
  migration: 'Put the later statements into the next migration, or write "COMMIT; PRAGMA foreign_keys = ON; BEGIN".',
  connection: "Run the pragma outside the transaction.",
};

/** Finds a foreign key to the table ?1 that acts on a delete, if ?2, or on an update, if ?3. */
const FIND_ACTION = `SELECT 1 FROM sqlite_schema AS s, pragma_foreign_key_list(s.name) AS k
  WHERE s.type = 'table' AND k."table" = ?1 COLLATE NOCASE
    AND (?2 AND k.on_delete <> 'NO ACTION' OR ?3 AND k.on_update <> 'NO ACTION') LIMIT 1`;

export function pragmaIgnored(where: keyof typeof ADVICE): QuorateError {
  const message = `PRAGMA foreign_keys = ON has no effect in a transaction that has them off, so later statements would skip their checks and cascades. ${ADVICE[where]}`;
  return new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { sqliteCode: RESULT.auth } });
}

/** Follows the SQL of one transaction that has foreign keys off. */
export class ForeignKeyWatch {
  #areWanted = false;

  /** Returns the statements of `sql` that change rows after the SQL has turned foreign keys on. */
  findUnchecked(sql: string): Tokens[] {
    if (!this.#areWanted && !/foreign_keys/iu.test(sql)) return [];
    const unchecked: Tokens[] = [];
    for (const { tokens } of splitScript(sql)) {
      this.#areWanted = foreignKeysSetBy(tokens) ?? this.#areWanted;
      const dropsTable = tokens[0] === "drop" && tokens[1] === "table";
      if (this.#areWanted && (changesRows(tokens) || dropsTable)) unchecked.push(tokens);
    }
    return unchecked;
  }
}

/**
 * Returns a query that has a row if foreign keys would act on the statement, as by a cascade; null if they cannot.
 * A dropped table does not count, because drizzle-kit turns foreign keys on after the first of its rebuilds.
 */
export function actionQueryOf(tokens: Tokens): [sql: string, values: [string, bigint, bigint]] | null {
  if (!changesRows(tokens)) return null;
  const verbAt = tokens.findIndex((token) => ["into", "update", "delete"].includes(token));
  const verb = tokens[verbAt];
  const hasConflictClause = verb === "update" && tokens[verbAt + 1] === "or";
  const nameAt = verbAt + (verb === "delete" ? 2 : hasConflictClause ? 3 : 1);
  const name = tokens[tokens[nameAt + 1] === "." ? nameAt + 2 : nameAt];
  const deletes = verb === "delete" || tokens.slice(0, nameAt).includes("replace");
  const updates = tokens.includes("update");
  if (name === undefined || !(deletes || updates)) return null;
  return [FIND_ACTION, [unquote(name), BigInt(deletes), BigInt(updates)]];
}
