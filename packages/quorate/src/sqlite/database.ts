/** `replicateSqlite`: the methods that users call, which check their arguments. */
import { argument, QuorateError } from "@quorate/base";
import { CALL_OPTIONS, callOptionsOf } from "@quorate/machine";
import type { Quorate, ReplicateOptions } from "@quorate/sdk";
import { COMMAND_OPTIONS, makeCommand, SQL_RULE, STATEMENTS_RULE, toStoredValues, VALUES_RULE } from "./command.ts";
import { extendedCodeOf, isFaultOfStatement, primaryCodeOf, RESULT } from "./driver.ts";
import { namesOf, prepareOne, readArrays, toArguments, toRows } from "./statements.ts";
import { FILE_RULE, FileKeeper } from "./store.ts";
import type { ReplicatedSqlite, SqlCallOptions, SqlCommand, SqlRows, SqlRunResult, SqlValues } from "./types.ts";

const ARGUMENTS = {
  q: argument.fields({ replicate: argument.callback }),
  name: argument.text(1),
  file: FILE_RULE,
  options: argument.optional(argument.fields({ onWarning: argument.optional(argument.callback) })),
};
const OPTIONS = argument.exactOptions({ ...CALL_OPTIONS, ...COMMAND_OPTIONS });
const METHOD_ARGUMENTS = {
  run: { sql: SQL_RULE, values: VALUES_RULE, options: OPTIONS },
  transaction: { statements: STATEMENTS_RULE, options: OPTIONS },
  exec: { script: SQL_RULE, options: OPTIONS },
  read: { sql: SQL_RULE, values: VALUES_RULE, options: argument.exactOptions(CALL_OPTIONS) },
  readLocal: { sql: SQL_RULE, values: VALUES_RULE },
  close: null,
};

/**
 * Keeps the SQLite file `file` up to date with the log `name`. It does not wait until the file has caught up: calls and
 * `read` do.
 *
 * @example
 * import { connect } from "quorate";
 * import { replicateSqlite } from "quorate/sqlite";
 *
 * const db = await replicateSqlite(connect(), "shop", "shop.db");
 * await db.run("INSERT INTO seats VALUES (?)", ["A1"]);
 */
export async function replicateSqlite(
  q: Pick<Quorate, "replicate">,
  name: string,
  file: string,
  options: ReplicateOptions = {},
): Promise<ReplicatedSqlite> {
  argument.checkArguments("replicateSqlite", ARGUMENTS, [q, name, file, options]);
  const keeper = new FileKeeper(file, options);
  const replica = await q.replicate(name, keeper.store, options);
  async function call(sql: SqlCommand["sql"], given: SqlCallOptions = {}): Promise<SqlRunResult[]> {
    const { results, error, sqliteCode } = await replica.call(makeCommand(sql, given), callOptionsOf(given));
    if (error !== undefined) throw new QuorateError("REFUSED", "not-applied", error, { sqliteCode: sqliteCode! });
    return results!;
  }
  function readLocal<Row>(sql: string, values: SqlValues = []): SqlRows<Row> {
    replica.ended.throwIfAborted();
    try {
      const statement = prepareOne(keeper.reader, sql);
      const arrays = readArrays(statement, toArguments(toStoredValues(values)));
      return toRows(namesOf(statement), arrays) as SqlRows<Row>;
    } catch (error) {
      throw toReadError(error);
    }
  }
  const methods: Pick<ReplicatedSqlite, keyof typeof METHOD_ARGUMENTS> = {
    run: async <Row>(sql: string, values: SqlValues = [], given?: SqlCallOptions) =>
      (await call([[sql, values]], given))[0] as SqlRunResult<Row>,
    transaction: call,
    exec: async (script, given) => void (await call(script, given)),
    async read(sql, values = [], given = {}) {
      // The caller may change its values during the wait.
      const stored = toStoredValues(values);
      await replica.barrier(given);
      return readLocal(sql, stored);
    },
    readLocal,
    close: () => replica.close(),
  };
  return {
    ...argument.withCheckedArguments("db", methods, METHOD_ARGUMENTS, ["readLocal"]),
    replica,
    [Symbol.asyncDispose]: () => replica.close(),
  };
}

function toReadError(error: unknown): unknown {
  if (error instanceof QuorateError) return error;
  const isWrite = primaryCodeOf(error) === RESULT.readOnly;
  const message = isWrite ? "A read cannot change the database. Use run." : (error as Error).message;
  const code = isWrite || isFaultOfStatement(error) ? "REFUSED" : "MACHINE_FAULT";
  return new QuorateError(
    code,
    "not-applied",
    message,
    { sqliteCode: extendedCodeOf(error) || RESULT.error },
    null,
    error,
  );
}
