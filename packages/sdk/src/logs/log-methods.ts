/** `q.log` and `q.replicate`: the public objects, which check their arguments. */
import { argument, asWrite, Knob, QuorateError, refuseIdempotencyKey } from "@quorate/base";
import { KEYSPACE_NAME_LENGTH_MAX, LOG_KEYSPACES } from "@quorate/kv";
import { CALL_OPTIONS, callOptionsOf, PARTICIPANT, type TransactionScope } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { Appender, TransactionAppends } from "./appender.ts";
import { encodeLogValue, parsePlace, type Place, POSITION_RULE, positionOfPlace, toLogEntry } from "./entries.ts";
import { followLog } from "./follow.ts";
import { GuardedStore } from "./guarded-store.ts";
import { type AppendEntry, RunningReplica } from "./store-replica.ts";
import { type LogConnection, PAGE_ENTRIES, StoredLog } from "./stored-log.ts";
import type { LogInTransaction, LogReadOptions, ReplicatedLog } from "./types.ts";

const NAME = argument.pathPart(KEYSPACE_NAME_LENGTH_MAX - LOG_KEYSPACES.length);
const PLACE = argument.anyOf(argument.wholeNumber(0), POSITION_RULE);
const OPTIONS = argument.options(CALL_OPTIONS);
const OPTIONAL_METHOD = argument.optional(argument.callback);
const LOG_ARGUMENTS = {
  append: asWrite({ value: argument.anything, options: OPTIONS }),
  read: { options: argument.exactOptions({ ...CALL_OPTIONS, after: PLACE, limit: argument.wholeNumber(1) }) },
  follow: { options: argument.exactOptions({ after: PLACE, signal: argument.abortSignal }) },
  end: { options: OPTIONS },
  trim: asWrite({ before: PLACE, options: OPTIONS }),
};
const REPLICATE_ARGUMENTS = {
  name: NAME,
  store: argument.fields({
    open: argument.callback,
    apply: argument.callback,
    close: OPTIONAL_METHOD,
    save: OPTIONAL_METHOD,
    load: OPTIONAL_METHOD,
    digest: OPTIONAL_METHOD,
  }),
  options: argument.exactOptions({ snapshotBytes: argument.wholeNumber(1), onWarning: argument.callback }),
};
const REPLICA_ARGUMENTS = {
  call: asWrite({ command: argument.anything, options: OPTIONS }),
  barrier: { options: OPTIONS },
  compare: { options: OPTIONS },
  close: null,
};
const IDLE_APPENDERS_MAX = new Knob("logs.idleAppendersMax", 256);

/** By the name of the log. A transaction may reach one log through several objects. */
const appendsOfRuns = new WeakMap<TransactionScope, Map<string, TransactionAppends>>();

export function logMethods(connection: LogConnection): Pick<Quorate, "log" | "replicate"> {
  const appenders = new Map<string, Appender>();
  let sweepAt = IDLE_APPENDERS_MAX.value;
  const appendTo =
    (log: StoredLog): AppendEntry =>
    (entry, options) => {
      if (appenders.size > sweepAt) {
        for (const [name, { isIdle }] of appenders) if (isIdle) appenders.delete(name);
        sweepAt = 2 * appenders.size + IDLE_APPENDERS_MAX.value;
      }
      if (!appenders.has(log.name)) appenders.set(log.name, new Appender(log));
      return appenders.get(log.name)!.append(entry, options);
    };
  return {
    log(name) {
      argument.checkArguments("log", { name: NAME }, [name]);
      const log = new StoredLog(connection, name);
      return createLog(log, appendTo(log));
    },
    async replicate(name, store, options = {}) {
      argument.checkArguments("replicate", REPLICATE_ARGUMENTS, [name, store, options]);
      if ((store.save === undefined) !== (store.load === undefined))
        throw new QuorateError(
          "BAD_OPTION",
          "not-applied",
          'replicate: a store needs both "save" and "load", or neither.',
        );
      const [log, guarded] = [new StoredLog(connection, name), new GuardedStore(name, store)];
      await guarded.open();
      const replica = new RunningReplica(log, appendTo(log), guarded, options);
      return {
        ...argument.withCheckedArguments<Omit<typeof replica, "ended">>("replica", replica, REPLICA_ARGUMENTS),
        ended: replica.ended,
        [Symbol.asyncDispose]: () => replica.close(),
      };
    },
  };
}

function createLog<Value>(log: StoredLog, append: AppendEntry): ReplicatedLog<Value> {
  const startOf = ({ after }: LogReadOptions): Place | null => (after === undefined ? null : parsePlace(after));
  const methods: Pick<ReplicatedLog<Value>, keyof typeof LOG_ARGUMENTS> = {
    append: async (value, options = {}) => append(encodeLogValue(value), options),
    async read(options = {}) {
      const { entries } = await log.read(startOf(options), options.limit ?? PAGE_ENTRIES.value, callOptionsOf(options));
      return entries.map(toLogEntry<Value>);
    },
    async *follow(options = {}) {
      for await (const entries of followLog(log, startOf(options), options.signal))
        yield entries.map(toLogEntry<Value>);
    },
    async end(options = {}) {
      const place = await log.end(callOptionsOf(options));
      return { index: place.index, position: positionOfPlace(place) };
    },
    trim: (before, options = {}) => log.trim(parsePlace(before), callOptionsOf(options)),
  };
  return {
    ...argument.withCheckedArguments("log", methods, LOG_ARGUMENTS, ["follow"]),
    name: log.name,
    [PARTICIPANT]: {
      connection: log.connection.router.connection,
      plan() {
        throw new QuorateError("BAD_OPTION", "not-applied", "atomic cannot append to a log. Use transact.");
      },
      view: (scope) => viewLog(log, scope),
    },
  };
}

function viewLog<Value>({ name, keys }: StoredLog, scope: TransactionScope): LogInTransaction<Value> {
  const byName = appendsOfRuns.get(scope) ?? new Map<string, TransactionAppends>();
  const appends = byName.get(name) ?? new TransactionAppends(keys[PARTICIPANT]!.view(scope));
  appendsOfRuns.set(scope, byName.set(name, appends));
  const add = async (value: Value): ReturnType<typeof appends.add> => appends.add([encodeLogValue(value)]);
  return {
    append(value, surplus?: unknown) {
      // It throws at once, so that the transaction fails even if nobody awaits the append.
      refuseIdempotencyKey("log.append", surplus);
      return add(value);
    },
  };
}
