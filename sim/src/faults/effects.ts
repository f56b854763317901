/** What a fault does to its target. Each function begins one effect, and returns the function that ends it. */
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import type { ClientMachine } from "../world/virtual-world.ts";
import { DO_NOTHING, type Undo, undoAll } from "./strike.ts";

/** Everything that the node has written to disk remains, even if it was not synced. */
export function killNode(node: VirtualNode): Undo {
  node.kill();
  return () => node.supervisor.start();
}

/** The node may first hand over its groups and close its log. */
export function shutDownNode(node: VirtualNode): Undo {
  node.supervisor.stop();
  return () => node.supervisor.start();
}

/** @param randomBits - decide whether each unsynced sector is kept, lost, or only partly written. */
export function cutPower(node: VirtualNode, randomBits: number): Undo {
  node.losePower(randomBits);
  return () => node.supervisor.start();
}

/**
 * Stops a process until the returned function is called. This simulates a blocked event loop, a
 * debugger or a swapping machine.
 */
export function pauseProcess(cluster: VirtualCluster, { address: id, process }: VirtualNode | ClientMachine): Undo {
  if (process === null) return DO_NOTHING;
  process.stop();
  cluster.observer.processPaused(id);
  return () => {
    process.resume();
    if (process.isAlive && !process.isStopped) cluster.observer.processResumed(id);
  };
}

/** Cuts both directions of the links between a node and some others. */
export function cutLinks({ cluster, address }: VirtualNode, others: readonly { readonly address: number }[]): Undo {
  const { network } = cluster;
  return undoAll(
    ...others.flatMap((other) => [network.cut(address, other.address), network.cut(other.address, address)]),
  );
}

/** Cuts a node off from all other nodes. Clients still reach it. */
export function cutOffNode(node: VirtualNode): Undo {
  return cutLinks(
    node,
    node.cluster.nodes.filter((other) => other !== node),
  );
}
