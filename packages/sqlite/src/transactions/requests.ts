/**
 * Binds the idempotency key of a transaction's function to the option `request`.
 *
 * The digests are in an ordinary table, which the last step of the transaction writes. So replicas need no rule for them.
 * A result without a digest, as stored before 0.9.0, matches every request.
 */
import { createHash } from "node:crypto";
import { QuorateError } from "@quorate/base";
import { onceOf } from "@quorate/sdk";
import { KEEP_COUNT, KEEP_MS } from "../commands/stored-results.ts";
import { type Connection, RESULT, valueOf } from "../driver.ts";
import type { SqlTransactionOptions } from "../types.ts";

export const REQUESTS_TABLE = "quorate_requests";
const CREATE = `CREATE TABLE IF NOT EXISTS ${REQUESTS_TABLE} (id INTEGER PRIMARY KEY, key_hash TEXT UNIQUE, date_ms INTEGER, request_hash TEXT);`;

export class KeyedRequest {
  readonly #key: string;
  readonly #keyHash: string;
  readonly #requestHash: string;

  /** Returns undefined for a transaction without a key. */
  static of({ idempotencyKey, request }: SqlTransactionOptions): KeyedRequest | undefined {
    if (idempotencyKey === undefined) return undefined;
    return new KeyedRequest(idempotencyKey, onceOf({ idempotencyKey, request })!.requestDigest);
  }

  private constructor(key: string, requestDigest: Uint8Array) {
    this.#key = key;
    this.#keyHash = createHash("sha256").update(key).digest("hex");
    this.#requestHash = requestDigest.toHex();
  }

  /**
   * Returns the step that records the request. It is a script, which has no results, so it never causes a conflict.
   * Rows expire by the rule of the stored results, which are at least as many, so no row goes before its result.
   */
  toScript(reader: Connection, dateMs: number): string {
    // Even a CREATE that does nothing makes each replica read its schema anew.
    return `${hasTable(reader) ? "" : CREATE}
      REPLACE INTO ${REQUESTS_TABLE} VALUES (NULL, '${this.#keyHash}', ${dateMs}, '${this.#requestHash}');
      DELETE FROM ${REQUESTS_TABLE} WHERE id IN (SELECT id FROM ${REQUESTS_TABLE} ORDER BY id LIMIT 2)
        AND id <= (SELECT max(id) FROM ${REQUESTS_TABLE}) - ${KEEP_COUNT} AND abs(date_ms - ${dateMs}) > ${KEEP_MS}`;
  }

  /** Whether the stored result of the key belongs to this request. */
  matches(reader: Connection): boolean {
    if (!hasTable(reader)) return true;
    const first = valueOf(reader, `SELECT request_hash FROM ${REQUESTS_TABLE} WHERE key_hash = ?`, this.#keyHash);
    return first === undefined || first === this.#requestHash;
  }

  refusal(): QuorateError {
    const message = `The idempotency key ${JSON.stringify(this.#key)} was used for another request. Repeat that one unchanged, or use a new key for a new operation.`;
    return new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { sqliteCode: RESULT.error } });
  }
}

function hasTable(reader: Connection): boolean {
  return valueOf(reader, "SELECT 1 FROM sqlite_schema WHERE name = ?", REQUESTS_TABLE) !== undefined;
}
