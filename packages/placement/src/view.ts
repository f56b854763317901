import type { CatalogNode, CatalogTimeline, SiteSettings, StandbySettings } from "@quorate/catalog";
import type { SupportedMachine } from "@quorate/machine";
import { MAJORITY, type Members, type MembershipEpoch } from "@quorate/paxos";
import type { WriteObstacle } from "./forecast/write-obstacle.ts";

/** The value of `GroupReport.membership` if the replica does not know its members. */
export const NO_MEMBERSHIP: MembershipEpoch = {
  members: { voters: [], nonVoters: [], quorum: MAJORITY, leaseMs: 0 },
  slot: 0,
  floor: 0,
};

/** The report of a node about one of its replicas. */
export interface GroupReport {
  readonly group: number;
  /**
   * - `removed`: the replica is no member, as far as it knows. A new member also has this role until
   *   its first copy of the data is complete.
   * - `fetching`: the replica waits for a snapshot, and knows neither its role nor the members.
   * - `stopped`: the replica has failed, and does not run again before the node is restarted. Until
   *   then, the node cannot get another replica of the group. All other values are empty.
   */
  readonly role: "leader" | "follower" | "non-voter" | "removed" | "fetching" | "stopped";
  /** How long this replica has been leading, in milliseconds; 0 if it does not lead. */
  readonly leadingMs: number;
  /** The membership in force, as far as this replica knows; `NO_MEMBERSHIP` while it fetches. */
  readonly membership: MembershipEpoch;
  /** For how long this process has known that membership, in milliseconds. */
  readonly membershipMs: number;
  /**
   * The replica knows that this slot and all lower ones are chosen, and its disk has their entries. So
   * a replica with a slow disk does not count as caught up.
   */
  readonly chosenTo: number;
  /** The versions of the state machines that are in force. */
  readonly versions: readonly (readonly [machine: string, version: number])[];
  /** See `Replica.estimateBytes`. */
  readonly bytes: number;
  /** Commands that this replica applies per second, as a mean over about the last 30 s. */
  readonly commandsPerSecond: number;
  /** How much of a snapshot has arrived, in bytes; 0 and 0 if the replica needs none. */
  readonly arriving: readonly [received: number, total: number];
  /** False if the record of its promised ballot may be missing. The replica then abstains. */
  readonly canVote: boolean;
}

/** The report of a node about itself. */
export interface NodeReport {
  readonly node: number;
  readonly incarnation: number;
  readonly life: number;
  /** How long this process has been running, in milliseconds. */
  readonly upMs: number;
  /**
   * For each other node, the milliseconds since this process last received a heartbeat from it.
   * Leaves out nodes from which it has never received one.
   */
  readonly silences: readonly { readonly node: number; readonly silentMs: number }[];
  /**
   * Whether the disk has no space left for the log, or has recently had none for a new replica (see
   * `NodeReporterOptions.repairAfterMs`). If true, the node gets no more replicas.
   */
  readonly diskFull: boolean;
  /** The opposite of `HostStatus.votesInNewGroups`. If true, the node gets no more replicas. */
  readonly hasLostPromises: boolean;
  /** The state machines that the node's program supports. */
  readonly machines: readonly SupportedMachine[];
  readonly groups: readonly GroupReport[];
}

/** How well a node makes progress, by its own measurement. */
export interface HealthReport {
  /** The share of the last ten seconds in which its event loop was paused, whether by work or by the system. */
  readonly pausedShare: number;
  /** Its CPU time as a share of the same seconds; at most 1. */
  readonly cpuShare: number;
  /** Whether its disk has work, and has completed no write for several seconds. */
  readonly isDiskStalled: boolean;
  /** Whether it should lead only groups that no other node can lead. */
  readonly avoidsLeading: boolean;
  readonly obstacle: WriteObstacle;
}

/** A node in the catalog, with its report; null if it did not answer. */
export interface ViewedNode extends CatalogNode {
  readonly report: NodeReport | null;
  /** If so, `state` is `leaving`, although the catalog says `drained` (see `markDeparted`). */
  readonly hasDeparted?: true;
  /** Absent if the node was not asked, or has not answered. It then counts as healthy. */
  readonly health?: HealthReport;
  /**
   * For how long the controller has asked this node in vain, directly and through other nodes. In
   * milliseconds; the default is 0.
   */
  readonly unansweredMs?: number;
  /**
   * For how long the controller has seen this node start, perhaps again and again, without running
   * for `stableAfterMsOf` once. In milliseconds; the default is 0.
   */
  readonly unstableMs?: number;
}

/** The state of a cluster, as `plan` uses it. */
export interface View {
  /** The number of voters that each keyed group should have: 1, 3, 5 or 7. */
  readonly replicas: number;
  readonly nodes: readonly ViewedNode[];
  /** See `CatalogState.sites`. */
  readonly sites?: SiteSettings;
  readonly standby?: StandbySettings;
  readonly timeline?: CatalogTimeline;
  /**
   * If a node is silent for this many milliseconds, its replicas are replaced by copies on other
   * nodes. Must be longer than a restart. The default is 300,000.
   */
  readonly repairAfterMs?: number;
}

/** A change that the leader of a group must start. */
export type Step = {
  readonly group: number;
  /** The node that leads the group. It gets the step, and refuses it if it no longer leads. */
  readonly leader: number;
  /**
   * The slot of the membership for which the step was planned. The leader must refuse the step if
   * another membership is in force. So it does no harm if the step arrives late.
   */
  readonly slot: number;
  /** Why the step is planned: a sentence for people. */
  readonly why: string;
} & ({ readonly kind: "change"; readonly target: Members } | { readonly kind: "hand-over"; readonly to: number });

/** Explains why a problem is not solved now, for some groups or for the whole cluster. */
export interface Note {
  /** If the note is about groups, this text follows their names and a colon. */
  readonly text: string;
  /**
   * The numbers of the groups, in ascending order; empty if the note is about the whole cluster.
   */
  readonly groups: readonly number[];
  /** The node that cannot give up its replicas or its leadership in these groups, if the note is about one. */
  readonly node?: number;
}

/** The result of `plan`. */
export interface Plan {
  /** At most one step for each group. */
  readonly steps: readonly Step[];
  readonly notes: readonly Note[];
}
