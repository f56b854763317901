/**
 * Divides a node's disk between its log, its snapshots and their reserves (rule 65). It needs no clock, disk or replica.
 *
 * Only checkpoints free the log, and a checkpoint writes its file before it removes the old one. So the space goes, in
 * this order, to:
 * 1. three segments, with which the log can go round for ever;
 * 2. the next snapshot of each group, and the reserves in which these are rewritten;
 * 3. a margin for the commands that are on their way when the disk becomes full, and for sessions;
 * 4. more data, more log and histories. This rest is the _slack_.
 *
 * `balance` names the node's shortage, and says what the slack pays for. It keeps nothing between two calls,
 * so a node that restarts finds the same state in the same files.
 *
 * Invariant: while there is slack, every group can take a checkpoint, and then another one. A node accepts growth only
 * then, so this holds as long as the capacity does not fall.
 */
import { must } from "@quorate/paxos";
import { isLasting, NO_SHORTAGE, type Shortage } from "../../shortage.ts";
import { reservedBytesFor } from "../../store/reserves.ts";
import { SEGMENTS_MIN } from "../../wal/segment.ts";
import { sum } from "./plan.ts";

/** The log has at most so many segments left to write, which bounds what can arrive unasked. */
const OPEN_SEGMENTS = 2;
/** A new byte takes space in the log, in a snapshot and in a reserve. */
const COPIES = 3;
/** Otherwise, a very small disk would have no space for data at all. */
const MARGIN_SHARE_MAX = 1 / 4;
/** Less than a block frees nothing. */
const DEAD_BYTES_MIN = 4096;
/** With less to gain, renewals of sessions could use up the slack after each checkpoint, and writes would wait for ever. */
const REGAINED_MARGIN_SHARE_MIN = 1 / 16;
const STRAINED_MARGIN_SHARE = 3 / 4;
/** Leases that take less are not worth a failed backup. */
const LEASED_MARGIN_SHARE = 1 / 16;
/** The histories that even a full disk keeps. */
const HISTORY_MARGIN_SHARE = 1 / 8;

export interface GroupSpace {
  readonly hasRows: boolean;
  /** The size of its newest snapshot. */
  readonly savedBytes: number;
  /** An estimate of its next snapshot; at least `savedBytes`. */
  readonly nextBytes: number;
  /** The least that a full checkpoint would write besides `historyBytes`. It takes all entries in the log for overwrites. */
  readonly dataBytes: number;
  /** The histories that the node shortens when space is short. */
  readonly historyBytes: number;
}

export interface SpaceFacts {
  /** The free space, plus the files of the log, the snapshots and the reserves. Only other programs change it. */
  readonly capacityBytes: number;
  /** The size of all segments, also of the spare ones. */
  readonly logBytes: number;
  /** The size of the segments before the current one. */
  readonly oldLogBytes: number;
  readonly segmentBytes: number;
  /** The largest batch that a leader proposes while space is low. */
  readonly batchBytesMax: number;
  /** How much may have been proposed and not be in the log yet, while space is not low. */
  readonly unwrittenBytesMax: number;
  readonly groups: readonly GroupSpace[];
  /** Whether the log has found no space. That outweighs the figures, which know no quota. */
  readonly hasFailedWrite: boolean;
  /** Whether the last two checkpoints of any group have found no space. */
  readonly hasFailedCheckpoint: boolean;
  /** See `Snapshots.hasOlderFiles`. They count as capacity, so writes and checkpoints may fail until they are gone. */
  readonly hasOlderFiles: boolean;
  /** See `Wal.isExhausted`. */
  readonly isLogExhausted: boolean;
  /** Whether the oldest segment has too many votes that no checkpoint of this node can cover. */
  readonly isLogPinned: boolean;
}

