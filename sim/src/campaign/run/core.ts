import { keyedBits, Purpose } from "../../world/facts/keyed-random.ts";
import { areBothQuorums } from "../../world/active-memberships.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ModelCluster } from "../model/model-cluster.ts";

/**
 * Chooses the core: the nodes that work again when the faults are over. The other nodes never
 * recover.
 *
 * In at least half of the runs, the core has all nodes. In the others, the function tries to leave
 * out each node, in a random order. It leaves out a node only if the remaining nodes with intact
 * disks are still a quorum of each membership that may decide a slot.
 */
export function chooseCore(world: ModelCluster): readonly VirtualNode[] {
  const { nodes, seed, config, groups } = world;
  const bits = keyedBits(seed, Purpose.core, 0);
  // A cluster needs all of its initial nodes until it has formed, and has created its keyed groups.
  if (config.kinds.length === 0 || bits % 2 === 0 || !world.isFormed || !world.haveAllLogsBegun) return nodes;
  // A leader with a full disk can hand over only if the cluster can spare it (K7).
  if (config.kinds.includes("disk-full") && (bits >>> 8) % 2 === 0) return nodes;
  // Without the other voters, the replicas that differ may find no majority.
  if (groups.some(({ impurity }) => impurity.node !== 0)) return nodes;
  // Only all members together, or an operator, can skip a failed step (rule 28).
  if (world.shortStacks.hasStepFailed) return nodes;
  const memberships = groups.flatMap(({ operator }) => operator.possibleMemberships());
  let core: readonly VirtualNode[] = nodes;
  const order = [...nodes].sort((left, right) => rank(seed, left) - rank(seed, right));
  // If a third of the nodes is silent, the placement controllers only wait. So leave out fewer.
  const coreMin = world.placement !== null && (bits >>> 2) % 4 !== 0 ? Math.floor((2 * nodes.length) / 3) + 1 : 0;
  for (const node of order) {
    if (core.length <= coreMin) break;
    const remainingNodes = core.filter((each) => each !== node);
    const remainsIntact = (id: number, incarnation: number): boolean =>
      remainingNodes.some((each) => each.id === id && each.incarnation === incarnation) &&
      !world.dataLossGuard.isLost(id, incarnation);
    if (memberships.every((members) => areBothQuorums(members, remainsIntact))) core = remainingNodes;
  }
  return core;
}

/**
 * Disables a node outside the core for the rest of the run. The node loses power, or one direction
 * of its links to the core is cut.
 */
export function disableOutsideCore(world: ModelCluster, node: VirtualNode, core: readonly VirtualNode[]): void {
  const bits = keyedBits(world.seed, Purpose.core, node.id, 1);
  if (bits % 2 === 0) return node.losePower(world.seed);
  node.supervisor.start();
  for (const { id } of core) {
    if (bits % 4 === 1) world.network.cut(node.id, id);
    else world.network.cut(id, node.id);
  }
}

function rank(seed: number, { id }: VirtualNode): number {
  return keyedBits(seed, Purpose.core, id);
}
