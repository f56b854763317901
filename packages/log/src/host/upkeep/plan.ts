/**
 * Decides from plain facts which groups of a node take a checkpoint, and whether they must slow down. It needs no clock,
 * disk or replica.
 */
import { Knob } from "@quorate/base";
import { BLOCK_BYTES } from "../../format/write-part.ts";
import type { LogLimits } from "../../limits.ts";
import type { PlannedReason } from "../../replica/checkpoints/reasons.ts";
import type { Pressure } from "../../replica/context/replica-context.ts";

/** The shares of the budget of memory. Groups load their rows while all of them would fit into `whole`. */
const SHARES = { whole: 0.8, changed: 1 / 2, behind: 7 / 8, queues: 1 / 8, histories: 1 / 8, held: 1 / 4 };
/** Below this budget, changes, queues and histories keep their shares of it, so that the groups still get on. */
const WORKING_BYTES_MIN = new Knob("rows.workingBytesMin", 16 << 20);
/** With memory to spare, the entries that wait behind missing ones may still take only this much. */
const AHEAD_BYTES_MAX = 64 << 20;
/** The memory that an entry takes in the index of the log. */
const HELD_ENTRY_BYTES = 150;
/** After a crash, a node may read this share of its data to replay its log, or `replayBytesMax`. */
const REPLAYED_SHARE = 0.01;
/** Writing even the smallest snapshot costs about as much as writing this many bytes. */
const SNAPSHOT_BYTES_MIN = 256 * 1024;
/** Applying a byte of the log again takes at least as long as restoring this many bytes of a snapshot. */
const REPLAY_COST = 4;
/** Each millisecond of applying entries pays for this many bytes of a snapshot, which take a fraction of that time. */
const SNAPSHOT_BYTES_PER_MS = 4 * 1024;

/** Freeing less than this is not worth a checkpoint. */
const DEAD_BYTES_MIN = new Knob("rows.deadBytesMin", SNAPSHOT_BYTES_MIN);
/** How many times as large as its live data a snapshot may be. Merges alone keep overwritten rows below the first. */
const STORED_FACTOR = { quiet: 3 / 2, busy: 2 };

export interface MemoryFacts {
  /** The budget for rows and blocks. */
  readonly bytesMax: number;
  /** What the rows take now, and what they would take if all were in memory. */
  readonly rowBytes: number;
  readonly wholeBytes: number;
  readonly coldGroups: number;
}

export interface NodeFacts {
  readonly limits: Pick<LogLimits, "replayBytesMax" | "replayMsMax" | "heldEntriesMax">;
  readonly memory: MemoryFacts;
  /** The size of the newest snapshots of all groups. */
  readonly diskBytes: number;
  /** See `SpaceAccount`. */
  readonly deadBytesMax: number;
  /** Whether hardly anything was applied for some seconds. */
  readonly isQuiet: boolean;
  /** The sum of `Engine.aheadBytes` over all groups. */
  readonly aheadBytes: number;
  /** What the log has written, without the two segments that it needs anyway. */
  readonly extraLogBytes: number;
}

export interface GroupFacts {
  readonly group: number;
  readonly appliedTo: number;
  /** The last slot of the newest snapshot, or of the checkpoint in progress. */
  readonly coveredTo: number;
  /** The oldest segment of the log stays until a checkpoint covers this slot; 0 if it needs none. */
  readonly pinnedSlot: number;
  readonly isRequested: boolean;
  readonly isWriting: boolean;
  /** See `GroupStore.checkpointCost`. */
  readonly checkpointCost: number;
  /** The size of its snapshot if it is cold; otherwise 0. */
  readonly coldBytes: number;
  /** See `SpaceUse`. Both are 0 unless the occasion is `second` or `full-disk`. */
  readonly storedBytes: number;
  readonly liveBytes: number;
  /** The memory for the entries that a start would apply again, and how long it took to apply them. */
  readonly replayBytes: number;
  readonly replayMs: number;
  /** See `Checkpoints.limitShare`. */
  readonly limitShare: number;
  /** The rows that only memory has. */
  readonly changedBytes: number;
  readonly changedCount: number;
  /** Whether some of these are saved already, and will soon count as unchanged. */
  readonly hasUnmarked: boolean;
  /** The size of the chosen entries that it has not applied. */
  readonly queuedBytes: number;
  /** See `LogRetention.heldEntries`. */
  readonly heldEntries: number;
}

/**
 * When a rule is checked. Gathering the facts of thousands of groups all the time would keep an idle node busy.
 *
 * - `long-log`: every `tickMs` while the log is too long or damaged, with the groups that need its oldest segment.
 * - `full-disk`: while the disk is full or its account needs checkpoints, with all groups.
 * - `second`: once a second, with all groups.
 * - `memory`: after each round of eviction, with the groups that serve and have rows.
 */
