/** `replicateSqlite`: the methods that users call, which check their arguments. */
import { argument, hasCode, reasonOf, warn } from "@quorate/base";
import { createNodeClock } from "@quorate/log/node";
import { CALL_OPTIONS, defaultTimeoutOf } from "@quorate/machine";
import {
  findParts,
  LATCH,
  type LatchOptions,
  type LogLatch,
  type Quorate,
  type ReplicateOptions,
  type StoreReplica,
} from "@quorate/sdk";
import { writeBackup } from "./file/backup.ts";
import { COMMAND_OPTIONS, SQL_RULE, STATEMENTS_RULE, toStoredValues, VALUES_RULE } from "./commands/command.ts";
import { Coordinator } from "./transactions/coordinator.ts";
import { toUserError } from "./errors.ts";
import { migrate, MIGRATIONS_RULE } from "./migrations/migrate.ts";
import { requireValues } from "./commands/parameters.ts";
import { readRows } from "./commands/statements.ts";
import { FILE_RULE, FileKeeper } from "./file/store.ts";
import { KeyedRequest } from "./transactions/requests.ts";
import { WriteLock } from "./transactions/write-lock.ts";
import type {
  SqlCallOptions,
  SqlCommandResult,
  SqliteDatabase,
  SqlRows,
  SqlRunResult,
  SqlStatement,
  SqlTransaction,
  SqlTransactionOptions,
  SqlValues,
} from "./types.ts";

type Replica = StoreReplica<unknown, SqlCommandResult> & { readonly [LATCH]?: LogLatch };

const ARGUMENTS = {
  q: argument.fields({ replicate: argument.callback }),
  name: argument.text(1),
  file: FILE_RULE,
  options: argument.optional(argument.fields({ onWarning: argument.optional(argument.callback) })),
};
const OPTIONS = argument.options({ ...CALL_OPTIONS, ...COMMAND_OPTIONS });
const LIST_ARGUMENTS = { statements: STATEMENTS_RULE, options: OPTIONS };
const FUNCTION_ARGUMENTS = {
  work: argument.callback,
  options: argument.options({ ...CALL_OPTIONS, ...COMMAND_OPTIONS, retry: argument.flag, request: argument.anything }),
};
const METHOD_ARGUMENTS = {
  run: { sql: SQL_RULE, values: VALUES_RULE, options: OPTIONS },
  migrate: { migrations: MIGRATIONS_RULE, options: argument.options(CALL_OPTIONS) },
  exec: { script: SQL_RULE, options: OPTIONS },
  read: { sql: SQL_RULE, values: VALUES_RULE, options: argument.options(CALL_OPTIONS) },
  readLocal: { sql: SQL_RULE, values: VALUES_RULE },
  backup: { path: FILE_RULE, options: argument.options(CALL_OPTIONS) },
  close: null,
};

/**
 * Keeps the SQLite file `file` up to date with the log `name`. It does not wait until the file has caught up: calls and
 * `read` do.
 *
 * @example
 * ```ts
 * import { connect } from "quorate";
 * import { replicateSqlite } from "quorate/sqlite";
 *
 * const db = await replicateSqlite(connect(), "shop", "shop.db");
 * await db.run("INSERT INTO seats VALUES (?)", ["A1"]);
 * ```
 */
export async function replicateSqlite(
  q: Pick<Quorate, "replicate">,
  name: string,
  file: string,
  options: ReplicateOptions = {},
): Promise<SqliteDatabase> {
  argument.checkArguments("replicateSqlite", ARGUMENTS, arguments);
  const keeper = new FileKeeper(file, options);
  const { replica, coordinator } = await startReplica(q, name, keeper, options);
  async function transaction(
    work: readonly SqlStatement[] | ((tx: SqlTransaction) => unknown),
    given: SqlTransactionOptions = {},
  ): Promise<unknown> {
    const isFunction = typeof work === "function";
    argument.checkArguments("db.transaction", isFunction ? FUNCTION_ARGUMENTS : LIST_ARGUMENTS, arguments);
    return isFunction
      ? coordinator.transact(work, { ...given, keyed: KeyedRequest.of(given) })
      : coordinator.write(work, given);
  }
  function readLocal<Row>(sql: string, values: SqlValues = []): SqlRows<Row> {
    requireValues(sql, values);
    replica.ended.throwIfAborted();
    try {
      return readRows(keeper.reader, sql, toStoredValues(values)) as SqlRows<Row>;
    } catch (error) {
      throw toUserError(error);
    }
  }
  const methods: Pick<SqliteDatabase, keyof typeof METHOD_ARGUMENTS> = {
    run: async <Row>(sql: string, values: SqlValues = [], given?: SqlCallOptions) =>
      (await coordinator.write([[sql, values]], given))[0] as SqlRunResult<Row>,
    migrate: (migrations, given) => migrate(db, migrations, given),
    exec: async (script, given) => {
      await coordinator.write(script, given);
    },
    async read(sql, values = [], given = {}) {
      requireValues(sql, values);
      // The caller may change its values during the wait.
      const stored = toStoredValues(values);
      await replica.barrier(given);
      return readLocal(sql, stored);
    },
    readLocal,
    async backup(path, given = {}) {
      await replica.barrier(given);
      await writeBackup(keeper, path);
    },
    close: () => coordinator.close(),
  };
  const db: SqliteDatabase = {
    ...argument.withCheckedArguments("db", methods, METHOD_ARGUMENTS, ["readLocal"]),
    transaction: transaction as SqliteDatabase["transaction"],
    replica: coordinator.replica,
    [Symbol.asyncDispose]: () => coordinator.close(),
  };
  return db;
}

/** Connects the store, its replica and the write lock, each of which needs the others. */
async function startReplica(
  q: Pick<Quorate, "replicate">,
  name: string,
  keeper: FileKeeper,
  options: ReplicateOptions,
): Promise<{ replica: Replica; coordinator: Coordinator }> {
  // `q` may be a wrapper that has only `replicate`, and that may return a wrapper without the latch.
  const clock = findParts(q as Quorate)?.clock ?? createNodeClock();
  const defaultTimeoutMs = defaultTimeoutOf((q as Quorate).client);
  const { onWarning = (message) => warn(new Error(message)) } = options;
  const setLatch: LatchOptions = { [LATCH]: "set" };
  let latch: LogLatch | null = null;
  const lock = new WriteLock(clock, {
    send: (command) => replica.call(command, command.isLatched === true ? setLatch : {}),
    supportsLatch: () => latch?.isSupported ?? false,
    async readRecent(index) {
      const entries = await latch?.readRecent(index).catch((error: unknown) => {
        if (replica.ended.aborted || hasCode(error, "CLOSED")) return;
        onWarning(
          `This replica of ${JSON.stringify(name)} could not read who holds the write lock, so its first writes may fail a transaction: ${reasonOf(error)}`,
        );
      });
      return entries ?? [];
    },
  });
  keeper.onApplied = (entries, results) => lock.observe(entries, results);
  const replica: Replica = await q.replicate(name, keeper.store, options);
  latch = replica[LATCH] ?? null;
  const coordinator = new Coordinator({ replica, clock, defaultTimeoutMs, lock, onWarning, file: () => keeper.file });
  keeper.onApplying = (entries) => coordinator.noteApplying(entries);
  keeper.onLoaded = () => void lock.recover(keeper.index);
  if (keeper.index > 0) void lock.recover(keeper.index);
  return { replica, coordinator };
}
