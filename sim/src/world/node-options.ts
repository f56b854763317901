import type { Clock } from "@quorate/base";
import type { Dial } from "@quorate/client";
import type { assembleNode, NodeHooks } from "@quorate/cluster";
import {
  LOG_LIMITS,
  type LogLimits,
  SNAPSHOT_DEFAULTS,
  type SnapshotLimits,
  WAL_DEFAULTS,
  type WalLimits,
} from "@quorate/log";
import type { NetLimits } from "@quorate/net";
import { ENGINE_DEFAULTS, type EngineLimits } from "@quorate/paxos";
import { limitsOfPart, type LowLimits } from "./facts/low-limits.ts";
import { FREEING_CACHE_BYTES, freesEntries } from "./kept-entries.ts";
import type { ListeningSide } from "./socket-pair.ts";

type AssembleNodeOptions = Parameters<typeof assembleNode>[0];

export const ELECTION_TIMEOUT_MS = 300;
/** Where a run has placement controllers, they replace the replicas of a node that has been silent for this long. */
export const REPAIR_AFTER_MS = 3000;

/** Filling files of the default size with zeros would take most of a run's time. */
const SMALL_FILES = {
  segmentBytes: 256 * 1024,
  unitBytesMax: 128 * 1024,
  batchBytesMax: 64 * 1024,
  commandBytesMax: 64 * 1024,
  batchCommandsMax: 512,
};

/** Any options of `assembleNode`, and shorthands for `hostLimits`. */
export interface NodeOptions extends Partial<Omit<AssembleNodeOptions, "hooks">> {
  readonly hooks?: Partial<NodeHooks>;
  /** The defaults are those of production, but segments have 256 KiB and commands at most 64 KiB. */
  readonly limits?: Partial<LogLimits & WalLimits & SnapshotLimits>;
  readonly engineLimits?: Partial<EngineLimits>;
  readonly electionTimeoutMs?: number;
  readonly isMemoryFull?: () => boolean;
  /** The limits of the production transport between nodes. */
  readonly peerLimits?: Partial<NetLimits>;
  /** The address from which all clients seem to come, as behind a proxy. By default, the node knows no addresses. */
  readonly clientAddress?: string;
  /** Wraps each connection of a client, as the listener of `createNode` does to check its rights. */
  readonly guard?: (make: Parameters<ListeningSide["accept"]>[0]) => Parameters<ListeningSide["accept"]>[0];
}

/** What a process that is about to start can use. */
export interface StartingProcess {
  readonly id: number;
  readonly clock: Clock;
  /** New at each start. */
  readonly seed: number;
  /** Returns a dialler that reaches the nodes of all clusters over the network. */
  readonly createDial: (options?: { readonly cluster?: string }) => Dial;
}

/** A function is called at each start. */
export type NodeOptionsSource = NodeOptions | ((process: StartingProcess) => NodeOptions);

/** Later sources replace the options, hooks and limits of earlier ones. */
export function mergeOptions(sources: readonly NodeOptionsSource[], process: StartingProcess): NodeOptions {
  return sources
    .map((source) => (typeof source === "function" ? source(process) : source))
    .reduce((all, next) => ({
      ...all,
      ...next,
      hooks: { ...all.hooks, ...next.hooks },
      limits: { ...all.limits, ...next.limits },
    }));
}

/** A quarter of the processes ignore the limits, so they differ between nodes and change at restarts. */
export function withLowLimits(low: LowLimits): NodeOptionsSource {
  const limits = { ...limitsOfPart("log", low), ...limitsOfPart("wal", low), ...limitsOfPart("snapshot", low) };
  const options = { limits, engineLimits: limitsOfPart("engine", low), portLimits: limitsOfPart("port", low) };
  return ({ seed }) => (seed % 4 === 0 ? {} : options);
}

export function hostLimitsOf(
  changed: NodeOptions["limits"],
  electionTimeoutMs: number = ELECTION_TIMEOUT_MS,
  engineLimits: NodeOptions["engineLimits"] = {},
): AssembleNodeOptions["hostLimits"] {
  const cache = freesEntries() ? { cacheBytesMax: FREEING_CACHE_BYTES } : {};
  const limits = { ...LOG_LIMITS, ...WAL_DEFAULTS, ...SNAPSHOT_DEFAULTS, ...SMALL_FILES, ...cache, ...changed };
  const engine = { ...ENGINE_DEFAULTS, limits: { ...ENGINE_DEFAULTS.limits, ...engineLimits } };
  const protocol = { ...engine, electionTimeoutMs, heartbeatMs: electionTimeoutMs / 6 };
  return { limits, walLimits: limits, snapshotLimits: limits, protocol };
}
