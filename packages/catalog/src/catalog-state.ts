import type { RangeCatalog } from "./range-state.ts";

/** Identifies a node and the disk that it uses. A node that has lost its disk gets a new one. */
export interface NodeDisk {
  readonly node: number;
  readonly incarnation: number;
}

/**
 * - `up`: the node takes part in everything.
 * - `drained`: it leads no group, because it will be restarted. Its next process is `up` again.
 * - `leaving`: its replicas move to other nodes.
 * - `removed`: it has no replicas any more, and its disk never takes part again.
 */
export type NodeState = "up" | "drained" | "leaving" | "removed";

/** A node and its disk, as the node registered itself. */
export interface CatalogNode extends NodeDisk {
  /** Identifies the process that registered last. */
  readonly life: number;
  /**
   * What fails together with the node, such as a rack; at most `ZONE_LENGTH_MAX` characters. An
   * empty string if it is not set.
   */
  readonly zone: string;
  /** The data centre of the node; missing if it is not set. Needs version 2. */
  readonly site?: string;
  /** The names of the keyed machines that the node runs. */
  readonly keyed: readonly string[];
  readonly state: NodeState;
}

/**
 * A keyed group. The catalog does not know its present members: they are in the log of the group.
 */
export interface CatalogGroup {
  /** The members with which the group began, in the order of their node ids. They change only with `emptyAt`. */
  readonly firstMembers: readonly NodeDisk[];
  /** The standby with which the group began, so that a failover cannot overlook its first writes. */
  readonly standby?: Pick<StandbySettings, "mode" | "arbiter"> & { readonly replicas: readonly NodeDisk[] };
  /** The timeline in which it began; missing before the first failover. */
  readonly timeline?: number;
  /** The slot after which its log begins; missing unless it was created anew (rule 61). Needs version 3. */
  readonly emptyAt?: number;
}

/** What an operator has chosen by `quorate site set`. A setting that was never chosen is missing. */
export interface SiteSettings {
  /** The number of voters of each keyed group. The main group gets at least as many. */
  readonly replicas?: number;
  /** The sites whose nodes should lead all groups. Empty means all sites. */
  readonly leaders?: readonly string[];
}

/** The state of the catalog. Properties from version 2 are optional, so an upgrade changes nothing. */
export interface CatalogState {
  /**
   * One entry for each present node. Removed disks keep their entries, so that they cannot register
   * again.
   */
  readonly nodes: readonly CatalogNode[];
  /**
   * The keyed groups, from `FIRST_KEYED_GROUP` on. Empty until they are created. Groups can be
   * added, but none is ever deleted.
   */
  readonly groups: readonly CatalogGroup[];
  /**
   * The keyed machines that the main group had before the keyed groups were created. Their keys
   * stay there.
   */
  readonly inMainGroup: readonly string[];
  /** Read it with `rangesOf`. */
  readonly ranges?: RangeCatalog;
  /** Missing until an operator has changed a setting. */
  readonly sites?: SiteSettings;
  /** Missing unless the cluster has a standby site. */
  readonly standby?: StandbySettings;
  /** Missing before the first failover. */
  readonly timeline?: CatalogTimeline;
}

/** A cluster whose voters are all in one site, and whose second site can take over (docs/operating/standby.md). */
export interface StandbySettings {
  readonly primary: string;
  readonly standby: string;
  readonly mode: "protection" | "availability" | "performance";
  /** The addresses of another cluster, separated by commas; empty if there is no arbiter. */
  readonly arbiter: string;
  /** The id of the cluster's record at the arbiter. An arbiter that has lost its data has another one. */
  readonly arbiterId?: string;
  /** After how long a silence of the primary the standby takes over by itself; 0 for never. */
  readonly failoverAfterMs: number;
}

/** The last failover that the catalog knows of. */
export interface CatalogTimeline {
  readonly number: number;
  readonly id: number;
  /** Whether acknowledged writes may have been lost. */
  readonly isLossy: boolean;
  /** Missing unless the failover has provably lost nothing. Needs version 4. */
  readonly rejoin?: RejoinLists;
}

export interface KeptTimeline {
  readonly number: number;
  readonly id: number;
}

/** See standby rule 66. */
export interface RejoinLists {
  /** The earlier timelines of which the cluster has all acknowledged writes. */
  readonly kept: readonly KeptTimeline[];
  /** The nodes that have not registered since a failover left them in the timeline `leftIn`. */
  readonly awaited: readonly {
    readonly node: number;
    readonly site: string;
    readonly leftIn: number;
    readonly hasSetAside: boolean;
  }[];
  /** The numbers of the kept timelines whose copies only an operator may delete. */
  readonly doubted: readonly number[];
}
