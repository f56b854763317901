import type { SimulatedGroup } from "../world/simulated-group.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import { CLIENT_ADDRESS_BASE } from "../world/virtual-world.ts";
import { cutLinks, cutOffNode } from "./effects.ts";
import { undoAll, type FaultDefinition, describeDuration, DO_NOTHING, MISSED, once, type Undo } from "./strike.ts";

/** Far shorter than the time between two heartbeats. */
const OPENED_CHECK_MS = 1;
const REMOVED_CHECK_MS = 50;

/** Splits the nodes and clients into two sides, and cuts all links between the sides. */
function cutSides(cluster: VirtualCluster, isLeft: (id: number) => boolean): Undo {
  const undos: Undo[] = [];
  const ends = [...cluster.nodes, ...cluster.clients].map(({ address }) => address);
  for (const from of ends) {
    for (const to of ends) if (from !== to && isLeft(from) !== isLeft(to)) undos.push(cluster.network.cut(from, to));
  }
  return undoAll(...undos);
}

/** Cuts one direction of one link. */
export const oneWay: FaultDefinition = {
  strike: ({ cluster, node, peer }) => (node === peer ? MISSED : cluster.network.cut(node.address, peer.address)),
  describe: ({ node, peer }, fault) => `nothing passes from ${node} to ${peer} ${describeDuration(fault)}`,
};

/** Cuts two nodes off from each other, but from no others. */
export const partialPartition: FaultDefinition = {
  strike: ({ node, peer }) => (node === peer ? MISSED : cutLinks(node, [peer])),
  describe: ({ node, peer }, fault) => `${node} and ${peer} are cut off from each other ${describeDuration(fault)}`,
};

/**
 * Isolates one node together with about half of the clients, so that an isolated leader still
 * receives calls.
 */
export const isolate: FaultDefinition = {
  strike: ({ cluster, node, fault: { randomBits } }) =>
    cutSides(
      cluster,
      (id) => id === node.address || (id > CLIENT_ADDRESS_BASE && ((randomBits >>> (id % 16)) & 1) === 1),
    ),
  describe: ({ node }, fault) => `${node}, with some clients, is cut off from all others ${describeDuration(fault)}`,
};

/** Splits the network into two sides. */
export const split: FaultDefinition = {
  strike: ({ cluster, fault: { randomBits } }) => cutSides(cluster, (id) => ((randomBits >>> (id % 24)) & 1) === 1),
  describe: (_names, fault) => `the network falls into two sides ${describeDuration(fault)}`,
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
    heal = once(cutOffNode(node));
    onOpened();
    healOnceRemoved(opened);
  };
  check();
  return () => {
    isOver = true;
    heal();
  };
}
