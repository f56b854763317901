/**
 * The commands, queries, results and events of the key-value machine. `codecs.ts` defines their
 * bytes.
 */

/**
 * Selects keys:
 *
 * - `key`: only the key that is equal to `from`.
 * - `prefix`: all keys that start with `from`.
 * - `span`: the key `from` and all later ones, up to but excluding `end`. If `end` is empty, the
 *   range extends to the last key.
 *
 * `end` is empty for `key` and `prefix`.
 */
export interface KeyRange {
  readonly kind: "key" | "prefix" | "span";
  readonly from: string;
  readonly end: string;
}

/** Also return the state that the key had before the change. */
export const FLAG_PREVIOUS = 1;
/** Bind the key to the client's session: the key is deleted when the session ends. */
export const FLAG_EPHEMERAL = 2;
/** Keep the present value of the key, which must exist. */
export const FLAG_KEEP_VALUE = 4;
/** Keep the present session and expiry of the key, if it exists. */
export const FLAG_KEEP_LIFETIME = 8;
/** Return the keys in descending order. */
export const FLAG_DESCENDING = 16;
/** Return the keys without their values. */
export const FLAG_KEYS_ONLY = 32;
/** Return only the number of keys. */
export const FLAG_COUNT_ONLY = 64;
/** For a watch: do not report puts. */
export const FLAG_NO_PUTS = 128;
/** For a watch: do not report deletes. */
export const FLAG_NO_DELETES = 256;

/**
 * Sets a key. `value` is null if and only if `FLAG_KEEP_VALUE` is set. The key expires after
 * `ttlMs` milliseconds of log time; 0 means that it does not expire.
 */
export interface Put {
  readonly kind: "put";
  readonly key: string;
  readonly value: Uint8Array | null;
  readonly flags: number;
  readonly ttlMs: number;
}
/**
 * Deletes the first `limit` keys of a range, or the whole range if `limit` is 0. The store refuses
 * the command if it would change more keys than `changesMax` allows.
 */
export interface Delete {
  readonly kind: "delete";
  readonly range: KeyRange;
  readonly limit: number;
  readonly flags: number;
}
/** The expected state of a key: absent, a value, or the revision that last changed it. */
export type Expected =
  | { readonly kind: "absent" }
  | { readonly kind: "value"; readonly value: Uint8Array }
  | { readonly kind: "revision"; readonly modRevision: number };
/** Sets a key to `value` if its state is as expected; a `value` of null deletes the key. */
export interface CompareAndSet {
  readonly kind: "compareAndSet";
  readonly key: string;
  readonly expected: Expected;
  readonly value: Uint8Array | null;
  readonly flags: number;
  readonly ttlMs: number;
}
/**
 * Adds `by` to the decimal number that the key stores. An absent key counts as 0. Session and
 * expiry stay as they are.
 */
export interface Increment {
  readonly kind: "increment";
  readonly key: string;
  readonly by: number;
}
/**
 * Appends `tail` to the value. An absent key counts as empty. Session and expiry stay as they are.
 */
export interface Append {
  readonly kind: "append";
  readonly key: string;
  readonly tail: Uint8Array;
}
/**
 * Applies `operations` if all conditions in `when` hold, and `otherwise` if not. All changes get
 * the same revision. If one operation is refused, nothing is changed.
 */
export interface KvTransaction {
  readonly kind: "transaction";
  readonly when: readonly Compare[];
  readonly operations: readonly TransactionOperation[];
  readonly otherwise: readonly TransactionOperation[];
}
/**
 * Reads one page of a range. `after` is the last key of the previous page, or empty for the first
 * page. `limit` is the maximum number of keys; 0 means as many as fit in a page.
 */
export interface RangeRead {
  readonly kind: "range";
  readonly range: KeyRange;
  readonly after: string;
  readonly limit: number;
  readonly flags: number;
}
/**
 * Drops the changes up to `revision` from the history, which serves watches and reads of past
 * revisions.
 */
export interface Compact {
  readonly kind: "compact";
  readonly revision: number;
}

/** An operation. Clients send it as a command of its own, or within a transaction. */
export type TransactionOperation = Put | Delete | CompareAndSet | Increment | Append | KvTransaction | RangeRead;
export type Command = TransactionOperation | Compact;

