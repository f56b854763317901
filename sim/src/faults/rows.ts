/** Faults of the files from which replicas read their rows. The node keeps running. */
import type { VirtualNode } from "../world/virtual-node.ts";
import type { ReadFault } from "../world/faulty-disk.ts";
import { describeDuration, type FaultDefinition, type FaultTargets, MISSED, type Undo, undoAll } from "./strike.ts";

/** Flips a bit in the snapshot of a keyed group. Does nothing if chosen entries could get lost. */
export const rowRot: FaultDefinition = {
  strike: ({ cluster, node, fault: { randomBits } }) => {
    const paths = node.disk.memory.paths().filter(isRowFile);
    if (paths.length === 0 || !cluster.dataLossGuard.tryLose(node)) return MISSED;
    node.supervisor.rotRows(paths[(randomBits >>> 20) % paths.length]!, randomBits);
    return () => undefined;
  },
  describe: ({ node }) => `a bit rots in a file with rows on ${node}`,
};

export const rowReadError: FaultDefinition = createReadFault("fail", ({ fault: { randomBits } }) => ({
  kind: "error",
  share: [0.2, 0.7, 1][(randomBits >>> 4) % 3]!,
  omitsPrefetch: (randomBits >>> 8) % 4 > 0,
}));

export const rowReadStall: FaultDefinition = createReadFault("stall", () => ({ kind: "stall", share: 1 }));

export function isRowFile(path: string): boolean {
  return path.endsWith(".snap") && !path.startsWith("snapshot/1-");
}

/** The fault ends with the process, because the next one would rightly take its files for lost. */
function createReadFault(verb: string, faultOf: (hit: FaultTargets) => ReadFault): FaultDefinition {
  const hitsAll = (randomBits: number): boolean => randomBits % 3 === 0;
  return {
    strike: (hit) => {
      const nodes = hitsAll(hit.fault.randomBits) ? hit.cluster.nodes : [hit.node];
      const spoil = ({ disk }: VirtualNode): Undo => disk.spoilReads(isRowFile, faultOf(hit));
      return undoAll(...nodes.filter(({ areAllServing }) => areAllServing).map(spoil));
    },
    describe: ({ node }, fault) =>
      `reads of files with rows ${verb} on ${hitsAll(fault.randomBits) ? "all nodes" : node} ${describeDuration(fault)}`,
  };
}
