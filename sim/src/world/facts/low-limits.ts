import type { ClientLimits } from "@quorate/client";
import type { keyspaceMachine, KvLimits } from "@quorate/kv";
import type { LogLimits, SnapshotLimits, WalLimits } from "@quorate/log";
import type { SessionLimits } from "@quorate/machine";
import type { NetLimits } from "@quorate/net";
import type { EngineLimits } from "@quorate/paxos";
import type { RangeLimits } from "@quorate/placement";
import { DATA_LIMITS } from "./data-limits.ts";

interface Limits {
  readonly log: LogLimits;
  readonly wal: WalLimits;
  readonly snapshot: SnapshotLimits;
  readonly engine: EngineLimits;
  readonly port: NetLimits;
  readonly client: ClientLimits;
  readonly ranges: RangeLimits;
  readonly session: SessionLimits;
  readonly kv: KvLimits;
  readonly keyspace: NonNullable<Parameters<typeof keyspaceMachine>[0]>;
}

type Table = { readonly [Part in keyof Limits]?: { readonly [Name in keyof Limits[Part]]?: readonly number[] } };
type Values = Readonly<Record<string, Readonly<Record<string, readonly number[]>>>>;

/**
 * Values with which a few dozen calls reach what takes thousands in production. A cluster must work with any
 * combination of them. `RunConfig` has fields for further limits, on which the checks depend.
 */
const LOW_LIMITS: Table = {
  log: {
    batchesUndecidedMax: [1, 2],
    waitingBytesMax: [16_384],
    waitingCommandsMax: [2, 8],
    inboxMessagesMax: [8, 32],
    readsMax: [2, 8],
    answerBytesPerTurn: [1, 1024],
    readWaitMs: [200],
    staleWaitMs: [20, 200],
    watchersMax: [48],
    supplyBytesPerTurn: [1, 1024],
    supplyQueuedBytesMax: [1024],
    checkpointBytes: [4096],
    replayBytesMax: [8192],
    checkpointRetryMs: [50],
    closeMsMax: [0, 2],
    heldForMs: [200],
    heldEntriesMax: [1, 16],
    heldLogBytesMax: [0],
    digestMs: [200],
    digestSlots: [64],
  },
  wal: {
    cacheBytesMax: [0, 512],
    recycledMax: [0, 1],
    unwrittenBytesMax: [1024, 16_384],
    fullRetryMs: [20],
    liveFractionMax: [0.6],
  },
  snapshot: { sendQueuedBytesMax: [1024], retryMs: [50], giveUpMs: [1000] },
  engine: { windowBytesMax: [1, 2048], messageBytesMax: [1, 512], readsMax: [2, 8] },
  port: {
    inFlightMax: [2, 8],
    readHighWaterBytes: [256],
    watchHighWaterBytes: [256],
    pullBytes: [64],
    watchBytesPerTurn: [256],
    relayedEventBytesMax: [4096],
  },
  client: {
    windowMax: [1, 2, 8],
    queuedBytesMax: [256],
    watchWindowBytes: [256, 4096],
    overdueMs: [10],
    hedgeMs: [5],
    unusedMs: [300],
    retryMsMax: [20],
  },
};

const STORE_LIMITS = {
  historyRevisionsMax: [2, 16],
  historyBytesMax: [1024],
  compactionRevisionsMax: [1],
  compactionChangesMax: [1],
  expiriesMax: [1],
  pageKeysMax: [1, 3],
  pageBytesMax: [1, 256],
  countKeysMax: [1, 3],
};

/** Only scenarios draw these. */
const SCENARIO_LIMITS: Table = {
  // Reads that wait for reserved keys must leave room for the reads that free them.
  log: { batchCommandsMax: [1, 4], turnRoundsMax: [1], readsMax: [32] },
  snapshot: { chunkBytes: [256, 4096] },
  engine: { windowSlots: [4, 16], messageEntriesMax: [1, 4] },
  ranges: { moveRestPercent: [0], rangeRoundMs: [200] },
  session: { unreleasedBytesMax: [256, 2048] },
  kv: STORE_LIMITS,
  keyspace: { ...STORE_LIMITS, progressIntervalRevisions: [1, 4], retentionMs: [100, 2000], heavyBytes: [1] },
};

