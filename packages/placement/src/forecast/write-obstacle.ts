/** Why a running node cannot store a write. */
export type WriteObstacle = "none" | "disk-stalled" | "disk-full" | "memory-full";

interface StorageFacts {
  readonly isDiskStalled: boolean;
  /** Whether the node takes no growth now. */
  readonly isDiskFull: boolean;
  /** Below 1, the data fits, and checkpoints end the shortage within seconds. Absent if it is unknown. */
  readonly diskUsedShare?: number | undefined;
  readonly isMemoryFull: boolean;
}

/** The one test for "can store a write". */
export function findWriteObstacle(facts: StorageFacts): WriteObstacle {
  const { isDiskStalled, isDiskFull, diskUsedShare = 1, isMemoryFull } = facts;
  if (isDiskStalled) return "disk-stalled";
  if (isMemoryFull) return "memory-full";
  return isDiskFull && diskUsedShare === 1 ? "disk-full" : "none";
}

/** Whether the node still votes, and stores deletes. */
export function isShortage(obstacle: WriteObstacle): boolean {
  return obstacle === "disk-full" || obstacle === "memory-full";
}

const WORDS = { "disk-stalled": "a stalled disk", "disk-full": "a full disk", "memory-full": "full memory" } as const;

/** Returns a clause for each of these nodes that has an obstacle. */
export function describeObstacles(
  nodes: readonly { readonly node: number; readonly obstacle: WriteObstacle }[],
): readonly string[] {
  return nodes.flatMap(({ node, obstacle }) => (obstacle === "none" ? [] : `node ${node} has ${WORDS[obstacle]}`));
}