export type Occasion = "long-log" | "full-disk" | "second" | "memory";

type Groups = readonly GroupFacts[];

interface Rule {
  readonly why: PlannedReason;
  readonly on: Occasion;
  /** Returns the groups that need a checkpoint, the most urgent first. */
  choose(groups: Groups, node: NodeFacts): Groups;
}

const RULES: readonly Rule[] = [
  {
    // Segments are deleted in order, so the old entries of an idle group keep all later ones.
    why: "log-size",
    on: "long-log",
    choose: (groups) => groups.filter(pinsOldestSegment),
  },
  {
    // The next rule would save only the changes, and leave no slot for the full checkpoint.
    why: "dead-data",
    on: "full-disk",
    choose: (groups, node) => groups.filter((one) => hasDeadData(one, node)),
  },
  {
    // Deleted data leaves the disk only with the next snapshot of its group, which may need no old segment.
    why: "disk-full",
    on: "full-disk",
    choose: (groups) => groups.filter((one) => !one.isWriting),
  },
  {
    // A delete writes little, so no other rule notices it (rule 54). This one must come first: its checkpoint is full.
    why: "dead-data",
    on: "second",
    choose: (groups, node) => groups.filter((one) => hasDeadData(one, node)),
  },
  {
    // The log still has the values that were deleted. Once it is larger than what replaces it, a quiet node trims it.
    why: "dead-log",
    on: "second",
    choose: (groups, { isQuiet, extraLogBytes }) =>
      isQuiet && extraLogBytes > sum(groups, (one) => one.checkpointCost + SNAPSHOT_BYTES_MIN)
        ? groups.filter(pinsOldestSegment)
        : [],
  },
  {
    // A quiet node has time to rewrite large states, if that shortens its next start.
    why: "replay-quiet",
    on: "second",
    choose: (groups, { isQuiet, limits }) =>
      isQuiet && sum(groups, replayBytesOf) > limits.replayBytesMax
        ? groups.filter((one) => worthOf(one) * REPLAY_COST >= 1)
        : [],
  },
  {
    // With a few entries in each of many groups, a node would need more memory to start than to run. The limit rises
    // with the snapshots, so that a large state is not rewritten too often.
    why: "replay-bytes",
    on: "second",
    choose: (groups, { limits }) =>
      reduce(groups, {
        of: (one) => one.replayBytes / one.limitShare,
        max: Math.max(
          limits.replayBytesMax,
          sum(groups, (one) => one.checkpointCost),
        ),
        downTo: 1 / 2,
        rank: worthOf,
      }),
  },
  {
    // A small command may be slow. Each group pays for its own snapshot, so a large idle one shelters no small busy one.
    why: "replay-time",
    on: "second",
    choose: (groups, { isQuiet, limits }) => {
      if (sum(groups, (one) => one.replayMs / one.limitShare) <= limits.replayMsMax) return [];
      const bytesPerMs = SNAPSHOT_BYTES_PER_MS * (isQuiet ? REPLAY_COST : 1);
      return groups.filter((one) => one.replayMs * bytesPerMs >= one.checkpointCost + SNAPSHOT_BYTES_MIN);
    },
  },
  {
    // A changed row can leave the memory only once a file has it.
    why: "changed-rows",
    on: "memory",
    choose: (groups, { memory }) =>
      reduce(groups, { of: changedBytesOf, max: SHARES.changed * workingBytesOf(memory), downTo: 3 / 4 }).filter(
        isAtRest,
      ),
  },
  {
    // The replay of a cold group reads a block for each changed row.
    why: "replay-reads",
    on: "memory",
    choose: (groups, { limits, diskBytes }) =>
      reduce(groups, {
        of: (one) => Math.min(one.coldBytes, BLOCK_BYTES.value * one.changedCount),
        max: Math.max(limits.replayBytesMax, REPLAYED_SHARE * diskBytes),
        downTo: 3 / 4,
      }).filter(isAtRest),
  },
];

/** Returns the checkpoints to request. A group that has one coming, or nothing to save, gets none. */
export function planCheckpoints(
  occasion: Occasion,
  node: NodeFacts,
  groups: Groups,
): ReadonlyMap<number, PlannedReason> {
  const planned = new Map<number, PlannedReason>();
  for (const { why, on, choose } of RULES) {
    if (on !== occasion) continue;
    for (const { group, isRequested, coveredTo, appliedTo } of choose(groups, node))
      if (!isRequested && coveredTo < appliedTo && !planned.has(group)) planned.set(group, why);
  }
  return planned;
}

