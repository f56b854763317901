/**
 * Limits of the key-value store. They influence the results of commands, so they must be equal on
 * every replica. They must also never change while the log exists. After a restart, a node applies
 * old entries again, and other limits could give other results.
 */
export interface KvLimits {
  /** Maximum size of a key in UTF-8, in bytes. The default is 1,024. */
  readonly keyBytesMax: number;
  /** Maximum size of a value in bytes. The default is 1 MiB. */
  readonly valueBytesMax: number;
  /**
   * Maximum number of operations and conditions in one command, including nested ones. The default
   * is 10,000.
   */
  readonly operationsMax: number;
  /** Maximum depth of nested transactions. The default is 8. */
  readonly nestingMax: number;
  /**
   * Maximum number of keys that one command may change. The default is 10,000. To delete more keys,
   * send several commands.
   */
  readonly changesMax: number;
  /**
   * Maximum number of ephemeral keys in one session. When the session ends, a single step of the
   * log deletes all of them, so this limit keeps the step short. The default is 10,000.
   */
  readonly ephemeralKeysMax: number;
  /**
   * Maximum size of all keys and values in bytes, including a rough overhead per key. The default
   * is 4 GiB. A full store refuses every write that would make it larger.
   */
  readonly storeBytesMax: number;
  /**
   * Maximum number of revisions in the history, which serves watches and reads of past revisions.
   * The default is 10,000.
   */
  readonly historyRevisionsMax: number;
  /** Maximum size of the changes in the history, in bytes. The default is 256 MiB. */
  readonly historyBytesMax: number;
  /**
   * Maximum age of the changes in the history, in milliseconds of log time. Older changes are
   * dropped only when another change is applied. The default is 0, which means no limit by age.
   */
  readonly historyAgeMs: number;
  /**
   * Maximum number of revisions that one step may drop from the history. This keeps each step short
   * when much has to be dropped. The default is 64.
   */
  readonly compactionRevisionsMax: number;
  /**
   * Limits how many changes one step drops from the history. A step that adds N changes stops once
   * it has dropped N plus this number. It always drops whole revisions, so it may drop more than
   * that. The default is 1,024.
   */
  readonly compactionChangesMax: number;
  /**
   * Maximum number of expired keys that one clock step deletes. Later clock steps delete the others.
   * If a command reads or changes one of them before that, the store deletes this key first. The
   * default is 1,000.
   */
  readonly expiriesMax: number;
  /** Maximum number of keys in one page of a range. The default is 10,000. */
  readonly pageKeysMax: number;
  /**
   * Maximum size of one page of a range, in bytes. A page always has at least one key, even if this
   * key alone is larger. The default is 1 MiB.
   */
  readonly pageBytesMax: number;
  /**
   * Maximum number of keys that one query counts. Clients count larger ranges with several queries.
   * The default is 100,000.
   */
  readonly countKeysMax: number;
  /**
   * Maximum number of keys that one command or read-only transaction reads in ranges. All its
   * conditions and range reads count together. A condition that compares values counts one more key
   * for each full KiB that it compares. The default is 500,000.
   */
  readonly rangeKeysMax: number;
  /**
   * Number of revisions between two progress events of a watch. Such an event tells the client that
   * it has received all changes up to a revision, even if the watched keys did not change. After a
   * reconnect, the watch resumes from that revision. So this number must be far below
   * `historyRevisionsMax`: otherwise the history may have dropped the revision by then. Revisions
   * that change no key are not counted. Beyond 500 watches, a replica sends about 3,000 of these events a second. The default is 1,000.
   */
  readonly progressIntervalRevisions: number;
}

/** Clients name it in an error, and need no other limit. */
export const DEFAULT_NESTING = 8;

/** The default limits of the key-value store. `KvLimits` describes each one. */
export const KV_LIMITS: KvLimits = {
  keyBytesMax: 1024,
  valueBytesMax: 1 << 20,
  operationsMax: 10_000,
  nestingMax: DEFAULT_NESTING,
  changesMax: 10_000,
  ephemeralKeysMax: 10_000,
  storeBytesMax: 2 ** 32,
  historyRevisionsMax: 10_000,
  historyBytesMax: 256 << 20,
  historyAgeMs: 0,
  compactionRevisionsMax: 64,
  compactionChangesMax: 1024,
  expiriesMax: 1000,
  pageKeysMax: 10_000,
  pageBytesMax: 1 << 20,
  countKeysMax: 100_000,
  rangeKeysMax: 500_000,
  progressIntervalRevisions: 1000,
};