export interface SpaceAccount {
  readonly shortage: Shortage;
  /** False if, by the estimates, a checkpoint would not fit even in the reserves of all groups. */
  readonly checkpointsFit: boolean;
  readonly slackBytes: number;
  /** How many more segments the log may take. */
  readonly spareSegments: number;
  /** How many checkpoints of the largest group fit beside the reserves. */
  readonly spareSnapshots: number;
  /** What is free beside the log, the newest snapshots, their reserves and the leases. */
  readonly unreservedBytes: number;
  /** How much the older snapshots that backups and peers read may take beside the reserves. */
  readonly leasedBytesMax: number;
  /** What checkpoints must regain now; 0 while they can wait. */
  readonly bytesToRegain: number;
  readonly historyBytesMax: number;
  /** How much deleted data the files of one group may keep. */
  readonly deadBytesMax: number;
  /** Deleting this much data lets writes resume. It is 0 if checkpoints alone will, and null if deletes may not. */
  readonly bytesToDelete: number | null;
  /** The free bytes to add before writes resume. */
  readonly bytesToAdd: number;
  /** The share of the usable space that the next snapshots and their reserves take. It is 1 only while growth is refused. */
  readonly usedShare: number;
  /** This much more data fits, even with all its copies. */
  readonly growthBytesMax: number;
}

export function balance(facts: SpaceFacts): SpaceAccount {
  const { capacityBytes, segmentBytes, groups } = facts;
  const isBlocked =
    facts.hasFailedWrite ||
    (facts.hasFailedCheckpoint && !facts.hasOlderFiles) ||
    (facts.isLogExhausted && facts.isLogPinned);
  const usableBytes = capacityBytes - SEGMENTS_MIN * segmentBytes;
  const extraLogBytes = Math.max(0, facts.logBytes - SEGMENTS_MIN * segmentBytes);
  const saved = measure(groups, (group) => group.savedBytes);
  const next = measure(groups, (group) => group.nextBytes);
  // Each group may have a batch on its way, and two reserves grow with them.
  const wholeMarginBytes = Math.min(OPEN_SEGMENTS * segmentBytes, (groups.length + 2) * facts.batchBytesMax);
  const marginBytes = Math.min(wholeMarginBytes, MARGIN_SHARE_MAX * Math.max(0, usableBytes));
  /** The slack once the log is as short as it can be. */
  const lastingBytes = usableBytes - next.withReserves - marginBytes;
  const slackBytes = lastingBytes - extraLogBytes;
  const deadBytesMax =
    isBlocked || lastingBytes < 0 ? Math.max(DEAD_BYTES_MIN, marginBytes / 16 / (groups.length + 1)) : Infinity;
  const data = measureData(groups, HISTORY_MARGIN_SHARE * marginBytes, deadBytesMax);
  /** The most slack that checkpoints can lead to. */
  const bestSlackBytes = usableBytes - data.withReserves - marginBytes;
  const checkpointsFit = next.total + Math.max(next.largest, extraLogBytes + saved.largest) <= usableBytes;
  must(slackBytes < 0 || checkpointsFit, "while there is slack, every group can take a checkpoint");
  const figures = { isBlocked, checkpointsFit, marginBytes, lastingBytes, slackBytes, bestSlackBytes };
  const shortage = findShortage(facts, figures);
  const { level, isPassing } = shortage;

  const regainableBytes = Math.min(extraLogBytes, facts.oldLogBytes) + next.withReserves - saved.withReserves;
  // Refused workers write nothing more, so a strained node cannot wait for its log to grow.
  const worthwhileShare = level === "strained" && !isPassing ? REGAINED_MARGIN_SHARE_MIN : 1 / 4;
  const worthwhileBytes = regainableBytes > Math.max(slackBytes, worthwhileShare * marginBytes) ? regainableBytes : 0;
  const canShrink = checkpointsFit && !isBlocked;
  // Some deleted values stay in histories and files. They must fit in the half of the margin that is deleted in addition.
  const historyBytesMin = canShrink || isPassing ? HISTORY_MARGIN_SHARE * marginBytes : segmentBytes / 2;
  const excessBytes = lastingBytes >= 0 ? 0 : Math.min(next.total, marginBytes / 2 - lastingBytes);
  const missingBytes = Math.max(-slackBytes, isBlocked ? next.largest : 0);
  const leasedBytesMax = isBlocked ? 0 : Math.max(0, slackBytes) + LEASED_MARGIN_SHARE * marginBytes;
  const takenBytes = extraLogBytes + saved.withReserves + leasedBytesMax;
  return {
    shortage,
    // The estimates take overwrites for growth, so they are too high while a shortage passes.
    checkpointsFit: checkpointsFit || isPassing,
    slackBytes,
    // The entries in a segment also add to the next snapshots.
    spareSegments: Math.max(0, Math.floor(slackBytes / segmentBytes) - (OPEN_SEGMENTS - 1)),
    spareSnapshots: isBlocked || slackBytes < 0 ? 0 : Math.floor(slackBytes / Math.max(1, next.largest)),
    unreservedBytes: isBlocked || takenBytes >= usableBytes ? 0 : usableBytes - takenBytes,
    leasedBytesMax,
    bytesToRegain: Math.max(worthwhileBytes, isPassing ? -slackBytes : 0),
    historyBytesMax: Math.max(historyBytesMin, isBlocked ? 0 : lastingBytes / COPIES),
    deadBytesMax,
    bytesToDelete: canShrink ? Math.ceil(excessBytes) : null,
    bytesToAdd: Math.ceil(missingBytes + wholeMarginBytes - marginBytes + OPEN_SEGMENTS * segmentBytes),
    usedShare: isLasting(shortage) ? 1 : Math.min(0.99, next.withReserves / Math.max(1, usableBytes - marginBytes)),
    growthBytesMax: isBlocked ? 0 : Math.max(0, Math.floor(lastingBytes / COPIES)),
  };
}