export type Operator = "=" | "!=" | "<" | ">";
/** The numeric property of a key that a condition compares. */
export type ComparedNumber = "version" | "createRevision" | "modRevision" | "session";

/**
 * A condition on one key, or on every existing key in a range. If a key is absent, its version,
 * revisions and session count as 0. A condition on the value of an absent key is true only if the
 * operator is `!=`.
 */
export type CompareKey =
  | { readonly kind: "value"; readonly range: KeyRange; readonly operator: Operator; readonly operand: Uint8Array }
  | { readonly kind: ComparedNumber; readonly range: KeyRange; readonly operator: Operator; readonly operand: number };
export type Compare =
  | CompareKey
  /** Checks that the lock is held under this fencing token when the command is applied. */
  | { readonly kind: "lockHeld"; readonly lock: string; readonly token: number }
  /** Checks that the session has not ended. */
  | { readonly kind: "sessionLives"; readonly session: number };

/**
 * A key as sent to clients. `value` is null if values were left out. `session` is 0 for a key that
 * is not ephemeral. `expiresAtMs` is in log time, 0 for a key that does not expire.
 */
export type KeyTuple = readonly [
  key: string,
  value: Uint8Array | null,
  createRevision: number,
  modRevision: number,
  version: number,
  session: number,
  expiresAtMs: number,
];

/** Why the store refused a command or a query. */
export type RefusalCode =
  | "TOO_LARGE"
  | "RESULT_TOO_LARGE"
  | "TOO_MANY"
  | "STORE_FULL"
  | "KEY_ABSENT"
  | "NOT_A_NUMBER"
  | "OUT_OF_RANGE"
  | "NO_SESSION"
  | "COMPACTED";

/**
 * A refusal. Nothing was changed. `subject` is the key that caused it, or says what was counted,
 * for example `operations`. If a limit was exceeded, `limit` is that limit, and `size` is the
 * number that exceeded it, for example the bytes of a value. For `COMPACTED`, `size` is the
 * requested revision, and `limit` is the lowest revision that can still be read.
 */
export interface Refused {
  readonly kind: "refused";
  readonly code: RefusalCode;
  readonly subject: string;
  readonly size: number;
  readonly limit: number;
}

export function refused(code: RefusalCode, subject: string, size: number = 0, limit: number = 0): Refused {
  return { kind: "refused", code, subject, size, limit };
}

export interface PutDone {
  readonly kind: "put";
  readonly previous: KeyTuple | null;
}
/**
 * The result of every put without flags and expiry. All these puts return this one object, so it is
 * encoded only once.
 */
export const PUT_DONE: PutDone = { kind: "put", previous: null };
/**
 * The result of a delete. `count` is the number of deleted keys. `previous` has their last states
 * if `FLAG_PREVIOUS` is set, and is empty otherwise. `more` is true if the range has more keys than
 * `limit` allowed to delete.
 */
export interface DeleteDone {
  readonly kind: "delete";
  readonly count: number;
  readonly previous: readonly KeyTuple[];
  readonly more: boolean;
}
/**
 * The result of a compare-and-set. `found` is the state of the key before the operation; null if
 * the key was absent.
 */
export interface CompareAndSetDone {
  readonly kind: "compareAndSet";
  readonly swapped: boolean;
  readonly found: KeyTuple | null;
}
export interface IncrementDone {
  readonly kind: "increment";
  readonly value: number;
}
/** The result of an append. `bytes` is the new length of the value. */
export interface AppendDone {
  readonly kind: "append";
  readonly bytes: number;
}
export interface TransactionDone {
  readonly kind: "transaction";
  readonly succeeded: boolean;
  readonly results: readonly OperationDone[];
}
/**
 * One page of a range. `count` is the number of keys in this page. To read the next page, use
 * `next` as `after` in the next `RangeRead`. `next` is empty if this is the last page.
 */
export interface RangeDone {
  readonly kind: "range";
  readonly entries: readonly KeyTuple[];
  readonly count: number;
  readonly next: string;
}
export interface CompactDone {
  readonly kind: "compact";
  readonly compactedTo: number;
}

