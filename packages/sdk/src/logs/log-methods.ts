/** `q.log`: the public object, which checks its arguments. */
import { argument, Knob, QuorateError } from "@quorate/base";
import { KEYSPACE_NAME_LENGTH_MAX, LOG_KEYSPACES } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions, callOptionsOf, PARTICIPANT } from "@quorate/machine";
import { storedKeyOf, USABLE_KEY } from "../app/idempotency-key.ts";
import type { Quorate } from "../connection.ts";
import { APPEND_MARKS, refuseMisplacedOptions } from "../misplaced-options.ts";
import type { RunScope } from "../transactions/transact.ts";
import type { ExpectedEnd } from "./append-conditions.ts";
import { Appender } from "./appender.ts";
import { encodeLogValue, parsePlace, type Place, POSITION_RULE, positionOfPlace, toLogEntry } from "./entries.ts";
import { followLog } from "./follow.ts";
import { lineageAt, type Origin, ReaderOrigin } from "./origin.ts";
import { type LogConnection, PAGE_ENTRIES, StoredLog } from "./stored-log.ts";
import { TransactionAppends } from "./transaction-appends.ts";
import type { LogInTransaction, LogReadOptions, ReplicatedLog } from "./types.ts";

export const LOG_NAME_RULE: argument.ArgumentRule = argument.pathPart(KEYSPACE_NAME_LENGTH_MAX - LOG_KEYSPACES.length);
const PLACE = argument.anyOf(argument.wholeNumber(0), POSITION_RULE);
const OPTIONS = argument.options(CALL_OPTIONS);
const APPEND_OPTIONS = argument.options({
  ...CALL_OPTIONS,
  idempotencyKey: (key) => (key !== null && storedKeyOf(key) === null ? USABLE_KEY : ""),
  // An empty position is more likely a missing one than that of an empty log.
  expectedEnd: (end) => (end === "" ? "an index or a position" : PLACE(end)),
});
const LOG_ARGUMENTS = {
  append: {
    value: argument.anything,
    options: (options: unknown) =>
      APPEND_OPTIONS(options) ||
      (isGivenAsUndefined(options, "expectedEnd")
        ? "an object whose expectedEnd is an index or a position, not undefined. To append at any end, leave it out"
        : ""),
  },
  read: { options: argument.options({ ...CALL_OPTIONS, after: PLACE, limit: argument.wholeNumber(1) }) },
  follow: {
    options: argument.options({ after: PLACE, limit: argument.wholeNumber(1), signal: argument.abortSignal }),
  },
  end: { options: OPTIONS },
  trim: { before: PLACE, options: OPTIONS },
};
const IN_TRANSACTION = { value: argument.anything };
const IDLE_APPENDERS_MAX = new Knob("logs.idleAppendersMax", 256);

const storedLogs = new WeakMap<object, StoredLog>();

/** For an option whose absence widens a write. Its value may come from a request that lacks it. */
export function isGivenAsUndefined(options: unknown, name: string): boolean {
  return typeof options === "object" && options !== null && name in options && Reflect.get(options, name) === undefined;
}

/** @param log - what `q.log` has returned. */
export function storedLogOf(log: ReplicatedLog): StoredLog {
  return storedLogs.get(log)!;
}

/** Returns the one appender that a connection has for a log (log rule 4). */
export type AppenderOf = (log: StoredLog) => Appender;

export function cacheAppenders(): AppenderOf {
  const appenders = new Map<string, Appender>();
  let sweepAt = IDLE_APPENDERS_MAX.value;
  return (log) => {
    if (appenders.size > sweepAt) {
      for (const [name, { isIdle }] of appenders) if (isIdle) appenders.delete(name);
      sweepAt = 2 * appenders.size + IDLE_APPENDERS_MAX.value;
    }
    if (!appenders.has(log.name)) appenders.set(log.name, new Appender(log));
    return appenders.get(log.name)!;
  };
}

/** Throws if somebody still needs an entry before `before`. */
type CheckTrim = (log: StoredLog, before: Place, options: CallOptions) => Promise<void>;

export function logMethods(
  connection: LogConnection,
  appenderOf: AppenderOf,
  checkTrim: CheckTrim,
): Pick<Quorate, "log"> {
  return {
    log<Value>(name: string) {
      argument.checkArguments("log", { name: LOG_NAME_RULE }, arguments);
      const log = new StoredLog(connection, name);
      const created = createLog<Value>(log, () => appenderOf(log), checkTrim);
      storedLogs.set(created, log);
      return created;
    },
  };
}

