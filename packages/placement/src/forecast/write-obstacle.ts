/** Why a running node cannot store a write. */
export type WriteObstacle = "none" | "disk-stalled" | "disk-full" | "memory-full";

interface StorageFacts {
  readonly isDiskStalled: boolean;
  /** Not set for a passing shortage, which checkpoints end within seconds. */
  readonly isDiskFull: boolean;
  readonly isMemoryFull: boolean;
}

/** The one test for "can store a write". */
export function findWriteObstacle(facts: StorageFacts): WriteObstacle {
  const { isDiskStalled, isDiskFull, isMemoryFull } = facts;
  if (isDiskStalled) return "disk-stalled";
  if (isMemoryFull) return "memory-full";
  return isDiskFull ? "disk-full" : "none";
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
