/**
 * The rules of a log, and the versions under which they hold.
 *
 * The version of a log is that of the machine "session". It rises by an entry of the log, once all members support the
 * new one. Old entries must replay to the results that were acknowledged, so a released row of this table never
 * changes. A new behaviour gets a new row, under a version that is not released yet.
 *
 * A new kind of command needs no row. It states its version in its `commandUnion`.
 */
export const LOG_VERSION_MAX = 12;

const LOG_RULES = {
  /** The log calls `StateMachine.advanceFor` before a command. */
  advancesForCommands: { since: 2 },
  /** `refuse` and `notReady` end a command without a fault. */
  machinesMayRefuse: { since: 3 },
  /** `StateMachine.upgrade` gets the input that the leader has made. */
  upgradesGetInput: { since: 3 },
  /** States of reducers keep shared references, also when encoded, and cannot change in place. */
  sealsStates: { since: 3 },
  /** A timer that is still due after it has fired fires again. */
  repeatsLateTimers: { since: 3 },
  /** The functions of a reducer get the argument `room`, unless their source shows a literal default in its place. */
  passesRoom: { since: 3 },
  /** Even a parameter with a literal default gets it. */
  passesRoomOverDefaults: { since: 3, until: 3 },
  /** A room stores the revision of its last change. */
  roomsHaveRevisions: { since: 3 },
  /** Clock steps complete a compaction of the key-value store. */
  compactsByClock: { since: 3 },
  /** The replicas agree before they skip a failed step (rule 28). */
  agreesOnSkips: { since: 3 },
  /** All members can read the logs of the first release. */
  readsFirstRelease: { since: 3 },
  /**
   * In keyed groups, images leave out the rows, which may be on disk, and audits compare sums of them. Replaced values
   * count against the limit of the history of keyspaces.
   */
  keepsRowsApart: { since: 5 },
  /** The leader runs deployed code and its timers, and the log stores the run records. */
  leaderRunsCode: { since: 6 },
  /** Keyspaces keep the indexes of tables. */
  keepsIndexes: { since: 6 },
  /** Keyspaces refuse records while a migration builds a unique index anew (table rule 8). */
  guardsUniqueIndexes: { since: 7 },
  /** A transaction within one group is a single command. */
  appliesLoneTransactions: { since: 6 },
  /** A session whose results are at their limit still takes its oldest open request. */
  admitsOldestRequest: { since: 6 },
  /** `room.addJob` refuses all that JSON would change. Timers that are off start again when this rule ends. */
  refusesChangedJobs: { since: 6, until: 6 },
  /** `room.addJob` refuses what would lose data. */
  refusesLossyJobs: { since: 7 },
  /** An I/O error that a machine throws fails the replica, and not the command (rule 28). */
  haltsOnIoErrors: { since: 7 },
  /** A deployed timer that has fired during a transaction yields to its claim (deploy rule 29). */
  fastTimersYield: { since: 7 },
  /** Clock steps delete the rows with the results of calls that had an idempotency key (deploy rule 30). */
  expiresCallResults: { since: 7 },
  /** The claims of plain calls end when their keys move away (rule 38). */
  movesEndCallClaims: { since: 7 },
  /** A `decide` after a participant's conflict needs no run records of deployed rooms (deploy rule 31). */
  conflictsNeedNoRunRecords: { since: 7 },
  /** No command of an ordered session overtakes one that was refused as `OVERLOADED` (rule 23). */
  refusalsKeepOrder: { since: 8 },
  /** A session with too many unreleased results is evicted, and ends only when its lease is over (rule 25). */
  evictionsAwaitExpiry: { since: 8 },
  /** A command for a reducer, and an imported room, may hold a `PersistentMap`. */
  knowsMaps: { since: 9 },
  /** Every function of a reducer gets `room`, whatever its parameters are. Nothing reads its source. */
  alwaysPassesRoom: { since: 11 },
  /** `room.send` and `room.addJob` refuse surplus arguments, and options that are not a plain object. */
  checksEffectArguments: { since: 11 },
  /** `room.addJob` refuses all that would not reach the worker as it was given. */
  refusesInexactJobs: { since: 11 },
  /** The text of a refusal ends with the code and data that `refuse` got. */
  refusalsHaveCodes: { since: 11 },
  /** `room.append` works, and a loss of entries raises the ids of effects (rules 71 and 73). */
  appendsToLogs: { since: 11 },
  /** All nodes can issue passes, so the workers of actors demand them (actor rule 9). Only the main group's version counts. */
  actorsNeedPasses: { since: 11 },
  /** A call to a machine may have an idempotency key (rule 70). */
  takesIdempotencyKeys: { since: 11 },
  /** Keyspaces refuse a record with more than `VALUES_MAX` values, before they decode it. */
  limitsRecordValues: { since: 11 },
  /** Batches have the leader's date. The functions of a reducer get it from the clock, and fail if they draw a random number. */
  guardsReducers: { since: 11 },
  /** Every change of a reducer's state throws, also in a large state and outside of strict mode. */
  showsStatesByViews: { since: 11 },
  /** A function of a reducer that returns no state fails. Without `requiresPairs`, `apply` of a room may delete by `[undefined, result]`. */
  refusesMissingStates: { since: 11 },
  /** A replica does not replay steps of the application's machines that another major version of Node.js has run (rule 29). */
  replaysUnderSameNodeJs: { since: 11 },
  /** A machine of the application has a tally, decides about no revision, and can be stopped alone (stop rules 1 to 9). */
  stopsMachines: { since: 12 },
  /** A command returns a new list of exactly two items, and only `DELETE_STATE` deletes a room. */
  requiresPairs: { since: 12 },
  /** A step fails if it sets a timer or a job to a time of the other clock. */
  refusesWrongClocks: { since: 12 },
  /** The leader decides which commands for the application's machines are invalid, and lists them in the batch (rule 76). */
  reviewsCommands: { since: 12 },
  /** The clocks within a step show the date of the log, and not that of the leader (rule 45). */
  hasOneDate: { since: 12 },
  /**
   * The machines of the application get the zone UTC and the locale en-US. All clocks and random sources of `SOURCES` are
   * guarded, also in hand-written machines.
   */
  fixesSurroundings: { since: 12 },
  /** New generations of idempotency keys have append-only pages. A sorted generation takes no more keys (rule 70). */
  appendsKeysToPages: { since: 12 },
} as const;

export const MAPS_LOG_VERSION: number = LOG_RULES.knowsMaps.since;

export type LogRules = Readonly<Record<keyof typeof LOG_RULES, boolean>>;

function computeRules(version: number): LogRules {
  const rows = Object.entries<{ readonly since: number; readonly until?: number }>(LOG_RULES);
  const flags = rows.map(([name, { since, until = Infinity }]) => [name, since <= version && version <= until]);
  return Object.fromEntries(flags) as LogRules;
}

const RULES_BY_VERSION = Array.from({ length: LOG_VERSION_MAX + 1 }, (_, version) => computeRules(version));

/** Version 0 stands for a log that has not begun. Without a version, the newest rules apply. */
export function rulesOf(logVersion: number = LOG_VERSION_MAX): LogRules {
  return RULES_BY_VERSION[Math.min(logVersion, LOG_VERSION_MAX)]!;
}
