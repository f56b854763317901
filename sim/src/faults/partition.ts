import type { VirtualCluster } from "../world/virtual-cluster.ts";
import { CLIENT_ADDRESS_BASE } from "../world/virtual-world.ts";
import { undoAll, type FaultDefinition, describeDuration, MISSED, cutLinks, type Undo } from "./strike.ts";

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
