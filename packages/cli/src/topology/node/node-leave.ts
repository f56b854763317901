import { QuorateError, readNotedNodes } from "@quorate/base";
import { findRemovalObstacle, type GroupState, type Note, showNote } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import { type ClusterView, findNode, groupsOn, passingRefusal, readClusterView } from "@quorate/cluster";
import { type FewerOptions, refuseFewerCopies, withChange } from "../change.ts";
import { changeNodeState, type ChangeProgress, waitForChange } from "./node-state.ts";
import { type CommonOptions, timeoutOf } from "../../shared/options.ts";
import { readPlacementStatus } from "../placement.ts";

/**
 * Marks a node as drained, and waits until it can be restarted: it leads no group, and no group needs
 * its vote. Returns the text that the command prints.
 *
 * @throws QuorateError `BAD_OPTION` if there is no such node, or if it is being removed; `ABORTED` if
 * the node is no longer drained.
 */
export function drainNode(node: number, options: CommonOptions): Promise<string> {
  return withChange(options, "node list", async (quorate) => {
    await changeNodeState(quorate, node, "drained", options);
    let [total, wasDone] = [0, false];
    await waitForChange(quorate, options, `draining node ${node}`, async (cluster) => {
      const { state } = findNode(cluster.catalog, node);
      if (state !== "drained") {
        const message = `node ${node} is no longer drained: its state is ${state}. A restart of the node ends the drain, and so do quorate node add and remove`;
        throw new QuorateError("ABORTED", "unknown", message);
      }
      if (cluster.groups.length === 0) return { share: 0, text: "no node has reported its groups in time" };
      const led = findLedGroups(cluster.groups, node);
      total = Math.max(total, led.length);
      const progress = measureMoves("leaders", total, led, await explain(quorate, cluster, node, led));
      const dependent = findDependentGroups(cluster.groups, node);
      const isDone = progress.share === 1 && dependent.length === 0;
      // A hand-over to the node may have been planned before the drain. The next look sees it.
      const share = isDone && !wasDone ? 0.99 : progress.share;
      wasDone = isDone;
      if (progress.share < 1 || isDone) return { ...progress, share };
      const text = `without node ${node}, no majority of the voters has all data. Start the nodes that are down, and wait`;
      return { share: 0.99, text: showNote({ groups: dependent, text }) };
    });
    return `node ${node} leads no group any more, and no group needs its vote: restart it now`;
  });
}

/**
 * Marks a node as leaving, and waits until it has no replicas. Returns the text that the command
 * prints.
 *
 * @throws QuorateError `BAD_OPTION` if no other node could get one of its replicas. Nothing has
 * then changed. `ABORTED` if somebody has cancelled the removal.
 */
export function removeNode(node: number, options: FewerOptions): Promise<string> {
  return withChange(options, "node list", async (quorate) => {
    const before = await readClusterView(quorate, timeoutOf(options));
    const stateBefore = findNode(before.catalog, node).state;
    if (stateBefore !== "removed") {
      requireRemovable(before, node, stateBefore === "leaving" || options.allowFewer);
      await changeNodeState(quorate, node, "leaving", options);
    }
    let total = 0;
    await waitForChange(quorate, options, `the removal of node ${node}`, async (cluster) => {
      const { state } = findNode(cluster.catalog, node);
      if (state === "removed") return { share: 1, text: "" };
      if (state !== "leaving") {
        const message = `the removal of node ${node} was cancelled: its state is ${state} again`;
        throw new QuorateError("ABORTED", "unknown", message);
      }
      const left = groupsOn(cluster.groups, node).map(({ group }) => group);
      total = Math.max(total, left.length);
      const progress = measureMoves("replicas", total, left, await explain(quorate, cluster, node, left));
      // The last step is that the controller marks the node as removed.
      return { ...progress, share: Math.min(progress.share, 0.99) };
    });
    return `node ${node} has no replicas any more: stop it now`;
  });
}

/** @throws QuorateError `BAD_OPTION` unless the reports show that the cluster can do without the node. */
export function requireRemovable(
  { view, groups }: Pick<ClusterView, "view" | "groups">,
  node: number,
  allowsFewer: boolean,
): void {
  // The other checks find nothing wrong with groups that they do not see.
  const obstacle =
    groups.length === 0 ? "No node has reported its groups in time. Try again." : findRemovalObstacle(view, node);
  if (obstacle !== null) {
    const error = new QuorateError("BAD_OPTION", "not-applied", `node ${node} cannot be removed. ${obstacle}`);
    const isSilent = view.nodes.some(
      (other) => other.node !== node && other.state !== "removed" && other.report === null,
    );
    throw isSilent || groups.some(({ leader }) => leader === 0) ? passingRefusal(error) : error;
  }
  if (!allowsFewer) refuseFewerCopies(view, { without: node }, "Add another node first");
}

/** Returns the groups that a node leads, or whose election it may be winning, as after a hand-over to it. */
export function findLedGroups(groups: readonly GroupState[], node: number): readonly number[] {
  const mayWin = ({ voters }: GroupState): boolean => {
    const ready = voters.filter(({ hasCaughtUp }) => hasCaughtUp);
    return 2 * ready.length > voters.length && ready.some(({ member }) => member.node === node);
  };
  return groups.filter((one) => one.leader === node || (one.leader === 0 && mayWin(one))).map(({ group }) => group);
}

/**
 * Returns the groups that would lose their quorum if a node stopped now, because other voters are
 * down or lack data. A group of two voters always loses its quorum, so it is in the list only until
 * the other voter has all data. A group that has lost most of its voters for good does not count: it
 * needs an operator, and a restart does it no harm.
 */
export function findDependentGroups(groups: readonly GroupState[], node: number): readonly number[] {
  const dependent = groups.filter(({ voters }) => {
    if (2 * voters.filter(({ health }) => health === "lost").length > voters.length) return false;
    const others = voters.filter(({ member }) => member.node !== node);
    const needed = Math.min(Math.floor(voters.length / 2) + 1, others.length);
    return others.length < voters.length && others.filter(({ hasCaughtUp }) => hasCaughtUp).length < needed;
  });
  return dependent.map(({ group }) => group);
}

/**
 * Returns how many leaders or replicas have moved away from a node.
 *
 * @param total - the number of groups whose leader or replica was on the node at first.
 * @param left - the groups whose leader or replica has not moved yet.
 * @param why - why some of them do not move; empty if there is no problem.
 */
function measureMoves(what: string, total: number, left: readonly number[], why: string): ChangeProgress {
  if (left.length === 0) return { share: 1, text: `all ${what} moved` };
  const text = `${total - left.length} of ${total} ${what} moved${why === "" ? "" : `. ${why}`}`;
  return { share: (total - left.length) / total, text };
}

/**
 * Returns why some of these groups cannot move away from a node now; empty if there is no problem.
 */
async function explain(
  quorate: Quorate,
  cluster: ClusterView,
  node: number,
  groups: readonly number[],
): Promise<string> {
  if (groups.length === 0) return "";
  const status = await readPlacementStatus(quorate, cluster, 0);
  const note = status?.notes.find((each) => isAbout(each, node) && each.groups.some((group) => groups.includes(group)));
  return note === undefined ? "" : showNote(note);
}

/** Returns whether a note names this node, or no node at all. */
function isAbout(note: Note, node: number): boolean {
  const named = readNotedNodes(note);
  return named.length === 0 || named.includes(node);
}