function createLog<Value>(log: StoredLog, appender: () => Appender, checkTrim: CheckTrim): ReplicatedLog<Value> {
  const origins = new ReaderOrigin(log);
  const startOf = ({ after }: LogReadOptions): Place | null => (after === undefined ? null : parsePlace(after));
  const expect = (end: number | string): ExpectedEnd => ({
    ...parsePlace(end),
    checkLineage: (options) => origins.check(end, options),
  });
  const methods: Pick<ReplicatedLog<Value>, keyof typeof LOG_ARGUMENTS> = {
    async append(value, options = {}) {
      refuseMisplacedOptions("log.append(", value, arguments[1], APPEND_MARKS);
      const { idempotencyKey, expectedEnd } = options;
      return appender().append(encodeLogValue(value), options, {
        idempotencyKey: storedKeyOf(idempotencyKey) ?? undefined,
        expectedEnd: expectedEnd === undefined ? undefined : expect(expectedEnd),
      });
    },
    async read(options = {}) {
      const limits = callOptionsOf(options);
      const [, { entries }] = await Promise.all([
        origins.check(options.after, limits),
        log.read(startOf(options), options.limit ?? PAGE_ENTRIES.value, limits),
      ]);
      const origin = entries.length === 0 ? null : await origins.find(limits);
      return entries.map((entry) => toLogEntry<Value>(entry, lineageAt(origin, entry.index)));
    },
    async *follow(options = {}) {
      const { limit = Infinity, signal } = options;
      let { after } = options;
      let isDenied = false;
      for await (const entries of followLog(log, startOf(options), signal)) {
        const origin: Origin | null = isDenied ? null : await origins.findPatiently(after, signal);
        isDenied = origins.isDenied && origin === null;
        for (let from = 0; from < entries.length; from += limit) {
          if (signal?.aborted === true) return;
          const batch = entries
            .slice(from, from + limit)
            .map((entry) => toLogEntry<Value>(entry, lineageAt(origin, entry.index)));
          after = batch.at(-1)!.position;
          yield batch;
        }
      }
    },
    async end(options = {}) {
      const limits = callOptionsOf(options);
      const place = await log.end(limits);
      const origin = place.index === 0 ? null : await origins.find(limits);
      return { index: place.index, position: positionOfPlace(place, lineageAt(origin, place.index)) };
    },
    async trim(before, options = {}) {
      const [place, limits] = [parsePlace(before), callOptionsOf(options)];
      await origins.check(before, limits);
      await checkTrim(log, place, limits);
      await log.trim(place, limits);
    },
  };
  return {
    ...argument.withCheckedArguments("log", methods, LOG_ARGUMENTS, ["follow"]),
    name: log.name,
    [PARTICIPANT]: {
      connection: log.connection.router.connection,
      plan() {
        throw new QuorateError("BAD_OPTION", "atomic cannot append to a log. Use transact.", {
          outcome: "not-applied",
        });
      },
      // The participant belongs to this connection, so the scope is from its `transact`.
      view: (scope) => viewLog(log, appender, scope as RunScope),
    },
  };
}

function viewLog<Value>(log: StoredLog, appender: () => Appender, scope: RunScope): LogInTransaction<Value> {
  const { run } = scope;
  /** A transaction may reach one log through several objects. */
  const appends = (): TransactionAppends =>
    run.buffer(
      `log ${log.name}`,
      () => new TransactionAppends(),
      (buffered, _, last) => buffered.flush(log, appender(), last),
    );
  const add = async (value: Value): Promise<number> => {
    run.noteUse();
    return appends().add(log.keys[PARTICIPANT]!.view(scope), [encodeLogValue(value)]);
  };
  return {
    append(value) {
      // It throws at once, so that the transaction fails even if nobody awaits the append.
      argument.checkArguments("log.append", IN_TRANSACTION, arguments);
      return add(value);
    },
    appendAtCommit(value) {
      argument.checkArguments("log.appendAtCommit", IN_TRANSACTION, arguments);
      run.noteUse();
      appends().defer(encodeLogValue(value));
    },
  };
}
