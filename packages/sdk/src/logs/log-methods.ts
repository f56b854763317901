/** `q.log`: the public object, which checks its arguments. */
import { argument, asWrite, Knob, QuorateError, refuseIdempotencyKey } from "@quorate/base";
import { KEYSPACE_NAME_LENGTH_MAX, LOG_KEYSPACES } from "@quorate/kv";
import { CALL_OPTIONS, callOptionsOf, PARTICIPANT, type TransactionScope } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { Appender, TransactionAppends } from "./appender.ts";
import {
  encodeLogValue,
  type Lineage,
  parseLineage,
  parsePlace,
  type Place,
  POSITION_RULE,
  positionOfPlace,
  toLogEntry,
} from "./entries.ts";
import { followLog } from "./follow.ts";
import { ReaderLineage } from "./origin.ts";
import { storeMethods } from "./store-methods.ts";
import type { AppendEntry } from "./store-replica.ts";
import { type LogConnection, PAGE_ENTRIES, StoredLog } from "./stored-log.ts";
import type { LogInTransaction, LogReadOptions, ReplicatedLog } from "./types.ts";

const NAME = argument.pathPart(KEYSPACE_NAME_LENGTH_MAX - LOG_KEYSPACES.length);
const PLACE = argument.anyOf(argument.wholeNumber(0), POSITION_RULE);
const OPTIONS = argument.options(CALL_OPTIONS);
const LOG_ARGUMENTS = {
  append: asWrite({ value: argument.anything, options: OPTIONS }),
  read: { options: argument.exactOptions({ ...CALL_OPTIONS, after: PLACE, limit: argument.wholeNumber(1) }) },
  follow: { options: argument.exactOptions({ after: PLACE, signal: argument.abortSignal }) },
  end: { options: OPTIONS },
  trim: asWrite({ before: PLACE, options: OPTIONS }),
};
const IDLE_APPENDERS_MAX = new Knob("logs.idleAppendersMax", 256);

/** By the name of the log. A transaction may reach one log through several objects. */
const appendsOfRuns = new WeakMap<TransactionScope, Map<string, TransactionAppends>>();

const storedLogs = new WeakMap<object, StoredLog>();

/** @param log - what `q.log` has returned. */
export function storedLogOf(log: ReplicatedLog): StoredLog {
  return storedLogs.get(log)!;
}

export function logMethods(connection: LogConnection): Pick<Quorate, "log" | "replicate" | "seed"> {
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
    log<Value>(name: string) {
      argument.checkArguments("log", { name: NAME }, [name]);
      const log = new StoredLog(connection, name);
      const created = createLog<Value>(log, appendTo(log));
      storedLogs.set(created, log);
      return created;
    },
    ...storeMethods(connection, NAME, appendTo),
  };
}

function createLog<Value>(log: StoredLog, append: AppendEntry): ReplicatedLog<Value> {
  const lineages = new ReaderLineage(log);
  const startOf = ({ after }: LogReadOptions): Place | null => (after === undefined ? null : parsePlace(after));
  const methods: Pick<ReplicatedLog<Value>, keyof typeof LOG_ARGUMENTS> = {
    append: async (value, options = {}) => append(encodeLogValue(value), options),
    async read(options = {}) {
      const [lineage, { entries }] = await Promise.all([
        lineages.find(options.after, callOptionsOf(options)),
        log.read(startOf(options), options.limit ?? PAGE_ENTRIES.value, callOptionsOf(options)),
      ]);
      return entries.map((entry) => toLogEntry<Value>(entry, lineage));
    },
    async *follow(options = {}) {
      const { after, signal } = options;
      let lineage: Lineage | null | undefined;
      for await (const entries of followLog(log, startOf(options), signal)) {
        if (lineage === undefined) lineage = await lineages.findPatiently(after, signal);
        if (signal?.aborted === true) return;
        yield entries.map((entry) => toLogEntry<Value>(entry, lineage!));
      }
    },
    async end(options = {}) {
      const limits = callOptionsOf(options);
      const [lineage, place] = await Promise.all([lineages.find(undefined, limits), log.end(limits)]);
      return { index: place.index, position: positionOfPlace(place, lineage) };
    },
    async trim(before, options = {}) {
      if (parseLineage(before) !== null) await lineages.find(before, callOptionsOf(options));
      await log.trim(parsePlace(before), callOptionsOf(options));
    },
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
