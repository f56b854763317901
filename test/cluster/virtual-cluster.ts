/** Whole clusters in virtual time, which advances while a test awaits. `virtual-cluster.test.ts` has examples. */
import { type ClusterOptions, VirtualCluster } from "../../sim/src/world/virtual-cluster.ts";
import { VirtualWorld } from "../../sim/src/world/virtual-world.ts";

export type { End, Interception, Packet } from "../../sim/src/world/traffic.ts";
export type { NodeOptions } from "../../sim/src/world/node-options.ts";
export type { VirtualNode } from "../../sim/src/world/virtual-node.ts";
export type { VirtualClient } from "../../sim/src/world/virtual-world.ts";
export { type ClusterOptions, VirtualCluster, VirtualWorld };

/** The context of a test, or `{ after }` of `node:test`. */
interface Scope {
  after(cleanUp: () => void): void;
}

/** Starts a cluster, and resolves once all nodes serve and the main group has a leader. It ends with `scope`. */
export function startCluster(scope: Scope, options: ClusterOptions = {}): Promise<VirtualCluster> {
  return createCluster(scope, options).start();
}

/** Creates the machines of a cluster, but starts no node. */
export function createCluster(scope: Scope, options: ClusterOptions = {}): VirtualCluster {
  const world = options.world ?? new VirtualWorld(options);
  closeAfter(scope, world);
  return new VirtualCluster(world, options);
}

/**
 * Closes the world at the end of `scope`, and lets go of it. Node keeps the hooks of all tests until the process ends,
 * and each full garbage collection would walk through all their clusters.
 */
export function closeAfter(scope: Scope, world: { close(): void }): void {
  const held = [world];
  scope.after(() => held.pop()!.close());
}
