import type { RangeHint, Span } from "@quorate/ranges";
import type { StoredSplitReason } from "./split-reasons.ts";

/** Routing keys of one machine. */
export interface MachineRange extends Span {
  readonly machine: string;
}

/** A bound that an operator has made. Automatic merges keep it. */
export interface Cut {
  readonly machine: string;
  readonly key: string;
}

/** An order to give `to` everything in `spans` that `from` owns. Any node can continue it at any time. */
export interface MoveOrder {
  readonly from: number;
  readonly to: number;
  readonly spans: readonly MachineRange[];
  /** The estimated size. */
  readonly bytes: number;
  /** The reason, for people. */
  readonly why: string;
  /** The reason of a split, for the mover. It is stored from version 3 on. */
  readonly reason?: StoredSplitReason;
}

export interface RangeMove extends MoveOrder {
  /** The revision at which it was ordered. */
  readonly id: number;
}

export interface EndedMove {
  readonly id: number;
  readonly from: number;
  /** Why something has stayed at the source; empty if all has moved. */
  readonly problem: string;
}

/** The part of the root table for one machine. */
export interface RootEntry {
  readonly machine: string;
  /** All ranges of a machine of rooms; for the keyspaces, those that overlap the meta table. */
  readonly ranges: readonly RangeHint[];
}

/** What the catalog records about ranges. */
export interface RangeCatalog {
  /** The number of groups that were created together, and shared all positions. Later ones began empty. */
  readonly initialCount: number;
  /** Automatic merges leave this many groups with ranges: the initial ones, and those that operators added. */
  readonly groupsMin: number;
  /** Whether the rooms of all machines may move: the groups were created under version 2. */
  readonly mayMoveAll: boolean;
  /** The keyed machines whose rooms an operator has allowed to move. */
  readonly movable: readonly string[];
  /** Sorted by machine. A machine without an entry has its initial ranges. */
  readonly root: readonly RootEntry[];
  /** The revision of the last change of `root`, of the last move's order or end, or of a group's re-creation; else 0. */
  readonly changedAt: number;
  readonly cuts: readonly Cut[];
  /** A move waits for the earlier ones with which it shares a group. */
  readonly moves: readonly RangeMove[];
  /** The last moves that have ended, oldest first. */
  readonly ended: readonly EndedMove[];
  /** Null unless a repair is under way. */
  readonly repair: RepairPlan | null;
  /** What repairs have found; null once an operator has cleared it. */
  readonly report: RepairReport | null;
}

/** Gives a span to a group. */
export interface Assignment extends MachineRange {
  readonly group: number;
}

/** What one group must do before it serves again. */
export interface GroupRepair {
  readonly group: number;
  /** Identifies the closing of the group that this repair ends. */
  readonly closedAt: number;
  /** The intents that commit. All others abort. */
  readonly commits: readonly { readonly id: string; readonly committedAt: number }[];
  /** The group takes the spans that name it, and forwards the others. */
  readonly assignments: readonly Assignment[];
}

/** See rule 44 in docs/internals/protocol-transactions.md. */
export interface RepairPlan {
  readonly groups: readonly GroupRepair[];
}

/** A span that had two owners, or none. `group` has it now. */
export interface RepairedSpan extends Assignment {
  readonly owners: readonly number[];
}

export interface RepairReport {
  /** The groups that may lack their last entries, each with the last revision that survived. */
  readonly groups: readonly { readonly group: number; readonly lastRevision: number }[];
  readonly spans: readonly RepairedSpan[];
  /** The groups that may be part of half transactions which the repair could not find. */
  readonly uncertain: readonly number[];
}
