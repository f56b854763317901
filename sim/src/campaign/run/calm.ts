import type { ReplicaState } from "@quorate/log";
import type { ModelGroup } from "../model/model-group.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ModelCluster } from "../model/model-cluster.ts";

/**
 * How long calls may still fail after the cluster serves again, in milliseconds. In this time,
 * connections to dead machines time out (4 s), clients dial the nodes again (2 s at most), and
 * sessions expire that were not renewed during the faults.
 */
export const GRACE_MS = 8000;
/** A working replica may lag behind the last chosen slot by at most this many slots under load. */
const LAG_SLOTS_MAX = 64;

/**
 * Whether the cluster works again after healing: in each group, all members in the core serve,
 * follow the same leader and have repaired their disks. The core is the set of nodes that were
 * healed.
 */
export function isCoreServing({ groups }: ModelCluster, core: readonly VirtualNode[]): boolean {
  return groups.every((group) => isGroupServing(group, core));
}

function isGroupServing({ id, members, operator }: ModelGroup, core: readonly VirtualNode[]): boolean {
  if (members.currentMembers === null || !operator.isSettled()) return false;
  let first: ReplicaState | null = null;
  for (const node of core) {
    if (!isMember(node, members)) continue;
    const state = node.supervisor.checkStateIn(id);
    if (state === null || state.leader === 0 || state.damage.faulty > 0) return false;
    first ??= state;
    if (state.leader !== first.leader || state.appliedTo + LAG_SLOTS_MAX < first.chosenTo) return false;
  }
  return first !== null;
}

/**
 * Whether in each group, all members in the core have the same state, and the operator has nothing
 * left to do.
 */
export function hasConverged({ groups }: ModelCluster, core: readonly VirtualNode[]): boolean {
  return groups.every((group) => hasGroupConverged(group, core));
}

function hasGroupConverged({ id, members, operator }: ModelGroup, core: readonly VirtualNode[]): boolean {
  if (members.currentMembers === null || !operator.isSettled()) return false;
  let first: ReplicaState | null = null;
  for (const node of core) {
    if (!isMember(node, members)) continue;
    const state = node.supervisor.checkStateIn(id);
    if (state === null || state.appliedTo !== state.chosenTo || state.undecided > 0) return false;
    first ??= state;
    // A leader outside the core cannot work, even if its followers have not noticed this yet.
    if (state.appliedTo !== first.appliedTo || !core.some((each) => each.id === state.leader)) return false;
  }
  return first !== null;
}

/** Whether the current membership includes this node with its current incarnation. */
export function isMember(node: VirtualNode, { currentMembers }: ModelGroup["members"]): boolean {
  if (currentMembers === null) return false;
  return [...currentMembers.voters, ...currentMembers.nonVoters].some(
    (member) => member.node === node.id && member.incarnation === node.incarnation,
  );
}

/** Describes the state of a node in each group, for reports. */
export function describeNode({ groups }: ModelCluster, node: VirtualNode): string {
  const states = groups.map(({ id, members }) => {
    const state = node.replicaOf(id)?.state();
    const where = groups.length === 1 ? "" : `in group ${id}, `;
    if (node.process === null) return `${where}node ${node.id} is down`;
    if (state === undefined)
      return `${where}node ${node.id} ${isMember(node, members) ? "does not serve yet" : "is not a member"}`;
    const { role, leader, ballot, openBallot, chosenTo, appliedTo } = state;
    return (
      `${where}node ${node.id} is ${role}, leader ${leader}, ballot ${ballot}, open in ${openBallot}, ` +
      `chosen to ${chosenTo}, applied to ${appliedTo}`
    );
  });
  return states.join("; ");
}

/** Describes a member of group 1 in the core whose present process the catalog does not know; undefined if there is none. */
export function findUnregistered({ catalog, members }: ModelCluster, core: readonly VirtualNode[]): string | undefined {
  return core
    .filter((node) => isMember(node, members))
    .map(({ running }) => (running === null ? "" : catalog.explainOutdatedEntry(running.node.host!.status())))
    .find((problem) => problem !== "");
}
