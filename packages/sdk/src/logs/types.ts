import type { CallOptions, Transactional } from "@quorate/machine";

/** One entry of a log. */
export interface LogEntry<Value = unknown> {
  /** 1 for the first entry, and one more for each further one. */
  readonly index: number;
  /**
   * Identifies this entry, even after a restore has given its index to another one. Store it unchanged, and pass it
   * as `after` to resume reading.
   */
  readonly position: string;
  readonly value: Value;
}

export interface LogReadOptions extends CallOptions {
  /** Reads the entries after this index or position. By default, reading begins at the oldest entry that is left. */
  readonly after?: number | string;
  /** The maximum number of entries in a page. A page may have fewer although more follow. The default is 1,000. */
  readonly limit?: number;
}

export interface LogAppendOptions extends CallOptions {
  /**
   * Not empty, of any length. For 24 hours, an append to this log with the same key and value returns the first index, and
   * adds nothing. With another value, it is `REFUSED`. A key from a user's request must include that user.
   */
  readonly idempotencyKey?: string | undefined;
  /** The index or position that the last entry must have; 0 for an empty log. Otherwise the append is `REFUSED`. It must not be `undefined`. */
  readonly expectedEnd?: number | string;
}

/** A log within `transact`. */
export interface LogInTransaction<Value> {
  /** Appends the value if the transaction commits. The commit chooses its index, so appends do not conflict. */
  appendAtCommit(value: Value): void;
  /**
   * Returns the index that the entry has if the transaction commits. You must await it. It conflicts with every other
   * append to the log, so prefer `appendAtCommit` unless you need the index.
   */
  append(value: Value): Promise<number>;
}

/**
 * What `q.log` returns: an append-only list of values, which all readers see in the same order.
 *
 * @example
 * ```ts
 * import { connect } from "quorate";
 *
 * await using q = connect();
 * const sales = q.log<string>("sales");
 * const index = await sales.append("A1");
 * console.log(await sales.read({ after: index - 1 }));
 * ```
 */
export interface ReplicatedLog<Value = unknown> extends Transactional<never, never, LogInTransaction<Value>> {
  readonly name: string;
  /**
   * Appends a value, and returns its index. The appends of one connection keep their order, even if you do not await
   * them.
   */
  append(value: Value, options?: LogAppendOptions): Promise<number>;
  /**
   * Returns the next entries; none at the end of the log.
   *
   * @throws QuorateError `TRIMMED`, `LOG_CHANGED`, or `BAD_OPTION` for an index beyond the end.
   */
  read(options?: LogReadOptions): Promise<readonly LogEntry<Value>[]>;
  /**
   * Yields all further entries in batches of at most `limit`, until the signal aborts. It waits out outages, and throws
   * like `read`.
   */
  follow(options?: Pick<LogReadOptions, "after" | "limit" | "signal">): AsyncIterable<readonly LogEntry<Value>[]>;
  /** Returns the index and the position of the last entry. An empty log has the index 0. */
  end(options?: CallOptions): Promise<{ readonly index: number; readonly position: string }>;
  /**
   * Deletes the entries before an index or a position, in steps. The time limit applies to each. A trim may be repeated.
   *
   * @throws QuorateError `REFUSED` if a store follows the log, and its newest snapshot is older than that entry.
   */
  trim(before: number | string, options?: CallOptions): Promise<void>;
}
