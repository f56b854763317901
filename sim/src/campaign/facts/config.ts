import type { LockOperation, StoreOperation } from "./operations.ts";
import type { WorldConfig } from "../../world/facts/config.ts";
import type { FaultKind } from "../../world/facts/fault.ts";

/** Bugs that can be planted on purpose, to show that the simulator finds them. */
export const PLANTED_BUGS = ["none", "sync-does-nothing", "reads-are-stale"] as const;

/** One of the {@link PLANTED_BUGS}. */
export type PlantedBug = (typeof PLANTED_BUGS)[number];

/**
 * The quorum rules. Each rule defines which sets of voters can elect a leader, and which can choose
 * an entry.
 */
export const QUORUMS = ["majority", "flexible", "zones"] as const;

/** What runs in a scenario. Its layout and its further choices follow from the seed. */
export interface Plan {
  readonly scenario: string;
  readonly workloads: readonly string[];
  /** Counts the runs of this scenario in a campaign. The scenario takes its rare stories in turn. */
  readonly turn: number;
}

/**
 * The configuration of a run. With the seed and the fault schedule it determines the run
 * completely. It is plain data, so that it can be saved to a file.
 */
export interface RunConfig extends WorldConfig {
  /**
   * Number of spare machines. They do not belong to the cluster at first, but the operator can add
   * them.
   */
  readonly spares: number;
  /** Number of groups, from 1 to 3. Each group has its own replicated log. */
  readonly groups: number;
  /**
   * Whether placement controllers choose the members of the groups 2 and 3, instead of an operator.
   * Has no effect if there are fewer than three groups.
   */
  readonly hasControllers: boolean;
  /**
   * Number of zones over which the placement controllers spread the replicas of each group. 0 means
   * that no node has a zone. Has no effect without placement controllers.
   */
  readonly placementZones: number;
  /** The quorum rule. */
  readonly quorum: (typeof QUORUMS)[number];
  /** Maximum duration of a leader lease in milliseconds. 0 turns leases off. */
  readonly leaseMs: number;
  readonly kvClients: number;
  /** Number of clients that only read. */
  readonly readClients: number;
  readonly lockClients: number;
  /** The operations that lock clients use. */
  readonly lockOperations: readonly LockOperation[];
  /** Number of clients that use advanced features of the store, such as transactions and ranges. */
  readonly storeClients: number;
  /**
   * The operations that store clients use. Each run leaves out some of them, because some bugs
   * appear only if certain operations are missing.
   */
  readonly storeOperations: readonly StoreOperation[];
  /** Number of clients that watch keys. Half of them watch every change. */
  readonly watchClients: number;
  /** Number of clients that use the keyed machines in the groups from 2 on. */
  readonly keyedClients: number;
  /** Session timeout of these clients in milliseconds. */
  readonly keyedSessionTtlMs: number;
  /** Number of clients that save backups and restore them. The default is 0. */
  readonly backupClients?: number;
  /** Number of clients that make several calls at once. The default is 0. */
  readonly burstClients?: number;
  /**
   * Whether every third client can reach only one node. This node then passes the client's calls on
   * to the leader.
   */
  readonly oneNodeClients: boolean;
  /** Simulated seconds of load and faults, before healing. */
  readonly seconds: number;
  /**
   * Simulated seconds for which clients keep running after the healed cluster has settled. Nothing
   * may fail in this time. 0 means that clients end when the cluster heals.
   */
  readonly calmSeconds: number;
  /** Mean time between two faults, in milliseconds. */
  readonly gapMs: number;
  /** Time at which the schedule of faults begins, in milliseconds. The default is 0. */
  readonly faultsFromMs?: number;
  /**
   * Approximate number of entries after which a node writes the next checkpoint (a snapshot of its
   * state). The exact number differs between nodes.
   */
  readonly checkpointEntries: number;
  /**
   * Size of one segment (file) of the log. Old entries are deleted sooner if segments are small. A
   * node that needs these entries then gets a snapshot instead.
   */
  readonly segmentBytes: number;
  /** What a power cut can destroy around a write: 512 bytes, or 4096. The nodes know it. The default is 512. */
  readonly physicalSectorBytes?: number;
  /** Number of keys in use. Few keys cause much contention. */
  readonly keys: number;
  /**
   * Size of most values. With large values, a disk write spans many sectors, and a power loss may
   * leave only some of them.
   */
  readonly valueBytes: number;
  /** Mean time between two calls of one client, in milliseconds. */
  readonly thinkMs: number;
  /**
   * Election timeout in milliseconds. A leader sends six heartbeats in this time. A short timeout
   * causes many leader changes.
   */
  readonly electionTimeoutMs: number;
  /** Maximum number of entries that a leader has proposed, but that are not chosen yet. */
  readonly windowSlots: number;
  /**
   * Maximum number of entries in one message. If it is low, a promise consists of many messages.
   */
  readonly messageEntriesMax: number;
  /** Size of one snapshot chunk. */
  readonly chunkBytes: number;
  /**
   * Bandwidth limit for all snapshots that a node sends. If it is low, a replica may get the
   * missing log entries before its snapshot has arrived.
   */
  readonly snapshotBytesPerSecond: number;
  readonly batchCommandsMax: number;
  /**
   * Maximum number of rounds in one turn of the host. In each round, a replica proposes waiting
   * commands, carries out the output of its consensus engine, and applies the chosen entries.
   * Remaining work waits for the next turn.
   */
  readonly turnRoundsMax: number;
  /** How often the timer of a node starts a turn within an election timeout. By default, it does so every 10 ms. */
  readonly ticksPerTimeout?: number;
  /**
   * An idle log appends a seal after this time, in milliseconds. A seal is a write unit without
   * records. It proves that all records before it were synced. So if one of these is damaged later,
   * the disk is the cause, and not a power loss during the write.
   */
  readonly sealMs: number;
  /**
   * Session timeout of lock clients in milliseconds. It is short, so that sessions expire within a
   * run.
   */
  readonly sessionTtlMs: number;
  /**
   * Number of revisions that the store keeps. It is small, so that old revisions are removed within
   * a run.
   */
  readonly historyRevisionsMax: number;
  /**
   * Whether some limits are so low that clients reach them. These are the limits of a client port
   * (watches, calls, connections and buffered bytes), and the limit on the size of results.
   */
  readonly tightLimits: boolean;
  /** Whether nodes differ in the largest command that they accept. */
  readonly limitsDiffer: boolean;
  /** The named moment at which the fault `at-moment` strikes. */
  readonly moment?: string;
  /**
   * Calls that clients leave out. The list is empty at first. To shrink a failure, the simulator
   * tries to leave out calls that the failure may not need.
   *
   * Each item is `CLIENT:COUNT`: the number of the client and the number of its call, both from 1.
   * `CLIENT:COUNT+` also leaves out all later calls of the client.
   */
  readonly omittedCalls: readonly string[];
  readonly plant: PlantedBug;
  /**
   * Makes the run a scenario. Of the other fields, only those of `WorldConfig` then count.
   * Without it, the run compares the store, the locks and keyed machines with models.
   */
  readonly plan?: Plan;
}

/**
 * The part of the configuration that the caller of a campaign sets. Each seed determines the rest.
 */
export interface ConfigOptions {
  /**
   * Simulated seconds of load and faults. 0 means that the seed determines them. Most runs are then
   * short, and have a small cluster.
   */
  readonly seconds: number;
  /**
   * Simulated seconds in which nothing may fail, after the healed cluster has settled. By default,
   * clients end when the cluster heals, unless the seed determines the duration of the run.
   */
  readonly calmSeconds?: number;
  /** Number of voters. 0 means that the seed determines it. */
  readonly nodes: number;
  /** Whether runs keep the default limits and have no aim, unless `aim` names one. The default is false. */
  readonly isPlain?: boolean;
  /** A rare moment or event that every run aims at. By default, half of the short runs aim at one each. */
  readonly aim?: string;
  readonly without: readonly FaultKind[];
  readonly plant: PlantedBug;
}
