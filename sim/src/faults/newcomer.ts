/** Faults for a node whose first message of a keyed group is also its last one. */
import { MAIN_GROUP } from "../world/machines-under-test.ts";
import type { SimulatedGroup } from "../world/simulated-group.ts";
import type { SimulatedNode } from "../world/simulated-node.ts";
import type { World } from "../world/world.ts";
import { DO_NOTHING, type FaultDefinition, once, undoAll, type Undo } from "./strike.ts";

/** Far shorter than the time between two heartbeats. */
const OPENED_CHECK_MS = 1;
const REMOVED_CHECK_MS = 50;
/** Time for two membership changes. */
const ADDED_AND_REMOVED_MS = 1000;

/** Adds a node to a keyed group, and takes that back as soon as the node has opened its replica. */
export const newcomerRemoved: FaultDefinition = {
  strike: ({ world, group: target, fault }) => {
    const group = target.id === MAIN_GROUP ? world.groups[1] : target;
    if (group === undefined) return DO_NOTHING;
    const { id, operator } = group;
    const outside = world.nodes.filter((node) => operator.roleOf(node.id) === "absent" && node.replicaOf(id) === null);
    const node = outside[fault.node % outside.length];
    if (node === undefined || world.placement !== null) return DO_NOTHING;
    operator.setRole(node.id, "non-voter");
    return cutOffOnceOpened(world, node, [group], () => operator.setRole(node.id, "absent"));
  },
  durationMs: ({ forMs }) => ADDED_AND_REMOVED_MS + forMs,
  describe: () => "a new member of a keyed group is cut off as soon as it opens its replica, and removed again",
};

/** Cuts a node off as soon as it opens one of these groups, until it is no member of that group any more. */
export function cutOffOnceOpened(
  { network, nodes, time }: World,
  node: SimulatedNode,
  groups: readonly SimulatedGroup[],
  onOpened: () => void = DO_NOTHING,
): Undo {
  let heal = DO_NOTHING;
  let isOver = false;
  const healOnceRemoved = (group: SimulatedGroup): void => {
    if (isOver || !group.operator.isMember(node.id)) heal();
    else time.after(REMOVED_CHECK_MS, () => healOnceRemoved(group));
  };
  const check = (): void => {
    if (isOver) return;
    const opened = groups.find(({ id }) => node.replicaOf(id) !== null);
    if (opened === undefined) return time.after(OPENED_CHECK_MS, check);
    const others = nodes.filter((other) => other !== node);
    heal = once(undoAll(...others.flatMap(({ id }) => [network.cut(node.id, id), network.cut(id, node.id)])));
    onOpened();
    healOnceRemoved(opened);
  };
  check();
  return () => {
    isOver = true;
    heal();
  };
}
