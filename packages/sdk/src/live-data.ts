import type { ReplicaReport } from "@quorate/client";

/** Path at which the live page reads the state of a node, as JSON. */
export const LIVE_PATH = "/live.json";

/** The state of one node, as sent to the live page. */
export interface LiveData {
  /**
   * URL to which the page sends the actions of its buttons, such as killing a node; empty unless
   * `quorate up` started the node.
   */
  readonly control: string;
  /** The addresses of all nodes that this one knows, by id. */
  readonly endpoints: Readonly<Record<number, string>>;
  readonly report: ReplicaReport;
  /** The last slots that the node voted for, in slot order. */
  readonly slots: readonly LiveSlot[];
  /**
   * The present log time of the main group, which goes on while nobody writes. This and `lockCount` are absent while
   * the replica cannot be read.
   */
  readonly logTimeMs?: number;
  /** Number of locks that are not free. A client can learn it only by listing them all. */
  readonly lockCount?: number;
  /** The replicas of this node. The list is empty if the cluster has only the main group. */
  readonly replicas: readonly LiveReplica[];
  readonly ranges: LiveRanges;
}

/** The ranges of the groups that one node leads, and the moves that it runs. */
export interface LiveRanges {
  readonly owned: readonly LiveRange[];
  readonly moves: readonly LiveMove[];
}

export interface LiveRange {
  readonly machine: string;
  /** Routing keys. */
  readonly from: string;
  readonly end: string;
  readonly group: number;
  readonly revision: number;
  readonly keys: number;
  readonly bytes: number;
}

/** A move between two groups, of about `bytes` bytes. */
export interface LiveMove {
  readonly from: number;
  readonly to: number;
  readonly why: string;
  readonly bytes: number;
  readonly moved: number;
}

/** What `quorate up --sites` tells the live page, at the path `/sites` below `LiveData.control`. */
export interface LiveSites {
  readonly rttMs: number;
  /** The state of the arbiter's process; null if there is no arbiter. */
  readonly arbiter: string | null;
  /** The two sites of each link that is cut. The arbiter counts as the site `arbiter`. */
  readonly cuts: readonly (readonly string[])[];
}

/** A replica on one node. */
export interface LiveReplica {
  readonly group: number;
  readonly leads: boolean;
  /** The part of its data that has arrived, from 0 to 1. */
  readonly arrived: number;
  /** The nodes that are members of the group. Only the leader names them. */
  readonly members: readonly number[];
}

/** One slot in the log of one node. */
export interface LiveSlot {
  readonly slot: number;
  /** The ballot of this node's vote, as `counter.node`. */
  readonly ballot: string;
  /** Whether this node knows that the entry is chosen. */
  readonly isChosen: boolean;
  /**
   * Milliseconds from the node's vote until it knew that the entry was chosen; 0 while it does not
   * know.
   */
  readonly chosenAfterMs: number;
  /** The content of the entry; empty if the node has not described it. */
  readonly words: string;
  /** Size of the entry. */
  readonly bytes: number;
}