/** The result of an operation. Its `kind` is the same as that of the operation. */
export type OperationDone =
  | PutDone
  | DeleteDone
  | CompareAndSetDone
  | IncrementDone
  | AppendDone
  | TransactionDone
  | RangeDone;
export type Result = Refused | OperationDone | CompactDone;

/** Reads a range as it was at revision `atRevision`; 0 reads the present state. */
export interface RangeQuery extends RangeRead {
  readonly atRevision: number;
}
export type Query =
  | { readonly kind: "get"; readonly key: string; readonly atRevision: number }
  | RangeQuery
  | { readonly kind: "status" }
  | ReadTransaction
  | QueueQuery;
/**
 * Reads one page from the index of a job queue, as a `RangeDone`. `free` lists the keys of the jobs that are neither
 * claimed nor delayed, after the key `after`. `marks` lists the earliest due marks, by date. An empty page with a cursor
 * means that the index is being built: ask again.
 */
export interface QueueQuery {
  readonly kind: "queue";
  readonly queue: string;
  readonly list: "free" | "marks";
  readonly after: string;
  readonly limit: number;
}
/**
 * A transaction that only reads. Clients send it as a query, so it adds no entry to the log. If the
 * results do not all fit in one page, or the ranges have more than `rangeKeysMax` keys together, the
 * answer contains only the first results (at least one). The client then reads the remaining ranges
 * one by one, at the revision of the answer.
 */
export interface ReadTransaction {
  readonly kind: "transaction";
  readonly when: readonly Compare[];
  readonly operations: readonly RangeRead[];
  readonly otherwise: readonly RangeRead[];
}
export interface ReadTransactionAnswer {
  readonly kind: "transaction";
  readonly succeeded: boolean;
  readonly results: readonly RangeDone[];
}
/**
 * The size of the store and of its history of changes. `bytes` is the sum of `countBytes` over all
 * keys. The history has the changes after revision `compactedTo`. `lastRevision` is the last
 * revision that changed a key.
 */
export interface StatusAnswer {
  readonly kind: "status";
  readonly keys: number;
  readonly bytes: number;
  readonly lastRevision: number;
  readonly compactedTo: number;
  readonly historyRevisions: number;
  readonly historyBytes: number;
}
export type Answer =
  | Refused
  | { readonly kind: "get"; readonly entry: KeyTuple | null }
  | RangeDone
  | StatusAnswer
  | ReadTransactionAnswer;

/**
 * Watches all changes in `range` after `afterRevision`. `flags` may include `FLAG_PREVIOUS`,
 * `FLAG_KEYS_ONLY`, `FLAG_NO_PUTS` and `FLAG_NO_DELETES`.
 */
export interface WatchRequest {
  readonly range: KeyRange;
  readonly afterRevision: number;
  readonly flags: number;
}

/** Why a key changed: by a command, because it expired, or because its session ended. */
export type ChangeCause = "command" | "expired" | "session-ended";
/**
 * One change of a key. `entry` is the new state; null if the key was deleted. `previous` is the
 * state before the change; null if the key was absent, or if `FLAG_PREVIOUS` is not set.
 */
export interface KeyChange {
  readonly key: string;
  readonly entry: KeyTuple | null;
  readonly previous: KeyTuple | null;
  readonly cause: ChangeCause;
}

/**
 * An event of a watch.
 *
 * - `changes`: the changes that one revision made to the watched keys. If there are very many, they
 *   are split into several events. `fragment` numbers these events from 0, and `last` marks the
 *   last one.
 * - `progress`: all changes up to `revision` have been sent.
 * - `compacted`: the watch has ended, because the store dropped changes before they were sent. It
 *   has dropped all changes up to `revision`.
 */
export type Event =
  | {
      readonly kind: "changes";
      readonly revision: number;
      readonly changes: readonly KeyChange[];
      readonly fragment: number;
      readonly last: boolean;
    }
  | { readonly kind: "progress"; readonly revision: number }
  | { readonly kind: "compacted"; readonly revision: number };

/** The types that the key-value machine defines for `MachineDefinition`. */
export interface KvShape {
  command: Command;
  result: Result;
  query: Query;
  answer: Answer;
  watch: WatchRequest;
  event: Event;
}
