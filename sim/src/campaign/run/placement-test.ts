import { MAIN_GROUP, supports } from "../model/machines-under-test.ts";
import { REPAIR_AFTER_MS } from "../../world/node-options.ts";
import { describeSizes, type Placement } from "../model/placement.ts";
import type { ModelGroup } from "../model/model-group.ts";
import { eventually, type Problem, type Waiter } from "../../world/facts/patience.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import { findUnregistered } from "./calm.ts";

/** The number of voters that the controllers want for each group. */
const VOTERS = 3;
/**
 * If the controllers request no changes for this long, they are done. All their waiting times are
 * shorter.
 */
const QUIET_MS = 2 * REPAIR_AFTER_MS;
/** A check reads the status of all nodes. After each step, that would take a tenth of a campaign. */
const CHECK_EVERY_MS = 50;

/** A healed world with placement controllers. */
interface HealedWorld {
  readonly world: ModelCluster;
  readonly placement: Placement;
  /** The nodes that work again. */
  readonly core: readonly VirtualNode[];
}

/** A violation: the replicas of a group are on the wrong nodes. */
interface Misplacement {
  readonly invariant: "P3" | "P5";
  /** Describes what is wrong, beginning with the number of the group. */
  readonly what: string;
}

/**
 * Waits after healing until the placement controllers have moved all replicas to the right nodes,
 * and reports a violation if they never do (P3, P5). From then on, they must request no more
 * membership changes (P4).
 */
export async function testPlacement(
  world: ModelCluster,
  placement: Placement,
  core: readonly VirtualNode[],
  waiter: Waiter,
): Promise<void> {
  const { time, groups } = world;
  const healed: HealedWorld = { world, placement, core };
  const healedMs = time.nowMs;
  const placed = groups.filter(({ id }) => id !== MAIN_GROUP);
  const isQuiet = (): boolean =>
    placement.lastRoundMs > time.nowMs - QUIET_MS && time.nowMs - Math.max(healedMs, placement.lastChangeMs) > QUIET_MS;
  const findProblem = (): Misplacement | null =>
    placed.map((group) => findMisplacement(healed, group)).find((problem) => problem !== null) ?? null;
  // A checkpoint may have changed a size since the last plan, so remember the sizes that this plan has surely seen.
  const sizes: { readonly atMs: number; readonly text: string }[] = [];
  const findUnsettled = (): Problem => {
    sizes.push({ atMs: time.nowMs, text: describeSizes(world) });
    // A node that registers later gives the controllers new work.
    if (isQuiet() && findUnregistered(world, core) !== undefined) placement.lastChangeMs = time.nowMs;
    const isOld = time.nowMs - healedMs > QUIET_MS;
    // If too many nodes are silent, the controllers wait for them.
    if (isOld && isOutage(healed)) return "";
    const problem = findProblem();
    if (problem !== null) return [problem.invariant, problem.what];
    if (isQuiet()) return "";
    if (placement.lastRoundMs <= time.nowMs - QUIET_MS) return "no controller works";
    const unknown = findUnregistered(world, core);
    return unknown === undefined ? ["P4", "the controllers still change members"] : ["N4", unknown];
  };
  await eventually(waiter, "P5", findUnsettled, { pollMs: CHECK_EVERY_MS });
  if (world.violation !== null || isOutage(healed) || placement.lastLossMs > time.nowMs - QUIET_MS) return;
  placement.isSettled = true;
  placement.settledSizes = (sizes.findLast(({ atMs }) => atMs <= time.nowMs - REPAIR_AFTER_MS) ?? sizes[0]!).text;
}

/**
 * Whether a third of the nodes is silent, or all nodes of a zone that has several. The controllers
 * then make no new replicas, because probably the network or the power has failed. They ignore silent
 * nodes without replicas of keyed groups.
 */
function isOutage(healed: HealedWorld): boolean {
  const { world, placement } = healed;
  const counted = world.nodes.filter(
    (node) =>
      ["up", "drained"].includes(placement.stateOf(node.id) ?? "") &&
      (!isSilent(healed, node) || hasReplica(healed, node)),
  );
  const silent = counted.filter((node) => isSilent(healed, node));
  const isZoneSilent = (zone: string): boolean => {
    const inZone = counted.filter(({ id }) => placement.zoneOf(id) === zone);
    return inZone.length > 1 && inZone.every((node) => silent.includes(node));
  };
  return silent.length * 3 >= counted.length || silent.some(({ id }) => isZoneSilent(placement.zoneOf(id)));
}

