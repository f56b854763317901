import type { Fault } from "../world/facts/fault.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import { describeDuration, type FaultDefinition, type Undo } from "./strike.ts";

/** Restarts nodes with their next release. */
export const upgrade: FaultDefinition = {
  strike: ({ cluster, fault }) =>
    restartInTurn(cluster, fault, (node) => {
      cluster.installNextRelease(node);
      node.kill();
    }),
  describe: (_names, fault) => describeRestarts(fault, "the next release"),
};

/** Ends and starts one node after the other. Half of the time, it skips some of them. */
export function restartInTurn({ nodes, time }: VirtualCluster, fault: Fault, end: (node: VirtualNode) => void): Undo {
  let isOver = false;
  const stepMs = fault.forMs / nodes.length;
  const count = restartsAll(fault) ? nodes.length : 1 + ((fault.randomBits >>> 1) % nodes.length);
  for (let index = 0; index < count; index++) {
    const node = nodes[(fault.node + index) % nodes.length]!;
    time.after(index * stepMs, () => {
      if (isOver) return;
      end(node);
      time.after(stepMs / 2, () => {
        // After the faults, a node outside the core must stay down.
        if (!isOver) node.supervisor.start();
      });
    });
  }
  return () => {
    isOver = true;
    for (const node of nodes) node.supervisor.start();
  };
}

function restartsAll({ randomBits }: Fault): boolean {
  return randomBits % 2 === 0;
}

export function describeRestarts(fault: Fault, change: string): string {
  return `${restartsAll(fault) ? "all" : "some"} nodes are restarted with ${change}, one after the other ${describeDuration(fault)}`;
}
