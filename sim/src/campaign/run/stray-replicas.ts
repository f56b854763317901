/** A node that keeps a replica of a keyed group without being a member is never ready (P7). */
import { MAIN_GROUP } from "../model/machines-under-test.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ModelCluster } from "../model/model-cluster.ts";

/** Describes such a replica on one of these nodes; undefined if there is none. */
export function findStrayReplica({ groups }: ModelCluster, core: readonly VirtualNode[]): string | undefined {
  for (const { id, operator } of groups) {
    const stray = core.find((node) => id !== MAIN_GROUP && node.replicaOf(id) !== null && !operator.isMember(node.id));
    if (stray !== undefined) return `group ${id} has a replica on node ${stray.id}, which is no member`;
  }
  return undefined;
}