interface Figures {
  /** Whether deletes may be unable to free space, whatever the other figures say. */
  readonly isBlocked: boolean;
  readonly checkpointsFit: boolean;
  readonly marginBytes: number;
  readonly lastingBytes: number;
  readonly slackBytes: number;
  readonly bestSlackBytes: number;
}

/** The table of rule 65. */
function findShortage(facts: SpaceFacts, figures: Figures): Shortage {
  const { isBlocked, checkpointsFit, marginBytes, lastingBytes, slackBytes, bestSlackBytes } = figures;
  const dataFits = slackBytes >= 0 || bestSlackBytes >= REGAINED_MARGIN_SHARE_MIN * marginBytes;
  const hasUnexplainedFailure = (facts.hasFailedWrite || facts.hasFailedCheckpoint) && !facts.hasOlderFiles;
  const isPassing = dataFits && !hasUnexplainedFailure && !facts.isLogPinned;
  if (!checkpointsFit || isBlocked || lastingBytes < -marginBytes) return { level: "overdrawn", isPassing };
  if (lastingBytes < -STRAINED_MARGIN_SHARE * marginBytes) return { level: "strained", isPassing };
  if (slackBytes < 0 || facts.isLogExhausted) return { level: "full", isPassing };
  const pipelineBytes = COPIES * (OPEN_SEGMENTS * facts.segmentBytes + facts.unwrittenBytesMax);
  return slackBytes < pipelineBytes ? { level: "low", isPassing: false } : NO_SHORTAGE;
}

/**
 * Returns how large a group's snapshot may become, so that the largest one can still be rewritten. This keeps the files
 * within the invariant if an estimate was too low, or if peers with larger disks go on.
 *
 * @param otherBytes - the sizes of the other groups' snapshots.
 */
export function snapshotBytesMaxOf(
  { capacityBytes, segmentBytes }: Pick<SpaceFacts, "capacityBytes" | "segmentBytes">,
  otherBytes: readonly number[],
): number {
  const restBytes = capacityBytes - SEGMENTS_MIN * segmentBytes - sum(otherBytes, (bytes) => bytes);
  return Math.min(restBytes / 2, restBytes - Math.max(0, ...otherBytes));
}

interface SnapshotSizes {
  readonly total: number;
  readonly largest: number;
  readonly withReserves: number;
}

/** The snapshots once the histories are shortened, and each group with more than `deadBytesMax` to drop is rewritten. */
function measureData(groups: readonly GroupSpace[], historyBytesMax: number, deadBytesMax: number): SnapshotSizes {
  const allHistoryBytes = sum(groups, (group) => group.historyBytes);
  const keptShare = allHistoryBytes > historyBytesMax ? historyBytesMax / allHistoryBytes : 1;
  return measure(groups, ({ savedBytes, dataBytes, historyBytes }) => {
    const bytes = dataBytes + keptShare * historyBytes;
    return savedBytes - bytes > deadBytesMax ? bytes : Math.max(savedBytes, dataBytes);
  });
}

function measure(groups: readonly GroupSpace[], bytesOf: (group: GroupSpace) => number): SnapshotSizes {
  const total = sum(groups, bytesOf);
  const reservedBytes = reservedBytesFor(groups.map((group) => ({ hasRows: group.hasRows, bytes: bytesOf(group) })));
  return { total, largest: Math.max(0, ...groups.map(bytesOf)), withReserves: total + reservedBytes };
}