/** Returns the groups whose dead data stays until they apply another entry, because a slot has only one snapshot. */
export function planEntries(node: NodeFacts, groups: Groups): readonly number[] {
  return groups.filter((one) => one.coveredTo === one.appliedTo && hasDeadData(one, node)).map(({ group }) => group);
}

/** @param groups - those of the occasion `memory`. */
export function planPressure({ limits, memory, aheadBytes }: NodeFacts, groups: Groups): Pressure {
  const workingBytes = workingBytesOf(memory);
  const heldMax = Math.min(limits.heldEntriesMax, (SHARES.held * workingBytes) / HELD_ENTRY_BYTES);
  const aheadMax = Math.min(AHEAD_BYTES_MAX, SHARES.queues * Math.max(memory.bytesMax, WORKING_BYTES_MIN.value));
  return {
    hasSpareMemory: memory.wholeBytes <= SHARES.changed * memory.bytesMax,
    // If no checkpoint can run, for example on a full disk, waiting would not help.
    isSavingBehind: sum(groups, changedBytesOf) > SHARES.behind * workingBytes && groups.some((one) => one.isWriting),
    isApplyingBehind: sum(groups, (one) => one.queuedBytes) > SHARES.queues * workingBytes,
    mayHoldEntries: sum(groups, (one) => one.heldEntries) <= heldMax,
    isTooFarAhead: aheadBytes > aheadMax,
  };
}

/** Whether all rows would fit into the budget with room to spare, so that cold groups may load theirs. */
export function fitsInMemory({ wholeBytes, bytesMax }: MemoryFacts): boolean {
  return wholeBytes <= SHARES.whole * bytesMax;
}

/** The memory that the histories of all groups may take. */
export function historyBytesMaxOf(memory: MemoryFacts): number {
  return SHARES.histories * workingBytesOf(memory);
}

/** What cannot be evicted is limited to shares of this. It is Infinity until memory is short. */
function workingBytesOf(memory: MemoryFacts): number {
  const { bytesMax, rowBytes, coldGroups } = memory;
  const isShort = !fitsInMemory(memory) && (coldGroups > 0 || rowBytes > SHARES.behind * bytesMax);
  return isShort ? Math.max(bytesMax, WORKING_BYTES_MIN.value) : Infinity;
}

/** A sum over the groups, to which a group adds nothing after its checkpoint. */
interface Limit {
  readonly of: (group: GroupFacts) => number;
  readonly max: number;
  /** The share of `max` that may remain. Otherwise, one busy group could exceed the limit again and again. */
  readonly downTo: number;
  /** The highest goes first. By default, that is the one that adds most. */
  readonly rank?: (group: GroupFacts) => number;
}

function reduce(groups: Groups, { of, max, downTo, rank = of }: Limit): Groups {
  let total = sum(groups, of);
  if (total <= max) return [];
  const chosen: GroupFacts[] = [];
  for (const group of groups.toSorted((one, other) => rank(other) - rank(one))) {
    if (total <= downTo * max) break;
    total -= of(group);
    chosen.push(group);
  }
  return chosen;
}

function pinsOldestSegment({ coveredTo, pinnedSlot, appliedTo }: GroupFacts): boolean {
  return coveredTo < pinnedSlot && pinnedSlot <= appliedTo;
}

function hasDeadData({ storedBytes, liveBytes, isWriting }: GroupFacts, { isQuiet, deadBytesMax }: NodeFacts): boolean {
  if (!isWriting && storedBytes - liveBytes > deadBytesMax) return true;
  const factor = isQuiet ? STORED_FACTOR.quiet : STORED_FACTOR.busy;
  return !isWriting && storedBytes > factor * liveBytes && storedBytes - liveBytes >= DEAD_BYTES_MIN.value;
}

/** Rows count as changed until their checkpoint has ended and they are marked. Another one would save them again. */
function isAtRest({ isWriting, hasUnmarked }: GroupFacts): boolean {
  return !isWriting && !hasUnmarked;
}

/** The bytes of replay that a checkpoint saves for each byte that it writes. */
function worthOf({ replayBytes, checkpointCost }: GroupFacts): number {
  return replayBytes / (checkpointCost + SNAPSHOT_BYTES_MIN);
}

function replayBytesOf({ replayBytes }: GroupFacts): number {
  return replayBytes;
}

function changedBytesOf({ changedBytes }: GroupFacts): number {
  return changedBytes;
}

export function sum<T>(items: readonly T[], valueOf: (item: T) => number): number {
  return items.reduce((total, item) => total + valueOf(item), 0);
}
