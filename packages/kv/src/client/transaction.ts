import type { Compare, Operator, TransactionOperation } from "../machine/command.ts";
import type { KvEntry, KvRange, LifetimeOptions, Value } from "./entry.ts";

/** A condition of a transaction. Use `compare` to create it. */
export interface Condition {
  readonly compare: Compare;
}

/** An operation of a transaction. Use `operation` to create it. */
export interface Operation {
  readonly command: TransactionOperation;
}

/** The keys that a condition compares: one key, or every existing key in a range. */
export type Compared = string | KvRange;

/** Functions that create conditions; see `compare`. */
export interface Comparisons {
  /** Compares the value, byte by byte. An absent key differs from every value. */
  value(compared: Compared, operator: Operator, operand: Value): Condition;
  /**
   * Compares the version of the key. The version is 1 when the key is created, and grows by 1 with
   * each revision that changes the key. An absent key has the version 0.
   */
  version(compared: Compared, operator: Operator, operand: number): Condition;
  /** Compares the revision that created the key; 0 for an absent key. */
  createRevision(compared: Compared, operator: Operator, operand: number): Condition;
  /** Compares the revision that last changed the key; 0 for an absent key. */
  modRevision(compared: Compared, operator: Operator, operand: number): Condition;
  /**
   * Compares the id of the session that the key belongs to; 0 if the key is absent or not
   * ephemeral.
   */
  session(compared: Compared, operator: Operator, operand: number): Condition;
  /** Holds if the key does not exist. */
  absent(key: string): Condition;
  /** Holds if the key exists. */
  present(key: string): Condition;
  /**
   * Holds if the lock is held under this fencing token when the transaction is applied. So a client
   * that has lost the lock can no longer change anything by this transaction.
   */
  lockHeld(lock: string, token: number): Condition;
  /** Holds if the session has not ended. */
  sessionLives(session: number): Condition;
}

/**
 * The state that a compare-and-set expects: a value, null for an absent key, or the revision that
 * last changed the key.
 */
export type ExpectedState = Value | null | { readonly modRevision: number };

/** Functions that create operations; see `operation`. */
export interface Operations {
  /** Sets the value of a key. */
  put(key: string, value: Value, options?: LifetimeOptions & { readonly previous?: boolean }): Operation;
  /** Changes the lifetime of an existing key and keeps its value. */
  touch(key: string, options?: LifetimeOptions): Operation;
  /** Deletes a key. */
  delete(key: string, options?: { readonly previous?: boolean }): Operation;
  /** Deletes the first `limit` keys of a range. Without `limit`, deletes all of them. */
  deleteRange(range: KvRange, options?: { readonly previous?: boolean; readonly limit?: number }): Operation;
  /**
   * Sets a key to `value` if its state equals `expected`. If `value` is null, deletes the key
   * instead.
   */
  compareAndSet(key: string, expected: ExpectedState, value: Value | null, options?: LifetimeOptions): Operation;
  /**
   * Adds `by` (1 by default) to the decimal number that the key stores. An absent key counts as 0.
   */
  increment(key: string, by?: number): Operation;
  /** Appends bytes to the value of a key. An absent key counts as empty. */
  append(key: string, tail: Value): Operation;
  /** Reads a key. The result has the kind `range`, with one entry or none. */
  get(key: string): Operation;
  /** Reads one page of a range, including the changes of earlier operations in the transaction. */
  range(range: KvRange, options?: RangeOperationOptions): Operation;
  /**
   * Runs a nested transaction, which has its own conditions. The outer transaction has one result
   * for it, of the kind `transaction`. This result contains the results of the nested operations.
   */
  transaction(when: readonly Condition[], then: readonly Operation[], otherwise?: readonly Operation[]): Operation;
}

/** Options of a range read within a transaction. They mean the same as in `RangeOptions`. */
export interface RangeOperationOptions {
  readonly limit?: number;
  readonly after?: string;
  readonly descending?: boolean;
  readonly keysOnly?: boolean;
  /** Returns only the number of keys. The default is false. */
  readonly countOnly?: boolean;
}

/**
 * The result of one operation in a transaction. Its `kind` is the name of the function that created
 * the operation, with three exceptions: `touch` gives `put`, `deleteRange` gives `delete`, and
 * `get` gives `range`.
 */
export type OperationResult =
  | { readonly kind: "put"; readonly previous: KvEntry | null }
  | {
      readonly kind: "delete";
      readonly count: number;
      readonly previous: readonly KvEntry[];
      readonly more: boolean;
    }
  | { readonly kind: "compareAndSet"; readonly swapped: boolean; readonly found: KvEntry | null }
  | { readonly kind: "increment"; readonly value: number }
  | { readonly kind: "append"; readonly bytes: number }
  | { readonly kind: "transaction"; readonly succeeded: boolean; readonly results: readonly OperationResult[] }
  | { readonly kind: "range"; readonly entries: readonly KvEntry[]; readonly count: number; readonly next: string };

/** The result of a transaction. */
export interface TransactionResult {
  /**
   * True if all conditions held, so that the operations of `do` ran. False if those of `otherwise`
   * ran.
   */
  readonly succeeded: boolean;
  /** The results of the operations that ran, in order. */
  readonly results: readonly OperationResult[];
  /**
   * The revision of all changes of the transaction. For a read-only transaction: the revision that
   * all its results reflect.
   */
  readonly revision: number;
}
