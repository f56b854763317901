/**
 * The procedure of `quorate node remove`, which `members.remove` follows for a standby node:
 *
 * 1. Check that the cluster can do without the node, and mark it as leaving.
 * 2. The placement controller replaces its replicas, each of which counts until then.
 * 3. The controller marks its disk as removed. From then on, a failover does not count the node either.
 */
import { QuorateError } from "@quorate/base";
import { catalogMachine, type NodeState } from "@quorate/catalog";
import {
  afterRemoval,
  findFewerCopies,
  findRemovalObstacle,
  forecastWithout,
  type Situation,
  situationOf,
} from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import { type ClusterView, findNode, groupsOn, readClusterView } from "../../groups/cluster-view.ts";
import { passingRefusal } from "../passing-refusal.ts";
import { limitOf, type MemberTask, throwIfAborted } from "./member-task.ts";

/** Called before a removal after which the cluster survives fewer failures. It throws to prevent that. */
type ConfirmFewer = (fewer: string, saferStep: string) => void;

interface RemovalTask extends MemberTask {
  /** Skips all checks. */
  readonly force?: boolean;
  readonly confirmFewer: ConfirmFewer;
  /** Called once the checks have passed, before anything changes. */
  readonly onAccepted?: () => void;
}

/**
 * Marks a node as leaving, unless it was removed already.
 *
 * @throws QuorateError `BAD_OPTION` if the cluster cannot do without it. Nothing has then changed.
 */
export async function beginRemoval(quorate: Quorate, node: number, task: RemovalTask): Promise<void> {
  const before = await readClusterView(quorate, limitOf(task));
  const { state } = findNode(before.catalog, node);
  if (state === "removed") return;
  if (task.force !== true) requireRemovable(before, node, state === "leaving" ? () => undefined : task.confirmFewer);
  throwIfAborted(task);
  task.onAccepted?.();
  await changeNodeState(quorate, node, "leaving", limitOf(task));
}

/**
 * Returns the groups that still have a replica on a leaving node; null once its removal is complete.
 *
 * @throws QuorateError `ABORTED` if somebody has cancelled the removal.
 */
export function findGroupsToVacate({ catalog, groups }: ClusterView, node: number): readonly number[] | null {
  const { state } = findNode(catalog, node);
  if (state === "removed") return null;
  if (state === "leaving") return groupsOn(groups, node).map(({ group }) => group);
  const message = `the removal of node ${node} was cancelled: its state is ${state} again`;
  throw new QuorateError("ABORTED", message, { outcome: "unknown" });
}

/** @throws QuorateError `BAD_OPTION` unless the reports show that the cluster can do without the node. */
export function requireRemovable(
  { view, groups }: Pick<ClusterView, "view" | "groups">,
  node: number,
  confirmFewer: ConfirmFewer,
): void {
  // The other checks find nothing wrong with groups that they do not see.
  const obstacle =
    groups.length === 0 ? "No node has reported its groups in time. Try again." : findRemovalObstacle(view, node);
  if (obstacle !== null) {
    const error = new QuorateError("BAD_OPTION", `node ${node} cannot be removed. ${obstacle}`, {
      outcome: "not-applied",
    });
    const isSilent = view.nodes.some(
      (other) => other.node !== node && other.state !== "removed" && other.report === null,
    );
    throw isSilent || groups.some(({ leader }) => leader === 0) ? passingRefusal(error) : error;
  }
  const fewer = findFewerCopies(view, { without: node });
  if (fewer !== null) confirmFewer(fewer, "Add another node first");
  const canFailOver = (situation: Situation): boolean => forecastWithout(situation, []).failover !== "impossible";
  const now = situationOf(view);
  if (canFailOver(now) && !canFailOver(afterRemoval(now, node)))
    confirmFewer("Too few nodes of the standby site would run for a failover", "Start or remove those that are down");
}

/**
 * Changes the state of a node in the catalog. Has no effect if the node has this state already, or
 * if it was removed. Returns the state afterwards.
 *
 * @throws QuorateError `BAD_OPTION` if there is no such node, or if this state cannot follow its
 * present one.
 */
export async function changeNodeState(
  quorate: Quorate,
  node: number,
  state: NodeState,
  limit: Pick<MemberTask, "timeoutMs" | "signal">,
): Promise<NodeState> {
  const catalog = quorate.machine(catalogMachine);
  for (;;) {
    const { incarnation, life, state: present } = findNode(await catalog.read(null, limit), node);
    if (present === state || present === "removed") return present;
    const command = { kind: "change-state", node, incarnation, life, state } as const;
    const result = await catalog.call(command, limit);
    const changed = result.kind === "node" ? result.state : null;
    if (changed === state) return state;
    // The result is null if the node has restarted since this function read the catalog. Try again.
    if (changed !== null)
      throw new QuorateError("BAD_OPTION", `node ${node} is ${changed}, so it cannot become ${state}`, {
        outcome: "not-applied",
      });
  }
}
