import type { GroupState } from "./groups.ts";

/** Returns a list of groups for each node that `nodesOf` names. */
export function groupsByNode(
  groups: readonly GroupState[],
  nodesOf: (group: GroupState) => readonly number[],
): ReadonlyMap<number, readonly GroupState[]> {
  const byNode = new Map<number, GroupState[]>();
  for (const group of groups) {
    for (const node of nodesOf(group)) {
      byNode.getOrInsert(node, []).push(group);
    }
  }
  return byNode;
}
