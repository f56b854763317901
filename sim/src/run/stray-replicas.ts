/** A node that keeps a replica of a keyed group without being a member is never ready (P7). */
import { MAIN_GROUP } from "../world/machines-under-test.ts";
import type { SimulatedNode } from "../world/simulated-node.ts";
import type { World } from "../world/world.ts";

/** Describes such a replica on one of these nodes; undefined if there is none. */
export function findStrayReplica({ groups }: World, core: readonly SimulatedNode[]): string | undefined {
  for (const { id, operator } of groups) {
    const stray = core.find((node) => id !== MAIN_GROUP && node.replicaOf(id) !== null && !operator.isMember(node.id));
    if (stray !== undefined) return `group ${id} has a replica on node ${stray.id}, which is no member`;
  }
  return undefined;
}