/** The constants of the packages that are a `Knob`. Only scenarios draw them. */
export const KNOBS: Values = {
  app: { timerRetryMs: [300, 2_000], guessWeightMax: [0, 1_500], aheadMs: [1, 5], overrunMs: [0] },
  rooms: {
    firingsMax: [1, 2],
    firedMax: [1],
    scannedKeysMax: [1, 2],
    pageBytesMax: [0],
    outdatedBytesMax: [0],
    departuresMax: [2, 4],
    changedKeysMax: [1],
    busySeconds: [0, 1],
    chunkEntriesMax: [1, 2, 4],
    eagerBytesMax: [0],
    idleBatchesMax: [0, 4],
  },
  maps: { pageBytes: [1, 300], blockLengthMax: [1, 60], firingsMax: [1, 2] },
  sessions: { rebuildEntriesMin: [1], ownIdleMs: [0, 100], callTtlMs: [1000, 4000] },
  transactions: { claimMs: [50], claimsMax: [0, 1], claimedSpansMax: [1], askersMax: [1], idleMs: [0, 100] },
  receipts: { countMax: [2, 10], writesWeightMax: [1], pageWeight: [1] },
  moves: { sliceBytesMax: [1, 512], pieceBytesMax: [64, 512], uploadMs: [200], measuredKeysMin: [1], endedMax: [1, 2] },
  effects: {
    runMax: [1, 2],
    longHops: [2],
    answerBytesMax: [1],
    answerIdsMax: [1, 4],
    skippedMs: [500],
    laneChannelsMax: [1, 2],
    lookChannels: [1, 2],
    forgetMs: [20, 200],
    pileReceipts: [1, 4],
  },
  actors: { resultLifetimeMs: [20, 500], resultsMax: [1, 2], ownersMax: [1] },
  registers: { pageKeys: [1, 2], batchBytes: [1] },
  queues: {
    candidatesMax: [1, 2],
    releasesMax: [1],
    marksMax: [1, 2],
    readAhead: [0],
    keysPerSlice: [1, 3],
    keptKeysMin: [0],
  },
  etcd: { historyMs: [1, 300], pullBytes: [1, 500], progressMs: [20, 200] },
  history: { chunkChangesMax: [1, 3] },
  tables: { buildRecords: [1, 3] },
  logs: {
    batchBytesMax: [1, 30],
    bufferedBytesMax: [0, 300],
    pageEntries: [1, 3],
    chunkBytes: [20, 40],
    savingMs: [600, 3_000],
  },
  buffers: { largeBytesMin: [1, 64] },
  followers: { largeEntryCommands: [0, 2] },
  heartbeats: { allCloseMax: [1] },
  relays: { pingingNodesMax: [1] },
  controller: { wholeReportsMax: [1] },
};

/** Limits by their full names, such as `log.readsMax`. */
export type LowLimits = Readonly<Record<string, number>>;

/** With these together, a snapshot of a small map takes many steps. */
export const TINY_SNAPSHOT_STEPS: LowLimits = {
  "maps.pageBytes": 300,
  "images.machineChunkBytes": 128,
  "snapshot.chunkBytes": 256,
};

/** The values of each low limit of the runs with models, by its full name. */
export const LOW_VALUES: ReadonlyMap<string, readonly number[]> = byFullName(LOW_LIMITS);
/** The same for scenarios, which have these limits and more. */
export const ALL_LOW_VALUES: typeof LOW_VALUES = byFullName(LOW_LIMITS, SCENARIO_LIMITS, KNOBS);

/** The limits that put data on disk do not count: the manual promises the same times for such data. */
export function areDefaults(limits: LowLimits = {}): boolean {
  return Object.keys(limits).every((name) => Object.hasOwn(DATA_LIMITS, name));
}

export function isKnownLimit(name: string): boolean {
  return ALL_LOW_VALUES.has(name) || Object.hasOwn(DATA_LIMITS, name) || Object.hasOwn(TINY_SNAPSHOT_STEPS, name);
}

function byFullName(...tables: readonly (Table | Values)[]): typeof LOW_VALUES {
  const parts = tables.flatMap((table) => Object.entries(table as Values));
  return new Map(parts.flatMap(([part, all]) => Object.entries(all).map(([name, each]) => [`${part}.${name}`, each])));
}

/** Returns the limits of one part, by their short names. */
export function limitsOfPart<Part extends keyof Limits>(part: Part, limits: LowLimits = {}): Partial<Limits[Part]> {
  const own = Object.entries(limits).filter(([name]) => name.startsWith(`${part}.`));
  return Object.fromEntries(own.map(([name, value]) => [name.slice(part.length + 1), value])) as Partial<Limits[Part]>;
}
