/** Faults for a node whose first message of a keyed group is also its last one. */
import { MAIN_GROUP } from "../campaign/model/machines-under-test.ts";
import type { SimulatedGroup } from "../world/simulated-group.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import { DO_NOTHING, cutLinks, type ModelFault, once, type Undo } from "./strike.ts";

/** Far shorter than the time between two heartbeats. */
const OPENED_CHECK_MS = 1;
const REMOVED_CHECK_MS = 50;
/** Time for two membership changes. */
const ADDED_AND_REMOVED_MS = 1000;

/** Adds a node to a keyed group, and takes that back as soon as the node has opened its replica. */
export const newcomerRemoved: ModelFault = {
  strike: ({ cluster, group: target, fault }) => {
    const group = target.id === MAIN_GROUP ? cluster.groups[1] : target;
    if (group === undefined) return DO_NOTHING;
    const { id, operator } = group;
    const outside = cluster.nodes.filter(
      (node) => operator.roleOf(node.id) === "absent" && node.replicaOf(id) === null,
    );
    const node = outside[fault.node % outside.length];
    if (node === undefined || cluster.placement !== null) return DO_NOTHING;
    operator.setRole(node.id, "non-voter");
    return cutOffOnceOpened(node, [group], () => operator.setRole(node.id, "absent"));
  },
  durationMs: ({ forMs }) => ADDED_AND_REMOVED_MS + forMs,
  describe: () => "a new member of a keyed group is cut off as soon as it opens its replica, and removed again",
};

/** Cuts a node off as soon as it opens one of these groups, until it is no member of that group any more. */
export function cutOffOnceOpened(
  node: VirtualNode,
  groups: readonly SimulatedGroup[],
  onOpened: () => void = DO_NOTHING,
): Undo {
  const { cluster } = node;
  let heal = DO_NOTHING;
  let isOver = false;
  const healOnceRemoved = (group: SimulatedGroup): void => {
    if (isOver || !group.operator.isMember(node.id)) heal();
    else cluster.time.after(REMOVED_CHECK_MS, () => healOnceRemoved(group));
  };
  const check = (): void => {
    if (isOver) return;
    const opened = groups.find(({ id }) => node.replicaOf(id) !== null);
    if (opened === undefined) return cluster.time.after(OPENED_CHECK_MS, check);
    heal = once(
      cutLinks(
        node,
        cluster.nodes.filter((other) => other !== node),
      ),
    );
    onOpened();
    healOnceRemoved(opened);
  };
  check();
  return () => {
    isOver = true;
    heal();
  };
}
