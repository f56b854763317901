import { QuorateError } from "@quorate/base";
import { type GroupState, showNote } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import {
  beginRemoval,
  changeNodeState,
  type ClusterView,
  findGroupsToVacate,
  findNode,
  readClusterView,
  readSituation,
} from "@quorate/cluster";
import { type FewerOptions, refuseFewer, taskOf, withChange } from "../change.ts";
import { type ChangeProgress, waitForChange } from "./node-state.ts";
import { judgeRestart } from "./restart-verdict.ts";
import { type CommonOptions, timeoutOf } from "../../shared/options.ts";
import { readPlacementStatus } from "../placement.ts";

/**
 * Marks a node as drained, and waits until it can be restarted: it leads no group, and no group needs
 * its vote. Returns the text that the command prints.
 *
 * @throws QuorateError `BAD_OPTION` if there is no such node, if it is being removed, or if writes
 * depend on it as the only standby; `ABORTED` if the node is no longer drained.
 */
export function drainNode(node: number, options: CommonOptions): Promise<string> {
  return withChange(options, "node list", async (quorate) => {
    const before = await readClusterView(quorate, timeoutOf(options));
    let verdict = judgeRestart(await readSituation(quorate, before), before.groups, node);
    if (verdict.when === "never")
      throw new QuorateError("BAD_OPTION", `node ${node} was not drained. ${verdict.text}`, { outcome: "not-applied" });
    await changeNodeState(quorate, node, "drained", timeoutOf(options));
    let [total, wasDone] = [0, false];
    await waitForChange(quorate, options, `draining node ${node}`, async (cluster) => {
      const { state } = findNode(cluster.catalog, node);
      if (state !== "drained") {
        const message = `node ${node} is no longer drained: its state is ${state}. A restart of the node ends the drain, and so do quorate node add and remove`;
        throw new QuorateError("ABORTED", message, { outcome: "unknown" });
      }
      if (cluster.groups.length === 0) return { share: 0, text: "no node has reported its groups in time" };
      const led = findLedGroups(cluster.groups, node);
      total = Math.max(total, led.length);
      const progress = measureMoves("leaders", total, led, await explain(quorate, cluster, node, led));
      verdict = judgeRestart(await readSituation(quorate, cluster), cluster.groups, node);
      const isDone = progress.share === 1 && verdict.when === "now";
      // A hand-over to the node may have been planned before the drain. The next look sees it.
      const share = isDone && !wasDone ? 0.99 : progress.share;
      wasDone = isDone;
      if (progress.share < 1 || isDone) return { ...progress, share };
      return { share: 0.99, text: verdict.text };
    });
    return `node ${node} leads no group any more, ${verdict.text}`;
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
    const confirmFewer = options.allowFewer ? (): void => undefined : refuseFewer;
    await beginRemoval(quorate, node, { ...taskOf(options), confirmFewer });
    let total = 0;
    await waitForChange(quorate, options, `the removal of node ${node}`, async (cluster) => {
      const left = findGroupsToVacate(cluster, node);
      if (left === null) return { share: 1, text: "" };
      total = Math.max(total, left.length);
      const progress = measureMoves("replicas", total, left, await explain(quorate, cluster, node, left));
      // The last step is that the controller marks the node as removed.
      return { ...progress, share: Math.min(progress.share, 0.99) };
    });
    return `node ${node} has no replicas any more: stop it now`;
  });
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
  const note = status?.notes.find(
    (each) => (each.node ?? node) === node && each.groups.some((group) => groups.includes(group)),
  );
  return note === undefined ? "" : showNote(note);
}
