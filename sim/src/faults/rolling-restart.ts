import type { RunConfig } from "../world/facts/config.ts";
import type { Fault } from "../world/facts/fault.ts";
import { keyedBits, Purpose } from "../world/facts/keyed-random.ts";
import type { NodeSettings } from "../campaign/model/node-limits.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import { describeDuration, type FaultDefinition, type ModelFault, type Undo } from "./strike.ts";

/** Restarts nodes with their next release. */
export const upgrade: FaultDefinition = {
  strike: ({ cluster, fault }) =>
    restartInTurn(cluster, fault, (node) => {
      cluster.installNextRelease(node);
      node.kill();
    }),
  describe: (_names, fault) => describe(fault, "the next release"),
};

/** Restarts nodes with other settings. A leader then changes the length of leases in the log. */
export const reconfigure: ModelFault = {
  strike: ({ cluster, fault }) =>
    restartInTurn(cluster, fault, (node) => {
      cluster.settings.set(node.id, settingsOf(cluster.config, fault));
      node.kill();
    }),
  describe: (_names, fault) => describe(fault, "other settings"),
};

/** Ends and starts one node after the other. Half of the time, it skips some of them. */
function restartInTurn({ nodes, time }: VirtualCluster, fault: Fault, end: (node: VirtualNode) => void): Undo {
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

function describe(fault: Fault, change: string): string {
  return `${restartsAll(fault) ? "all" : "some"} nodes are restarted with ${change}, one after the other ${describeDuration(fault)}`;
}

function settingsOf({ segmentBytes, chunkBytes }: RunConfig, { randomBits }: Fault): NodeSettings {
  let count = 0;
  const pick = <T>(...choices: readonly T[]): T =>
    choices[keyedBits(randomBits, Purpose.swarm, count++) % choices.length]!;
  return {
    leaseMs: pick(0, 100, 300, 1000),
    windowSlots: pick(4, 16, 256),
    messageEntriesMax: pick(1, 4, 64),
    batchCommandsMax: pick(1, 4, 256),
    turnRoundsMax: pick(1, 8),
    sealMs: pick(20, 200),
    limitsDiffer: pick(false, true),
    chunkBytes: pick(chunkBytes, 2 * chunkBytes),
    // The batches of the other nodes must still fit, and K3 allows no larger segments than those of the run.
    segmentBytes: pick(segmentBytes, Math.min(segmentBytes, 64 * 1024)),
  };
}
