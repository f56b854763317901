import type { QuorateError } from "@quorate/base";
import type { Done } from "../disk/disk.ts";
import type { Replica } from "../replica/replica.ts";
import type { SnapshotProgress } from "../transfer/receive.ts";
import type { Relay } from "../transport/transport.ts";
import type { DiskShortage } from "../shortage.ts";
import type { WalFault } from "../wal/recovered.ts";
import type { ReplicaOptions } from "./host-options.ts";
import type { NodeSilence } from "./node-watch.ts";
import type { DataStatus } from "./upkeep/upkeep.ts";
import type { Timelines } from "./timeline.ts";

/** A group whose replica could not be opened, or has stopped. */
export interface FailedGroup {
  readonly group: number;
  readonly error: QuorateError;
}

/** A group that has data on the disk of this node. */
export interface StoredGroup {
  readonly group: number;
  /**
   * Whether the replica has left the group (`ReplicaOptions.leavesWhenRemoved`). Its state is then
   * deleted.
   */
  readonly hasLeft: boolean;
}

export interface DiskUse {
  /** What the log, the snapshots and the reserves may take: the lower of `fileSystemBytes` and the budget. */
  readonly capacityBytes: number;
  /** The size of these files plus the free space; Infinity if that is unknown. */
  readonly fileSystemBytes: number;
  /** The share of the usable space that the data takes, from 0 to 1. At 1, the node refuses more data. */
  readonly usedShare: number;
  /** At least this much more data fits. */
  readonly growthBytesMax: number;
}

/** The state of a host at one moment. */
export interface HostStatus {
  readonly cluster: string;
  readonly node: number;
  /** Identifies the node's disk; 0 until the node has read or created its identity. */
  readonly incarnation: number;
  /** Identifies this process of the node. A random number, new at each start. */
  readonly life: number;
  readonly state: "starting" | "forming" | "formed" | "failed" | "closed";
  /**
   * While forming: the nodes that this node has not heard from yet, or that have not agreed to the
   * same initial members yet.
   */
  readonly missing: readonly number[];
  /** Set while the node waits because of `HostOptions.autoRejoin`. */
  readonly awaitsInvitation?: true;
  readonly error: QuorateError | null;
  /** Number of the last durable write unit (the records that were written and synced together). */
  readonly walUnit: number;
  /** Bytes that the log takes on disk. */
  readonly walBytes: number;
  /** Bytes that the log takes on disk, without preallocated space. */
  readonly walBytesWritten: number;
  readonly diskFull: boolean;
  /** Present while the disk is full. */
  readonly diskShortage?: DiskShortage;
  /** Present if the disk is so full that the node stores no new entries. */
  readonly diskExhausted?: true;
  /** Absent while the capacity of the disk is unknown. */
  readonly diskUse?: DiskUse;
  /** Whether a replica has records that are not durable yet, although the disk has space. */
  readonly waitsForDisk?: boolean;
  /** The sum of the notable delays of the host's timer, during which the event loop was busy or did not run. */
  readonly pausedMs?: number;
  /** The longest of these delays in the last seconds. */
  readonly longestPauseMs?: number;
  /** The longest that a read has waited for its turn in the last seconds. */
  readonly readQueueMs?: number;
  /** The connections whose waiting reads have recently done most of the work, with their shares from 0 to 1. */
  readonly busiestReaders?: readonly { readonly key: string; readonly share: number }[];
  /** See `HostOptions.isMemoryFull`. */
  readonly memoryFull: boolean;
  /** The number of groups whose replicas take no entries. See `HostOptions.memoryShortage`. */
  readonly groupsPausedForMemory?: number;
  /** Absent until the data folder is open. */
  readonly data?: DataStatus;
  /**
   * Whether the log has lost records, so that records of promised ballots may be missing. This node
   * then abstains in the affected groups, until it has regained its vote (rule 5).
   */
  readonly hasLostPromises: boolean;
  /** False if that includes the groups that have never run here, because the damaged log has no roster (rule 59). */
  readonly votesInNewGroups: boolean;
  /**
   * The error message of a shortage of file descriptors or memory that has lasted for more than a
   * second; "" if there is none. During the start, this includes a shortage of disk space. The node
   * recovers by itself once the shortage ends.
   */
  readonly shortage: string;
  /**
   * Parts of the data folder that this process could not read, although they had been synced. Each
   * group repairs its data. The list keeps the parts that are repaired.
   */
  readonly faults: readonly WalFault[];
  /**
   * Groups whose snapshot is missing or unreadable. They neither promise nor accept until a peer
   * has sent them one.
   */
  readonly fetching: readonly number[];
  /** The snapshots that are arriving from peers. */
  readonly arriving: readonly SnapshotProgress[];
  /**
   * How long ago the disk last had no space for a snapshot from a peer, in milliseconds; `Infinity`
   * if there was always enough.
   */
  readonly noSpaceAgeMs: number;
  readonly groups: readonly number[];
  /**
   * Groups that this node cannot run, and why. Their replicas neither promise nor vote. The other
   * groups are not affected.
   */
  readonly failedGroups: readonly FailedGroup[];
  /**
   * Differences between this node and its peers that an operator must resolve, one sentence each.
   * Examples: a state machine that a node lacks, or limits that differ.
   */
  readonly differences: readonly string[];
  /**
   * How long ago each other node last sent a heartbeat. Nodes that this process has never heard
   * from are not in the list.
   */
  readonly silences: readonly NodeSilence[];
  /** How many turns the host has run. */
  readonly turns: number;
  /** How often a turn has visited a group. */
  readonly groupVisits: number;
  /** How many messages were ignored, by reason. */
  readonly counters: Readonly<Record<string, number>>;
}

/**
 * Runs all groups of one node. The groups share the log on disk, the links to the peers, and the
 * turns of the host.
 */
export interface Host {
  /**
   * Opens a group once the cluster is formed.
   *
   * If `done` gets an error for any group but group 1, the other groups are not affected, and the
   * group can be opened again. If group 1 fails, or if the process lacks memory, the node stops.
   */
  open(options: ReplicaOptions, done: Done<Replica>): void;
  /**
   * Reports that a group was created anew (`ReplicaOptions.emptyAt`), so leaders of its old log are ignored.
   * Returns true if a replica of the old log runs here. It then leaves, and can be opened again after `onLeft`.
   */
  supersede(group: number, emptyAt: number): boolean;
  /**
   * Returns the groups that have data on the disk of this node, open or not. Returns none until the
   * data folder was read, that is, before the first group is open.
   */
  storedGroups(): readonly StoredGroup[];
  status(): HostStatus;
  /** `null` until the data folder was read. */
  readonly timelines: Timelines | null;
  /**
   * Sends a message of a relayed client connection (see {@link Relay}) to another node. The message
   * may be lost.
   */
  relay(to: number, message: Relay): void;
  /**
   * Returns the node that leads each group, as far as this node knows. Includes groups that this
   * node has no replica of. Leaves out groups whose leader is silent.
   */
  leaders(): ReadonlyMap<number, number>;
  /** Bytes that wait to be sent to another node. */
  queuedBytes(node: number): number;
  /**
   * Stops the node: refuses all waiting requests, takes final checkpoints, closes the log and
   * releases the data folder. Checkpoints that take longer than `closeMsMax` are aborted.
   */
  close(done: Done): void;
}
