import { describeRestarts, restartInTurn } from "../../faults/rolling-restart.ts";
import type { Fault } from "../../world/facts/fault.ts";
import { keyedBits, Purpose } from "../../world/facts/keyed-random.ts";
import type { RunConfig } from "../facts/config.ts";
import type { NodeSettings } from "../model/node-limits.ts";
import type { ModelFault } from "./model-fault.ts";

/** Restarts nodes with other settings. A leader then changes the length of leases in the log. */
export const reconfigure: ModelFault = {
  strike: ({ cluster, fault }) =>
    restartInTurn(cluster, fault, (node) => {
      cluster.settings.set(node.id, settingsOf(cluster.config, fault));
      node.kill();
    }),
  describe: (_names, fault) => describeRestarts(fault, "other settings"),
};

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
