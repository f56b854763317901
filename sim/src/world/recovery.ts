/** What an operator does, and waits for, after faults. */
import type { Member } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { eventually } from "./facts/patience.ts";
import type { VirtualCluster } from "./virtual-cluster.ts";
import type { VirtualNode } from "./virtual-node.ts";

const POLL_MS = 100;

/** Makes the new disk of a node a member of the main group, in the role of its old one, or else without a vote. */
export async function readmit({ world, groups }: VirtualCluster, node: VirtualNode): Promise<void> {
  for (; !hasPresentDisk(node); await world.sleep(3 * POLL_MS)) {
    const leader = groups[0]!.operator.leader();
    if (leader === null || node.incarnation === 0) continue;
    const main = leader.replicaOf(MAIN_GROUP)!;
    const { members, slot } = main.state().membership;
    const added = { node: node.id, incarnation: node.incarnation, zone: 0 };
    const withNode = (list: readonly Member[]): Member[] =>
      [...list.filter((each) => each.node !== node.id), added].sort((one, other) => one.node - other.node);
    const target = members.voters.some((each) => each.node === node.id)
      ? { ...members, voters: withNode(members.voters) }
      : { ...members, nonVoters: withNode(members.nonVoters) };
    // A refused change is planned again.
    leader.process!.enter(() => main.changeMembers(target, () => undefined, { plannedAtSlot: slot }));
  }
}

/** Waits until all commands that faults hold have arrived, all nodes serve, and no group has a lost disk (K1). */
export async function awaitRecovery(cluster: VirtualCluster): Promise<void> {
  const { world, stepTraps } = cluster;
  stepTraps.disarm();
  while (world.nowMs < stepTraps.endMs) await world.sleep(stepTraps.endMs - world.nowMs + 1);
  await eventually(world, "K1", () => findProblem(cluster));
}

function findProblem({ nodes, groups, dataLossGuard }: VirtualCluster): string {
  const unwell = nodes.find(
    ({ supervisor, process }) => !supervisor.keepsDown && process !== null && !supervisor.isWell,
  );
  if (unwell !== undefined) return `node ${unwell.id} does not serve from an intact disk`;
  for (const { id, members } of groups) {
    const { voters = [], nonVoters = [] } = members.currentMembers ?? {};
    const lost = [...voters, ...nonVoters].find(({ node, incarnation }) => dataLossGuard.isLost(node, incarnation));
    if (lost !== undefined) return `group ${id} still has the lost disk of node ${lost.node}`;
    const arriving = id === MAIN_GROUP ? undefined : nonVoters.find(({ isStandby }) => isStandby !== true);
    if (arriving !== undefined) return `node ${arriving.node} has not become a voter of group ${id}`;
  }
  return "";
}

function hasPresentDisk({ id, incarnation, cluster }: VirtualNode): boolean {
  const { voters = [], nonVoters = [] } = cluster.groups[0]!.members.currentMembers ?? {};
  return [...voters, ...nonVoters].some((member) => member.node === id && member.incarnation === incarnation);
}
