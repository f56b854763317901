/** The faults that hit the nodes at a step of a client. */
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { AimedFault } from "../../options.ts";
import { ClientFaults } from "../client-faults.ts";
import type { Stage } from "../stage.ts";
import type { ClientHit, Kinds } from "./kind.ts";
import { between, drawBriefMs } from "./lengths.ts";

/** Time for a restarted client to connect and read. */
const FIRST_READS_MS = 300;

export const NODES: Kinds<"restart" | "cut-off" | "lag" | "stale-restart" | "compaction"> = {
  restart: {
    lasts: "briefly",
    atClients: {
      allowedBy: ["kill"],
      chance: 0.04,
      hasSteadyChance: true,
      most: 3,
      // A restart matters once there is some state.
      applies: ({ step }) => step.count > 3,
      drawMs: drawBriefMs,
      strike: ({ faults, stage }, fault) => faults.killNode(chosenNode(stage, fault), fault.ms),
    },
  },
  "cut-off": {
    lasts: "briefly",
    atClients: {
      allowedBy: ["isolate"],
      chance: 0.05,
      most: 3,
      drawMs: drawBriefMs,
      strike: ({ faults, stage }, fault) => faults.cutOffNode(chosenNode(stage, fault), fault.ms),
    },
  },
  lag: {
    lasts: "briefly",
    atClients: {
      allowedBy: ["lagging-node"],
      chance: 0.1,
      most: 5,
      applies: ({ plan }) => plan.mode === "at-followers",
      drawMs: between(60, 600),
      strike: ({ faults, stage, node }, fault) => faults.holdBack(node ?? chosenNode(stage, fault), fault.ms),
    },
  },
  "stale-restart": {
    lasts: "briefly",
    atClients: {
      allowedBy: ["lagging-node", "client-kill"],
      needsAll: true,
      chance: 0.04,
      most: 4,
      drawMs: between(400, 1_500),
      strike: restartBehind,
    },
  },
  compaction: {
    lasts: "briefly",
    atClients: {
      allowedBy: ["compaction"],
      chance: 0.25,
      most: 4,
      applies: ({ habits, step }) => habits.historyUsers.has(step.client),
      drawMs: between(60, 600),
      strike({ faults }, { ms, choice }) {
        const absence = choice % 3 === 0 ? "pause" : "disconnect";
        faults.compactBehind(ms, absence);
      },
    },
  },
};

function chosenNode({ cluster }: Stage, { choice }: AimedFault): VirtualNode {
  return cluster.nodes[choice % cluster.nodes.length]!;
}

/** Lets a follower lag for `ms`, and then restarts the clients that read at the level `stale`, which connect to it. */
function restartBehind({ stage, faults }: ClientHit, { ms, choice }: AimedFault): void {
  const { habits, cluster, nextNodes } = stage;
  const node = findFollower(cluster, choice);
  if (node === undefined) return;
  faults.holdBack(node, ms + FIRST_READS_MS, false);
  cluster.time.after(ms, () => {
    if (!stage.isLoaded()) return;
    for (const client of habits.staleReaders) {
      const machine = cluster.clients[client]!;
      nextNodes.set(client, node);
      if (machine.process.isAlive && !machine.isSpared) new ClientFaults(stage, machine, "", "").kill();
    }
  });
}

/** Spreads the clients over the nodes that follow in the main group. */
export function findFollower(cluster: VirtualCluster, clientNumber: number): VirtualNode | undefined {
  const followers = cluster.nodes.filter((node) => node.replica()?.state().role === "follower");
  return followers[clientNumber % followers.length];
}
