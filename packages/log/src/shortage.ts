/**
 * The one scale on which a node lacks disk space or memory (rules 63 and 65). A node counts as full while it still has a margin.
 *
 * | level | disk | memory |
 * | --- | --- | --- |
 * | `low` | a full pipeline of batches could use up the slack | |
 * | `full` | there is no slack for growth | there is none for more state |
 * | `strained` | most of the margin is used | replicas pause, unless their groups need them |
 * | `overdrawn` | the margin is used up, or a write has failed | those that have fallen behind stay paused even then |
 */
export type ShortageLevel = "none" | "low" | "full" | "strained" | "overdrawn";

export interface Shortage {
  readonly level: ShortageLevel;
  /** Whether the node's checkpoints will end it, unless they show that the data has grown. Never set below `full`. */
  readonly isPassing: boolean;
}

/** Deleting `bytesToDelete` ends it, and so does adding `bytesToAdd`. */
export interface DiskShortage extends Shortage {
  /** Null if the node lacks the space to drop deleted data, and 0 if its checkpoints are about to free enough. */
  readonly bytesToDelete: number | null;
  readonly bytesToAdd: number;
  /** What frees space without an operator, such as "a checkpoint of group 2". */
  readonly waitsFor: string;
}

export type Resource = "disk" | "memory";

export const NO_SHORTAGE: Shortage = { level: "none", isPassing: false };

const RANKS: Readonly<Record<ShortageLevel, number>> = { none: 0, low: 1, full: 2, strained: 3, overdrawn: 4 };

/** Whether `shortage` has the level `least`, or a worse one. */
export function reaches(shortage: Shortage | undefined, least: ShortageLevel): boolean {
  return RANKS[shortage?.level ?? "none"] >= RANKS[least];
}

/** Whether the node takes no growth, and waiting will not change that. */
export function isLasting(shortage: Shortage | undefined): boolean {
  return reaches(shortage, "full") && shortage?.isPassing === false;
}

export function isSameShortage(one: Shortage = NO_SHORTAGE, other: Shortage = NO_SHORTAGE): boolean {
  return one.level === other.level && one.isPassing === other.isPassing;
}
