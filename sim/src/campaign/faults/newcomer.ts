/** The fault of a node whose first message of a keyed group is also its last one. */
import { MAIN_GROUP } from "../model/machines-under-test.ts";
import { cutOffOnceOpened } from "../../faults/partition.ts";
import { DO_NOTHING } from "../../faults/strike.ts";
import type { ModelFault } from "./model-fault.ts";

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
