import assert from "node:assert/strict";
import { test } from "node:test";
import { findRemovalObstacle, type GroupReport, groupsOf, NO_MEMBERSHIP, plan, type View } from "@quorate/placement";
import { findEmptiedNodes } from "../../packages/placement/src/removal.ts";
import { ModelCluster } from "./model-cluster.ts";

const STOPPED: GroupReport = {
  group: 2,
  role: "stopped",
  leadingMs: 0,
  membership: NO_MEMBERSHIP,
  membershipMs: 0,
  chosenTo: 0,
  versions: [],
  bytes: 0,
  commandsPerSecond: 0,
  arriving: [0, 0],
  canVote: true,
};

/** Returns a cluster whose only group has its voters on the nodes 1 to 3. */
function clusterOf(nodes: number): ModelCluster {
  const zones = Array.from({ length: nodes }, () => "");
  return new ModelCluster({ zones, groups: [{ bytes: 20e6, commandsPerSecond: 50 }] });
}

/** Returns the view of a cluster in which a replica of group 2 has stopped on `node`. */
function viewWithStopped(cluster: ModelCluster, node: number): View {
  const view = cluster.view();
  const nodes = view.nodes.map((each) =>
    each.node === node ? { ...each, report: { ...each.report!, groups: [...each.report!.groups, STOPPED] } } : each,
  );
  return { ...view, nodes };
}

test("a node on which a replica has stopped gets no new replica of this group", () => {
  const cluster = clusterOf(5);
  cluster.stop(cluster.nodes[2]!);
  cluster.pass(10 * 60_000);
  const targetsOf = (view: View): readonly number[] =>
    plan(view).steps.flatMap((step) => (step.kind === "change" ? step.target.nonVoters.map(({ node }) => node) : []));
  assert.deepEqual(targetsOf(cluster.view()), [4]);
  assert.deepEqual(targetsOf(viewWithStopped(cluster, 4)), [5]);
});

test("a new replica that abstains gets time to regain its vote", () => {
  const view = clusterOf(3).view();
  const healthAfter = (membershipMs: number): string => {
    const change = (node: number, replica: GroupReport): GroupReport => ({
      ...replica,
      membershipMs,
      ...(node === 3 ? { role: "non-voter", canVote: false } : {}),
    });
    const nodes = view.nodes.map(({ report, ...each }) => ({
      ...each,
      report: { ...report!, groups: report!.groups.map((replica) => change(each.node, replica)) },
    }));
    return groupsOf({ ...view, nodes }).at(-1)!.voters[2]!.health;
  };
  assert.deepEqual([healthAfter(1_000), healthAfter(300_000)], ["running", "lost"]);
});

test("a node cannot be removed if the only free node has a replica of the same group that has stopped", () => {
  const cluster = clusterOf(4);
  assert.equal(findRemovalObstacle(cluster.view(), 3), null);
  assert.match(findRemovalObstacle(viewWithStopped(cluster, 4), 3)!, /^Group 2 would lose a replica/u);
});

test("a leaving node counts as empty although a replica has stopped there", () => {
  const cluster = clusterOf(4);
  cluster.nodes[3]!.state = "leaving";
  assert.deepEqual(
    findEmptiedNodes(viewWithStopped(cluster, 4), 1).map(({ node }) => node),
    [4],
  );
});
