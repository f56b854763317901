/** `q.replicate` and `q.seed`, which check their arguments. */
import { argument, asWrite, QuorateError } from "@quorate/base";
import { CALL_OPTIONS } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { LATCH, LogLatch } from "../logs/latch.ts";
import { type AppenderOf, cacheAppenders, isGivenAsUndefined, LOG_NAME_RULE, logMethods } from "../logs/log-methods.ts";
import { type LogConnection, StoredLog } from "../logs/stored-log.ts";
import { GuardedStore } from "./local/guarded-store.ts";
import { seedStore } from "./seed.ts";
import { requireCovered } from "./shared/retention.ts";
import { STORE_NAME_RULE } from "./shared/store-keys.ts";
import { type AppendEntry, RunningReplica } from "./store-replica.ts";

const OPTIONS = argument.options(CALL_OPTIONS);
const OPTIONAL_METHOD = argument.optional(argument.callback);
const STORE_FIELDS = {
  open: argument.callback,
  apply: argument.callback,
  close: OPTIONAL_METHOD,
  save: OPTIONAL_METHOD,
  load: OPTIONAL_METHOD,
  digest: OPTIONAL_METHOD,
  beginDigest: OPTIONAL_METHOD,
  digestVersion: argument.optional(argument.wholeNumber(0)),
  hasUnreplicatedData: OPTIONAL_METHOD,
  useScratchCopy: OPTIONAL_METHOD,
  batchEntriesMax: argument.optional(argument.wholeNumber(1)),
};
const REPLICATE_ARGUMENTS = {
  store: argument.fields(STORE_FIELDS),
  options: argument.options({
    name: STORE_NAME_RULE,
    snapshotBytes: argument.wholeNumber(1),
    trim: argument.flag,
    onWarning: argument.callback,
  }),
};
const SEED_ARGUMENTS = {
  store: argument.fields({
    ...STORE_FIELDS,
    save: argument.callback,
    load: argument.callback,
    setPosition: argument.callback,
  }),
  options: argument.options({
    name: STORE_NAME_RULE,
    replace: argument.flag,
    laterWrites: (choice) => (choice === "keep" || choice === "discard" ? "" : '"keep" or "discard"'),
    signal: argument.abortSignal,
  }),
};
const REPLICA_ARGUMENTS = {
  call: asWrite({
    command: argument.anything,
    options: OPTIONS,
  }),
  barrier: { options: OPTIONS },
  compare: { options: OPTIONS },
  close: null,
};

/** They share their appenders, so the calls of a replica keep their order with the appends of its connection. */
export function logAndStoreMethods(connection: LogConnection): Pick<Quorate, "log" | "replicate" | "seed"> {
  const appenderOf = cacheAppenders();
  return { ...logMethods(connection, appenderOf, requireCovered), ...storeMethods(connection, appenderOf) };
}

function storeMethods(connection: LogConnection, appenderOf: AppenderOf): Pick<Quorate, "replicate" | "seed"> {
  const appendTo =
    (log: StoredLog): AppendEntry =>
    (entry, options, reservation) =>
      appenderOf(log).append(entry, options, { latch: options[LATCH] }, reservation);
  return {
    async replicate(name, store, options = {}) {
      argument.checkArguments("replicate", { name: LOG_NAME_RULE, ...REPLICATE_ARGUMENTS }, arguments);
      if ((store.save === undefined) !== (store.load === undefined))
        throw badStore('a store needs both "save" and "load", or neither.');
      const [log, guarded] = [new StoredLog(connection, name), new GuardedStore(name, store)];
      await guarded.open();
      if (guarded.hasUnreplicatedData) {
        await guarded.close();
        throw badStore(
          "the store has data that did not come from the log, so other replicas would lack them. " +
            `If this is the first replica, call seed(${JSON.stringify(name)}, store) first. ` +
            "Any further replica begins with an empty store, not with a copy of the data.",
        );
      }
      const replica = new RunningReplica(log, appendTo(log), () => appenderOf(log), guarded, options);
      // The replica may be about to draw the origin. Readers get it only for later entries.
      if (guarded.place.index === 0) appenderOf(log).holdUntil(replica.started);
      return {
        ...argument.withCheckedArguments<Omit<typeof replica, "ended" | "started">>(
          "replica",
          replica,
          REPLICA_ARGUMENTS,
        ),
        ended: replica.ended,
        [LATCH]: new LogLatch(log, replica.ended),
        [Symbol.asyncDispose]: () => replica.close(),
      };
    },
    async seed(name, store, options = {}) {
      argument.checkArguments("seed", { name: LOG_NAME_RULE, ...SEED_ARGUMENTS }, arguments);
      if (options.laterWrites !== undefined && options.replace !== true)
        throw new QuorateError("BAD_OPTION", "seed: the option laterWrites needs replace: true.", {
          outcome: "not-applied",
        });
      if (options.replace === true && isGivenAsUndefined(options, "name")) {
        const message =
          "seed: the option name is undefined. To replace the store that has no name, leave the option out.";
        throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
      }
      const [log, guarded] = [new StoredLog(connection, name), new GuardedStore(name, store)];
      guarded.versions?.requireData();
      await guarded.open();
      try {
        const isEmpty =
          store.hasUnreplicatedData !== undefined && !guarded.hasUnreplicatedData && guarded.place.index === 0;
        await seedStore(log, appendTo(log), guarded, { ...options, isEmpty });
      } finally {
        await guarded.close();
      }
    },
  };
}

function badStore(why: string): QuorateError {
  return new QuorateError("BAD_OPTION", `replicate: ${why}`, { outcome: "not-applied" });
}
