import { type HostOptions, LOG_LIMITS, SNAPSHOT_DEFAULTS, WAL_DEFAULTS, type WalLimits } from "@quorate/log";
import type { SessionLimits } from "@quorate/machine";
import type { NetLimits } from "@quorate/net";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import type { RunConfig } from "../facts/config.ts";
import { keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import { limitsOfPart, type LowLimits } from "../../world/facts/low-limits.ts";

/** What an operator may change by restarting a node, while the others keep their settings. */
export type NodeSettings = Partial<
  Pick<
    RunConfig,
    | "leaseMs"
    | "windowSlots"
    | "messageEntriesMax"
    | "batchCommandsMax"
    | "turnRoundsMax"
    | "sealMs"
    | "segmentBytes"
    | "chunkBytes"
    | "limitsDiffer"
  >
>;

/**
 * Limits of a client port. They are so low that the clients of a run reach them. Connections that
 * send nothing end soon, so that they do not keep clients away for long after the faults have ended.
 */
const TIGHT_LIMITS: Partial<NetLimits> = {
  clientHelloMs: 2_000,
  clientQueueBytesMax: 64 * 1024,
  connectionsMax: 32,
  inFlightMax: 32,
  inFlightBytesMax: 32 * 1024,
  watchesMax: 8,
  watchHighWaterBytes: 4096,
  pullBytes: 1024,
};
/** Maximum size of a result, in bytes. Some deletions of ranges exceed it on purpose. */
const RESULT_BYTES_MAX = 12 * 1024;

/**
 * Maximum size of a batch, in bytes. If a log segment has less than 64 KiB, a quarter of a segment
 * is the maximum instead.
 */
const BATCH_BYTES_MAX = 16 * 1024;

/**
 * Returns limits for small segments and write units, so that even a short run fills and trims many
 * segments.
 */
function walLimitsOf({ segmentBytes, physicalSectorBytes = 512, sealMs }: RunConfig): WalLimits {
  // Simulated read errors last until the block is written again, so long retries would only add delay.
  return {
    ...WAL_DEFAULTS,
    readRetryMs: 50,
    segmentBytes,
    physicalSectorBytes,
    sealMs,
    unitBytesMax: segmentBytes / 2,
    cacheBytesMax: segmentBytes / 4,
  };
}

/** In a run with several groups, the log may have about this many segments. */
const LOG_SEGMENTS_MAX = 16;

/**
 * Returns the target size of the log on one node, in bytes. It is low only if there are several
 * groups, because the log of a single group never needs the target.
 */
export function logBytesMaxOf({ groups, segmentBytes }: RunConfig): number {
  return groups === 1 ? LOG_LIMITS.logBytesMax : LOG_SEGMENTS_MAX * segmentBytes;
}

/** An election timeout lasts this many heartbeats, as in the default settings. */
const HEARTBEATS_PER_TIMEOUT = 6;

/**
 * Draws the checkpoint interval of one node, from half to twice the configured one. A node trims
 * its log at checkpoints, so the logs of different nodes begin at different slots.
 */
function checkpointEntriesOf(config: RunConfig, seed: number, id: number): number {
  const exponent = 2 * keyedFraction(seed, Purpose.checkpointEntries, id) - 1;
  return Math.max(1, Math.round(config.checkpointEntries * 2 ** exponent));
}

/** Returns the limits of one node's host. */
export function hostLimitsOf(
  config: RunConfig,
  seed: number,
  id: number,
  low: LowLimits = {},
): Pick<HostOptions, "limits" | "walLimits" | "snapshotLimits" | "protocol"> {
  const { segmentBytes, electionTimeoutMs, turnRoundsMax, ticksPerTimeout, windowSlots, messageEntriesMax } = config;
  // A batch must fit into one write unit.
  const batchBytesMax = Math.min(BATCH_BYTES_MAX, segmentBytes / 4);
  return {
    limits: {
      ...LOG_LIMITS,
      checkpointEntries: checkpointEntriesOf(config, seed, id),
      // Every second node accepts only commands of half the size, if the configuration asks for it.
      commandBytesMax: config.limitsDiffer && id % 2 === 0 ? batchBytesMax / 2 : batchBytesMax,
      batchBytesMax,
      batchCommandsMax: Math.min(config.batchCommandsMax, segmentBytes / 1024),
      turnRoundsMax,
      tickMs: ticksPerTimeout === undefined ? LOG_LIMITS.tickMs : Math.ceil(electionTimeoutMs / ticksPerTimeout),
      logBytesMax: logBytesMaxOf(config),
      supplyBytesPerTurn: 16 * 1024,
      ...limitsOfPart("log", low),
    },
    walLimits: { ...walLimitsOf(config), ...limitsOfPart("wal", low) },
    snapshotLimits: {
      ...SNAPSHOT_DEFAULTS,
      chunkBytes: config.chunkBytes,
      sendBytesPerSecond: config.snapshotBytesPerSecond,
      ...limitsOfPart("snapshot", low),
    },
    protocol: {
      ...ENGINE_DEFAULTS,
      electionTimeoutMs,
      heartbeatMs: electionTimeoutMs / HEARTBEATS_PER_TIMEOUT,
      limits: { ...ENGINE_DEFAULTS.limits, windowSlots, messageEntriesMax, ...limitsOfPart("engine", low) },
    },
  };
}

/** Returns the limits of the client port. */
export function portLimitsOf({ tightLimits }: RunConfig, low: LowLimits = {}): Partial<NetLimits> {
  return { ...(tightLimits ? TIGHT_LIMITS : {}), ...limitsOfPart("port", low) };
}

/** Returns the limits of the transport between nodes. The low ones make it split and shed frames. */
export function peerLimitsOf({ tightLimits }: RunConfig): Partial<NetLimits> {
  return tightLimits ? { peerFrameBytesMax: 4096, peerQueueBytesMax: 64 * 1024 } : {};
}

/** Returns the limits of the replicated sessions, which must be the same on all nodes. */
export function sessionLimitsOf({ tightLimits }: RunConfig): Partial<SessionLimits> {
  return tightLimits ? { resultBytesMax: RESULT_BYTES_MAX } : {};
}
