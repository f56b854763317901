import type { AsyncClosable } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import type { LogEntry, ReplicatedStore, StoreReplica } from "@quorate/sdk";

/** What SQLite returns. An integer is a bigint only if a number cannot hold it. */
export type SqlValue = null | number | bigint | string | Uint8Array;
/** A boolean is stored as 1 or 0, and a date as its ISO text. */
export type SqlInput = SqlValue | boolean | Date | ArrayBufferView;
/** The parameters of a statement: an array for `?`, or an object for named parameters. Each needs a value, which may be null. */
export type SqlValues = readonly SqlInput[] | Readonly<Record<string, SqlInput>>;
export type SqlStatement = readonly [sql: string, values?: SqlValues];
export type SqlRow = Record<string, SqlValue>;

export interface SqlRows<Row = SqlRow> {
  /** Each row as an object, by the names of its columns. */
  readonly rows: Row[];
  /** Each row as an array. Unlike `rows`, it keeps columns that have the same name. */
  readonly arrays: SqlValue[][];
}

export interface SqlRunResult<Row = SqlRow> extends SqlRows<Row> {
  /** The number of rows that the statement has inserted, updated or deleted. */
  readonly changes: number;
  /** 0 if the call has inserted nothing so far. */
  readonly lastInsertRowid: number | bigint;
}

export interface SqlCommandOptions {
  /** For 24 hours, a call with the same key changes nothing, and returns the result of the first call. */
  readonly idempotencyKey?: string | undefined;
  /** Whether this call checks foreign keys, and runs their actions. The default is true. */
  readonly foreignKeys?: boolean;
}

export interface SqlCallOptions extends SqlCommandOptions, CallOptions {}

/** One transaction, as an entry of the log. `sqlCommand` makes it. */
export interface SqlCommand extends SqlCommandOptions {
  /** The version of this format. */
  readonly sqlite: 1;
  readonly dateMs: number;
  readonly seed: Uint8Array;
  /** A script, or a list of statements. */
  readonly sql: string | readonly SqlStatement[];
}

/** The result of a command: either `rows` or an `error`. After an error, nothing has changed. */
export interface SqlCommandResult {
  /** The rows of the last statement. */
  readonly rows?: SqlRow[];
  /** One for each statement; none for a script. */
  readonly results?: SqlRunResult[];
  readonly error?: string;
  /** SQLite's extended result code, if the command has failed. */
  readonly sqliteCode?: number;
}

export interface SqliteStoreOptions {
  /**
   * Called if the file has changed while it was closed, if it got no checksum, or if a command was slow. By default,
   * the message goes to `process.emitWarning`.
   */
  readonly onWarning?: (message: string) => void;
}

/** A SQLite file, for `replicate` and `seed`. It may be opened again after `close`. */
export interface SqliteStore extends ReplicatedStore<SqlCommand, SqlCommandResult> {
  open(): string;
  apply(entries: readonly LogEntry<SqlCommand>[]): SqlCommandResult[];
  close(): void;
  save(): Generator<Uint8Array, void, undefined>;
  load(stream: AsyncIterable<Uint8Array>): Promise<void>;
  digest(): Promise<string>;
  beginDigest(): () => Promise<string>;
  readonly digestVersion: number;
  hasUnreplicatedData(): boolean;
  setPosition(position: string): void;
  /** Reads the local file. An object as the first value has the named parameters. */
  query(sql: string, ...values: (SqlInput | Readonly<Record<string, SqlInput>>)[]): SqlRow[];
}

/** What `replicateSqlite` returns: one replica of a SQLite database. Its methods throw `REFUSED` if SQLite rejects a statement. */
export interface SqliteDatabase extends AsyncClosable {
  /** The replica that applies the log to the file, with `barrier`, `compare` and the signal `ended`. */
  readonly replica: StoreReplica<SqlCommand, SqlCommandResult>;
  /** Runs one statement on all replicas. */
  run<Row = SqlRow>(sql: string, values?: SqlValues, options?: SqlCallOptions): Promise<SqlRunResult<Row>>;
  /** Runs `work` as one strictly serializable transaction, and returns its result. After a conflict, `work` runs again. */
  transaction<T>(work: (tx: SqlTransaction) => T | PromiseLike<T>, options?: SqlTransactionOptions): Promise<T>;
  /** Runs all statements or none, and returns a result for each. */
  transaction(statements: readonly SqlStatement[], options?: SqlCallOptions): Promise<SqlRunResult[]>;
  /** Runs a script as one transaction. */
  exec(script: string, options?: SqlCallOptions): Promise<void>;
  /** Runs a query on the local file. It is linearizable: it sees every write that has returned, in any process. */
  read<Row = SqlRow>(sql: string, values?: SqlValues, options?: CallOptions): Promise<SqlRows<Row>>;
  /** Reads the file as it is now, which may lack the latest calls of other replicas. */
  readLocal<Row = SqlRow>(sql: string, values?: SqlValues): SqlRows<Row>;
  /** Runs the migrations that no process has run yet, in order, each as one transaction. Returns their names. */
  migrate(migrations: readonly SqlMigration[], options?: CallOptions): Promise<string[]>;
  /**
   * Writes a compact copy of the database to `path`, which must not exist. The copy has every write that has
   * returned. `options` limits only the wait for those writes.
   */
  backup(path: string, options?: CallOptions): Promise<void>;
  /** Stops following the log, and closes the file. */
  close(): Promise<void>;
}

/** The statements of one interactive transaction. They see each other's changes. */
export interface SqlTransaction {
  /** Runs one statement in the transaction. */
  run<Row = SqlRow>(sql: string, values?: SqlValues): Promise<SqlRunResult<Row>>;
  /** The same as `run`, so that a helper can take either a database or a transaction. */
  read<Row = SqlRow>(sql: string, values?: SqlValues): Promise<SqlRows<Row>>;
  /** Runs a script in the transaction. */
  exec(script: string): Promise<void>;
}

export interface SqlTransactionOptions extends SqlCallOptions {
  /** Limits the whole transaction, including its function. 0 means no limit. The default is a minute. */
  readonly timeoutMs?: number;
  /**
   * Whether the function runs again after a conflict. With false, the transaction takes the write lock first, and
   * runs the function once. A conflict then throws `REFUSED`, with the `sqliteCode` 517. The default is true.
   */
  readonly retry?: boolean;
  /** Required with an `idempotencyKey`: plain data that describes the operation. The key is `REFUSED` for another request. */
  readonly request?: unknown;
}

export interface SqlMigration {
  /** Identifies the migration. The table `quorate_migrations` has the names of those that have run. */
  readonly name: string;
  /** A script, or the function of a transaction. */
  readonly up: string | ((tx: SqlTransaction) => unknown);
}