/** Whether a node is a member of a keyed group, as far as the replicas in the core know. */
function hasReplica({ world, core }: HealedWorld, { id }: VirtualNode): boolean {
  const states = world.groups
    .filter((group) => group.id !== MAIN_GROUP)
    .flatMap((group) => core.flatMap((node) => node.replicaOf(group.id)?.state() ?? []));
  return states.some(({ role, membership: { members } }) => {
    const isMember = [...members.voters, ...members.nonVoters].some(({ node }) => node === id);
    return role !== "removed" && isMember;
  });
}

/** Whether this node does not answer the controllers, because nothing passes in one direction. */
function isSilent({ world: { network }, core }: HealedWorld, node: VirtualNode): boolean {
  if (core.includes(node)) return false;
  const { id } = core[0]!;
  return node.process === null || network.isCut(node.id, id) || network.isCut(id, node.id);
}

/** Returns why the replicas of a group are not where they should be; null if they are. */
function findMisplacement(healed: HealedWorld, group: ModelGroup): Misplacement | null {
  const free = findFreeNodes(healed, group);
  const wrongReplica = findWrongReplica(healed, group, free);
  if (wrongReplica !== null) return { invariant: "P5", what: `group ${group.id} ${wrongReplica}` };
  const sharedZone = findSharedZone(healed, group, free);
  return sharedZone === null ? null : { invariant: "P3", what: `group ${group.id} ${sharedZone}` };
}

/** Returns the nodes that could have one more replica of a group. */
function findFreeNodes({ world, placement, core }: HealedWorld, group: ModelGroup): readonly VirtualNode[] {
  const { voters = [] } = group.members.currentMembers ?? {};
  const versions = group.operator.leader()?.replicaOf(group.id)?.state().versions ?? new Map<string, number>();
  return core.filter(
    (node) =>
      node.replicaOf(MAIN_GROUP) !== null &&
      placement.isUp(node) &&
      node.assembled.host!.status().votesInNewGroups &&
      voters.every((voter) => voter.node !== node.id || voter.incarnation !== node.incarnation) &&
      supports(world.systemUnderTest.machinesOf(group.id), node.release, versions),
  );
}

/** Returns which replica a group has on a wrong node, or which it lacks; null if there is none. */
function findWrongReplica(healed: HealedWorld, group: ModelGroup, [free]: readonly VirtualNode[]): string | null {
  const { world, placement } = healed;
  const { voters = [], nonVoters = [] } = group.members.currentMembers ?? {};
  if (nonVoters.length > 0) return `still has a new replica on node ${nonVoters[0]!.node} that is not a voter`;
  if (voters.length > VOTERS) return `has ${voters.length} voters instead of ${VOTERS}`;
  if (free === undefined) return null;
  const butFree = `although node ${free.id} could have a replica`;
  if (voters.length < VOTERS) return `has only ${voters.length} voters, ${butFree}`;
  for (const { node: id, incarnation } of voters) {
    const node = world.nodes[id - 1]!;
    if (node.incarnation !== incarnation) return `has a voter on the lost disk of node ${id}, ${butFree}`;
    if (isSilent(healed, node)) return `has a voter on the dead node ${id}, ${butFree}`;
    if (placement.stateOf(id) === "leaving") return `has a voter on node ${id}, which is leaving, ${butFree}`;
  }
  return null;
}

/**
 * Returns why the voters of a group could be in more zones; null if they could not. They could if
 * two of them share a zone, and a free node is in a zone without voters.
 */
function findSharedZone({ placement }: HealedWorld, group: ModelGroup, free: readonly VirtualNode[]): string | null {
  const { voters = [] } = group.members.currentMembers ?? {};
  const zones = placement.countZones(voters);
  if (zones === voters.length) return null;
  const inOtherZone = free.find(({ id }) =>
    voters.every(({ node }) => placement.zoneOf(node) !== placement.zoneOf(id)),
  );
  if (inOtherZone === undefined) return null;
  return `has ${voters.length} voters in only ${zones} zones, although node ${inOtherZone.id} in another zone could have a replica`;
}
