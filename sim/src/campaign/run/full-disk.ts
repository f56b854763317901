import { writeLargeValues } from "../clients/large-values.ts";
import { areBothQuorums } from "../../world/active-memberships.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelGroup } from "../model/model-group.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ModelCluster } from "../model/model-cluster.ts";

/**
 * For at most this many milliseconds, a client writes to fill the current log segment. A node
 * reserves the disk space of each segment in advance. It notices a full disk only when it creates
 * another segment, which it does when the current one is full.
 */
export const FILLED_MS_MAX = 10_000;

/** Whether the disk of a healed leader of group 1 can be filled: the other voters can write without this node. */
export function canFillDisk({ groups }: ModelCluster, core: readonly VirtualNode[], node: VirtualNode): boolean {
  return canSpare(groups[0]!, core, node);
}

/** Whether a node leads a group whose other voters can write without it. */
export function leadsSparingGroup({ groups }: ModelCluster, core: readonly VirtualNode[], node: VirtualNode): boolean {
  return groups.some((group) => node.openBallotIn(group.id) !== 0 && canSpare(group, core, node));
}

/**
 * Whether the other voters in `core` can elect a leader and write without this node. The core is
 * the set of nodes that were healed after the faults.
 */
function canSpare({ members }: ModelGroup, core: readonly VirtualNode[], { id }: VirtualNode): boolean {
  if (members.currentMembers === null) return false;
  return areBothQuorums(
    members.currentMembers,
    (node, incarnation) => node !== id && core.some((other) => other.id === node && other.incarnation === incarnation),
  );
}

/**
 * Fills the disk of a node. Then `client` writes large values until the node notices the full disk,
 * or until `mustHandOver` returns false. Returns a function that frees the disk.
 */
export function fillDiskOf(
  world: ModelCluster,
  node: VirtualNode,
  client: SimulatedClient,
  mustHandOver: () => boolean,
): () => void {
  const freeDisk = node.disk.fill({ freeBytes: 0, copiesOnWrite: false });
  let isOver = false;
  const isEnough = (): boolean => isOver || node.staysFull || !mustHandOver();
  void writeLargeValues(world, client, isEnough);
  return () => {
    isOver = true;
    freeDisk();
  };
}
