import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { findMissingMachine, lacksVoters, type Note, showNote } from "@quorate/placement";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import { isTransient, type Quorate } from "@quorate/sdk";
import { CatchUp, findStandbyNodes } from "../../groups/catch-up.ts";
import { type ClusterView, groupsOn, readClusterView } from "../../groups/cluster-view.ts";
import { readSituation } from "../read-situation.ts";
import { untilServes } from "./member-serves.ts";
import { deadlineOf, limitOf, type MemberTask, untilNextPoll } from "./member-task.ts";
import { findGroupsToVacate } from "./remove-node.ts";

/**
 * Waits until a node serves, until its replicas of all groups have caught up, and until each group has all its
 * copies. For a standby node, it also waits until its groups are in sync.
 */
export async function untilCaughtUp(quorate: Quorate, node: number, task: MemberTask): Promise<void> {
  const endMs = deadlineOf(task);
  task.onWaiting?.(`node ${node} does not serve yet`);
  await untilServes(quorate, node, task);
  const catchUp = new CatchUp(node);
  await outwait(quorate, task, endMs, async (cluster) => {
    const lack = findMissingMachine(cluster.view, node);
    if (lack !== null) throw lack;
    const obstacle = findObstacle(node, catchUp, cluster, task.caller);
    if (obstacle !== null || !findStandbyNodes(cluster.catalog).includes(node)) return obstacle;
    const groups = catchUp.findOutOfSync(await readSituation(quorate, cluster));
    return groups.length === 0 ? null : { text: "the standby is not in sync yet", groups };
  });
}

/** Waits until no group counts on a replica of a removed node. */
export function untilVacated(quorate: Quorate, node: number, task: MemberTask): Promise<void> {
  return outwait(quorate, task, deadlineOf(task), async (cluster) => {
    const refusal = await keepDrained(quorate, node, cluster, task);
    if (refusal !== null) return refusal;
    const remaining = {
      text: `node ${node} still has a replica. If that does not move, run quorate node remove ${node}`,
      groups: groupsOn(cluster.groups, node).map(({ group }) => group),
    };
    return [noteUnreported(cluster), remaining].find((note) => note.groups.length > 0) ?? null;
  });
}

/**
 * The controller moves the replicas of a removed node only while it is drained (`markDeparted`). The leader has drained
 * it, but a restart of the node undoes that. Returns why it cannot be drained now; null if nothing is in the way.
 */
async function keepDrained(
  quorate: Quorate,
  node: number,
  { catalog, groups }: ClusterView,
  task: MemberTask,
): Promise<Note | null> {
  const entry = catalog.nodes.find((each) => each.node === node && each.state === "up");
  const held = groupsOn(groups, node).map(({ group }) => group);
  // Somebody may have added the node again.
  const isOutside = groups.some(({ group }) => group === MAIN_GROUP) && !held.includes(MAIN_GROUP);
  if (entry === undefined || held.length === 0 || !isOutside) return null;
  const { incarnation, life } = entry;
  const command = { kind: "change-state", node, incarnation, life, state: "drained" } as const;
  try {
    await quorate.machine(catalogMachine).call(command, limitOf(task));
    return null;
  } catch (error) {
    if (!(error instanceof QuorateError) || !isTransient(error)) throw error;
    return { text: `node ${node} cannot be drained yet: ${error.message}`, groups: held };
  }
}

/** Waits until the controller has completed what `beginRemoval` has begun. */
export function untilRemoved(quorate: Quorate, node: number, task: MemberTask): Promise<void> {
  return outwait(quorate, task, deadlineOf(task), (cluster) => {
    const groups = findGroupsToVacate(cluster, node);
    return groups === null
      ? null
      : { text: `node ${node} is still leaving. See why in quorate placement status`, groups };
  });
}

async function outwait(
  quorate: Quorate,
  task: MemberTask,
  endMs: number,
  find: (cluster: ClusterView) => Note | null | Promise<Note | null>,
): Promise<void> {
  for (;;) {
    const obstacle = await find(await readClusterView(quorate, limitOf(task)));
    if (obstacle === null) return;
    const what = `${showNote(obstacle)}. To see more: quorate group list`;
    if (task.clock.nowMs() > endMs) throw new QuorateError("DEADLINE", what, { outcome: "not-applied" });
    task.onWaiting?.(what);
    await untilNextPoll(task);
  }
}

/** Returns why no other node may be stopped yet, although this one serves; null if one may. */
export function findObstacle(
  node: number,
  catchUp: CatchUp,
  cluster: ClusterView,
  caller: MemberTask["caller"],
): Note | null {
  const { view, groups } = cluster;
  const advice = caller === "command" ? ". To continue to wait, run the command again" : "";
  const isRegistered = view.nodes.some((each) => each.node === node && each.state !== "removed");
  // Without its site, it is unknown which replicas it must get.
  if (view.standby !== undefined && !isRegistered) return { text: `node ${node} has not registered yet`, groups: [] };
  const notes = [
    noteUnreported(cluster),
    {
      text: `too few copies exist yet${advice}`,
      groups: groups.filter(lacksVoters).map(({ group }) => group),
    },
    {
      text: `node ${node} does not have all data yet, or there is no leader`,
      groups: catchUp.findIncomplete(view).map(({ group }) => group),
    },
  ];
  return notes.find((note) => note.groups.length > 0) ?? null;
}

function noteUnreported({ catalog, groups }: ClusterView): Note {
  const reported = new Set(groups.map(({ group }) => group));
  return {
    text: "no node reports a replica",
    groups: catalog.groups.map((_, index) => FIRST_KEYED_GROUP + index).filter((group) => !reported.has(group)),
  };
}
