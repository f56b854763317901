import type { ClientLimits } from "@quorate/client";
import type { LogLimits, SnapshotLimits, WalLimits } from "@quorate/log";
import type { NetLimits } from "@quorate/net";
import type { EngineLimits } from "@quorate/paxos";

interface Limits {
  readonly log: LogLimits;
  readonly wal: WalLimits;
  readonly snapshot: SnapshotLimits;
  readonly engine: EngineLimits;
  readonly port: NetLimits;
  readonly client: ClientLimits;
}

/**
 * Values with which a few dozen calls reach what takes thousands in production. A cluster must work with any
 * combination of them. `RunConfig` has fields for further limits, on which the checks depend.
 */
const LOW_LIMITS: { readonly [Part in keyof Limits]: { readonly [Name in keyof Limits[Part]]?: readonly number[] } } = {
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

/** Limits by their full names, such as `log.readsMax`. */
export type LowLimits = Readonly<Record<string, number>>;

/** The values of each low limit, by its full name. */
export const LOW_VALUES: ReadonlyMap<string, readonly number[]> = new Map(
  Object.entries(LOW_LIMITS).flatMap(([part, limits]) =>
    Object.entries(limits).map(([name, values]) => [`${part}.${name}`, values as readonly number[]] as const),
  ),
);

/** Returns the limits of one part, by their short names. */
export function limitsOfPart<Part extends keyof Limits>(part: Part, limits: LowLimits = {}): Partial<Limits[Part]> {
  const own = Object.entries(limits).filter(([name]) => name.startsWith(`${part}.`));
  return Object.fromEntries(own.map(([name, value]) => [name.slice(part.length + 1), value])) as Partial<Limits[Part]>;
}
