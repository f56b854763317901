/** The input and the output of `planRanges`. */
import type { CatalogNode, Cut, MoveOrder } from "@quorate/catalog";
import type { SizedRange } from "./report.ts";

export interface PlannedGroup {
  readonly group: number;
  readonly leader: number;
  readonly ranges: readonly SizedRange[];
  readonly commandsPerSecond: number;
  /** For how long it has been below `mergeBytes` and `mergeCommandsPerSecond`; -1 if it is not now. */
  readonly quietMs: number;
  /** Whether its keys could not be divided or moved within the last `moveRetryMs`. */
  readonly isResting: boolean;
  /** Whether a split for `nodes` has recently found no useful cut, as when one room has most of the bytes. */
  readonly isLopsided: boolean;
}

/** See `ByteShares`. */
export interface Sharing {
  /** See `countGroupsToShare`. */
  readonly groups: number;
  /** Up to this size, sharing the bytes of a group is not worth the dearer transactions. */
  readonly bytesMin: number;
}

/** Where the keyed groups are. See `NodeLoads`. */
export interface Layout {
  /** The nodes that stay and may vote, and those of them that can take more data. */
  readonly nodes: readonly number[];
  readonly healthy: readonly CatalogNode[];
  /** The nodes that vote, by group. */
  readonly voters: ReadonlyMap<number, readonly number[]>;
  /** Whether the placement has no replica left to move. */
  readonly isSettled: boolean;
}

export interface PlannedNode {
  readonly node: number;
  readonly busyPercent: number;
  /** For how long it has been above `splitBusyPercent`; -1 if it is not now. */
  readonly overloadedMs: number;
}

/** The cluster as `planRanges` sees it. No move is under way. */
export interface RangePlanView {
  /** The groups that have a leader. */
  readonly groups: readonly PlannedGroup[];
  readonly nodes: readonly PlannedNode[];
  readonly mayAddGroup: boolean;
  /** See `RangeCatalog`. */
  readonly groupsMin: number;
  /** See `countGroupsForNodes`. */
  readonly groupsForNodes: number;
  /** Null if an operator has chosen the number of groups. */
  readonly sharing: Sharing | null;
  /** Missing unless `needsLayout` holds. */
  readonly layout?: Layout | undefined;
  /** For how long the number of nodes has been the same, and all nodes have answered; -1 if new nodes get no groups. */
  readonly groupsForNodesMs: number;
  /** See `countLeadingNodes`. */
  readonly leadingNodes: number;
  /** For how long some leader, not always the same, has been above `splitBusyPercent`; -1 if none is now. */
  readonly leadersOverloadedMs: number;
  /** Whether a spread of the leaders has recently made progress. */
  readonly isSpreading: boolean;
  /** The attempts in the whole cluster; null if they were not measured on all nodes. */
  readonly transactionsPerSecond: number | null;
  readonly cuts: readonly Cut[];
  readonly mayMove: (machine: string) => boolean;
}

/** New nodes get bytes by a split for `nodes`, and future keys by one by `positions`. For `leaders`, see `spreadLeaders`. */
export type SplitBy = "size" | "load" | "tail" | "nodes" | "positions" | "leaders";

export type RangeStep =
  /** Gives a part of `from` to `to`, or to a new group if that is null. A survey then finds the cut, if there is one. */
  | {
      readonly kind: "split";
      readonly from: number;
      readonly to: number | null;
      readonly by: SplitBy;
      /** The part that `from` gives away: of its positions for `leaders`, and of its bytes for `nodes`. */
      readonly share?: number;
      /** The largest part that a cut for `nodes` may give away. By default, any. */
      readonly shareMax?: number;
      /** The nodes on which a new group should begin. By default, those with the fewest replicas. */
      readonly newVoters?: readonly number[];
      /** How many groups to add if `to` is null. The default is 1. */
      readonly newGroups?: number;
    }
  | { readonly kind: "move"; readonly order: MoveOrder };
