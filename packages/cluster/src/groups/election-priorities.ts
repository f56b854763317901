import type { CatalogGroup } from "@quorate/catalog";

/** Election priority of the node that should lead a group (see `ReplicaOptions.priority`). */
const LEADER_PRIORITY = 7;
/** Election priority of the node that should lead a group if the first choice is down. */
const DEPUTY_PRIORITY = 4;

/**
 * Returns the election priority of `node` in each group, in the order of `groups`. With these
 * priorities, all nodes lead about the same number of groups. If a node fails, the others share its
 * groups.
 */
export function electionPriorities(groups: readonly CatalogGroup[], node: number): readonly number[] {
  const counts = new Map<string, number>();
  /** Returns the node that this function has chosen least often for this role. */
  const choose = (nodes: readonly number[], role: string): number | undefined => {
    const countOf = (each: number): number => counts.get(`${role} ${each}`) ?? 0;
    const [chosen] = [...nodes].sort((one, other) => countOf(one) - countOf(other));
    if (chosen !== undefined) counts.set(`${role} ${chosen}`, countOf(chosen) + 1);
    return chosen;
  };
  return groups.map(({ firstMembers }) => {
    const nodes = firstMembers.map((member) => member.node);
    const leader = choose(nodes, "leader");
    const deputy = choose(
      nodes.filter((each) => each !== leader),
      `deputy of ${leader}`,
    );
    return node === leader ? LEADER_PRIORITY : node === deputy ? DEPUTY_PRIORITY : 0;
  });
}
