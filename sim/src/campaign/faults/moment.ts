import type { Fault } from "../../world/facts/fault.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import { cutOffNode, cutPower, killNode, pauseProcess } from "../../faults/effects.ts";
import { describeDuration, DO_NOTHING, once, type Undo } from "../../faults/strike.ts";
import type { ModelFault } from "./model-fault.ts";

/** How long the fault waits for its moment. */
const ARMED_MS = 1000;
/** The moment of a run that aims at none. */
const DEFAULT_MOMENT = "opened";

interface Effect {
  readonly words: string;
  begin(node: VirtualNode, randomBits: number, cluster: VirtualCluster): Undo;
}

const EFFECTS: readonly Effect[] = [
  { words: "is killed", begin: killNode },
  { words: "loses power", begin: cutPower },
  { words: "stops", begin: (node, _randomBits, cluster) => pauseProcess(cluster, node) },
  { words: "is isolated", begin: cutOffNode },
];

function effectOf({ randomBits }: Fault): Effect {
  return EFFECTS[randomBits % EFFECTS.length]!;
}

/** Hits the next node that reaches the run's moment: right after that step, or up to 3 ms later. */
export const atMoment: ModelFault = {
  strike: ({ cluster, fault }) => {
    let isOver = false;
    let end = DO_NOTHING;
    const disarm = cluster.whenReached(cluster.config.moment ?? DEFAULT_MOMENT, (node) =>
      cluster.time.after([0, 0, 1, 3][(fault.randomBits >>> 4) % 4]!, () => {
        if (isOver) return;
        cluster.coverage.hit("fault at a named moment");
        end = once(effectOf(fault).begin(node, fault.randomBits, cluster));
        cluster.time.after(fault.forMs, end);
      }),
    );
    return () => {
      isOver = true;
      disarm();
      end();
    };
  },
  durationMs: ({ forMs }) => ARMED_MS + forMs,
  describe: (_names, fault) =>
    `the next node that reaches the moment of this run ${effectOf(fault).words} ${describeDuration(fault)}`,
};
