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
 * Invariant: as long as the capacity does not fall, every group can take a checkpoint, and then another one.
 */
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

export interface GroupSpace {
  readonly hasRows: boolean;
  /** The size of its newest snapshot. */
  readonly savedBytes: number;
  /** An estimate of its next snapshot; at least `savedBytes`. */
  readonly nextBytes: number;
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
  /** Whether the log or a checkpoint has found no space, or nothing frees the log. That outweighs the figures, which know no quota. */
  readonly hasFailedWrite: boolean;
}

export interface SpaceAccount {
  readonly slackBytes: number;
  /** Checkpoints run one at a time, in the space of a reserve. */
  readonly isTight: boolean;
  /** Checkpoints would regain more than the slack. */
  readonly needsCheckpoints: boolean;
  /** Leaders propose one small batch at a time. */
  readonly isLow: boolean;
  readonly mayAddSegment: boolean;
  /** Leaders refuse growth. */
  readonly isFull: boolean;
  /** The margin is used up too, so only deletes and what they need may take space. */
  readonly isOverdrawn: boolean;
  /** Whether the figures meet the invariant. */
  readonly checkpointsFit: boolean;
  readonly historyBytesMax: number;
  /** How much deleted data the files of one group may keep. */
  readonly deadBytesMax: number;
  /** Deleting this much data ends `isFull`. It is 0 if checkpoints alone will, and null if deletes may not. */
  readonly bytesToDelete: number | null;
  /** So does this much more capacity. */
  readonly bytesToAdd: number;
}

export function balance(facts: SpaceFacts): SpaceAccount {
  const { capacityBytes, segmentBytes, groups, hasFailedWrite } = facts;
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
  const regainableBytes = Math.min(extraLogBytes, facts.oldLogBytes) + next.withReserves - saved.withReserves;
  const checkpointsFit = next.total + Math.max(next.largest, extraLogBytes + saved.largest) <= usableBytes;
  const canShrink = checkpointsFit && !hasFailedWrite;
  // Some deleted values stay in histories and files. They must fit in the half of the margin that is deleted in addition.
  const historyBytesMin = canShrink ? marginBytes / 8 : segmentBytes / 2;
  const excessBytes = lastingBytes >= 0 ? 0 : Math.min(next.total, marginBytes / 2 - lastingBytes);
  const missingBytes = Math.max(-slackBytes, hasFailedWrite ? next.largest : 0);
  return {
    slackBytes,
    isTight: hasFailedWrite || slackBytes < 2 * next.largest,
    needsCheckpoints: regainableBytes > Math.max(slackBytes, marginBytes / 4),
    isLow: hasFailedWrite || slackBytes < COPIES * (OPEN_SEGMENTS * segmentBytes + facts.unwrittenBytesMax),
    mayAddSegment: slackBytes >= OPEN_SEGMENTS * segmentBytes,
    isFull: hasFailedWrite || slackBytes < 0,
    isOverdrawn: !canShrink || lastingBytes < -marginBytes,
    checkpointsFit,
    historyBytesMax: Math.max(historyBytesMin, hasFailedWrite ? 0 : lastingBytes / COPIES),
    deadBytesMax:
      hasFailedWrite || lastingBytes < 0 ? Math.max(DEAD_BYTES_MIN, marginBytes / 16 / (groups.length + 1)) : Infinity,
    bytesToDelete: canShrink ? Math.ceil(excessBytes) : null,
    bytesToAdd: Math.ceil(missingBytes + wholeMarginBytes - marginBytes + OPEN_SEGMENTS * segmentBytes),
  };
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

function measure(groups: readonly GroupSpace[], bytesOf: (group: GroupSpace) => number): SnapshotSizes {
  const total = sum(groups, bytesOf);
  const reservedBytes = reservedBytesFor(groups.map((group) => ({ hasRows: group.hasRows, bytes: bytesOf(group) })));
  return { total, largest: Math.max(0, ...groups.map(bytesOf)), withReserves: total + reservedBytes };
}
