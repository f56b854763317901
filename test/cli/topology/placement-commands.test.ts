import assert from "node:assert/strict";
import { test } from "node:test";
import { isPassingRefusal } from "@quorate/cluster";
import { MAJORITY, type Members } from "@quorate/paxos";
import { groupsOf, type PlacementStatus, situationOf } from "@quorate/placement";
import { refuseFewer, refuseFewerCopies } from "../../../packages/cli/src/topology/change.ts";
import { describeState } from "../../../packages/cli/src/topology/group.ts";
import { toNodeRows } from "../../../packages/cli/src/topology/node/node.ts";
import { withDisk } from "../../../packages/cli/src/topology/node/node-add.ts";
import { findLedGroups } from "../../../packages/cli/src/topology/node/node-leave.ts";
import { judgeRestart } from "../../../packages/cli/src/topology/node/restart-verdict.ts";
import { describeStatus, explainGroup } from "../../../packages/cli/src/topology/placement.ts";
import { requireRemovable } from "../../../packages/cluster/src/admin/members/remove-node.ts";
import { ModelCluster } from "../../placement/model-cluster.ts";

const MIB = 2 ** 20;

function restartOf(cluster: ModelCluster, node: number): string {
  const { when, text } = judgeRestart(situationOf(cluster.view()), groupsOf(cluster.view()), node);
  return `${when}: ${text}`;
}

function clusterOf(zones: readonly string[], groups: number): ModelCluster {
  const load = { bytes: 100 * MIB, commandsPerSecond: 20 };
  return new ModelCluster({ zones, groups: Array.from({ length: groups }, () => load) });
}

test("`node list` shows dead and leaving nodes, and those that wait to be added, but no removed ones", () => {
  const cluster = clusterOf(["a", "b", "c", "", ""], 3);
  cluster.stop(cluster.nodes[1]!);
  cluster.nodes[2]!.state = "leaving";
  cluster.nodes[4]!.state = "removed";
  cluster.pass(1_000);
  const view = cluster.view();
  const endpoints = [
    { node: 1, endpoint: "ws://one" },
    { node: 7, endpoint: "ws://seven" },
    { node: 0, endpoint: "ws://unknown" },
  ];
  const rows = toNodeRows({ view, groups: groupsOf(view) }, endpoints);
  assert.deepEqual(
    rows.map(({ node, state, zone, replicas, endpoint }) => [node, state, zone, replicas, endpoint]),
    [
      [1, "up", "a", 1, "ws://one"],
      [2, "does not answer", "b", 2, ""],
      [3, "leaving", "c", 3, ""],
      [4, "up", "", 2, ""],
      [7, "waits to be added", "", 0, "ws://seven"],
    ],
  );
  assert.equal(rows[0]!.bytes, 100 * MIB);
  assert.equal(
    rows.reduce((sum, { leads }) => sum + leads, 0),
    3,
  );
});

test("neither nodes nor replicas are removed while no node reports, because the effect on the groups is unknown", () => {
  const whole = clusterOf(["", "", "", "", ""], 3).view();
  requireRemovable({ view: whole, groups: groupsOf(whole) }, 4, () => undefined);
  const view = { ...whole, nodes: whole.nodes.map((node) => ({ ...node, report: null })) };
  for (const allowsFewer of [false, true])
    assert.throws(
      () => requireRemovable({ view, groups: groupsOf(view) }, 4, allowsFewer ? () => undefined : refuseFewer),
      isPassingRefusal,
    );
  assert.throws(() => refuseFewerCopies(view, { replicas: 1 }, "Keep them"), isPassingRefusal);
});

test("the state of a group says what is missing, and how much of a copy has arrived", () => {
  const cluster = new ModelCluster({
    zones: ["", "", "", "", ""],
    groups: [{ bytes: 100e6, commandsPerSecond: 1 }],
    copiedPerMs: 1_000,
  });
  const stateOf = (): string => describeState(groupsOf(cluster.view())[0]!);
  assert.equal(stateOf(), "ok");
  cluster.stop(cluster.nodes[1]!);
  cluster.pass(1_000);
  assert.equal(stateOf(), "no replica runs on node 2");
  cluster.pass(400_000);
  cluster.control(30_000);
  assert.match(stateOf(), /^no replica runs on node 2; node \d gets its data \(30 %\)$/u);
  for (const node of cluster.nodes.slice(1)) cluster.stop(node);
  cluster.pass(1_000);
  assert.match(stateOf(), /^no leader; no replica runs on nodes 2, 3/u);
});

test("a node can be restarted if each of its groups has a quorum without it", () => {
  const cluster = clusterOf(["", "", ""], 2);
  assert.match(restartOf(cluster, 2), /^now: .*restart it now$/u);
  cluster.stop(cluster.nodes[2]!);
  cluster.pass(1_000);
  assert.match(restartOf(cluster, 2), /^later: Groups 2\D+3: .*no majority/u);
  assert.match(restartOf(cluster, 3), /^now/u);
});

test("a drain waits for an election that the node may win, but not for a group without a majority", () => {
  const cluster = clusterOf(["", "", ""], 1);
  const findLed = () =>
    findLedGroups(
      groupsOf(cluster.view()).map((group) => ({ ...group, leader: 0 })),
      1,
    );
  assert.deepEqual(findLed(), [2]);
  cluster.stop(cluster.nodes[1]!);
  cluster.stop(cluster.nodes[2]!);
  cluster.pass(1_000);
  assert.deepEqual(findLed(), []);
});

test("a group of two voters delays the restart of a node only until the other voter has all data", () => {
  const cluster = new ModelCluster({ zones: ["", ""], groups: [{ bytes: MIB, commandsPerSecond: 1 }], replicas: 2 });
  assert.match(restartOf(cluster, 1), /^now: .*writes will stop/u);
  cluster.stop(cluster.nodes[1]!);
  cluster.pass(1_000);
  assert.match(restartOf(cluster, 1), /^later: Group 2/u);
});

const STATUS: PlacementStatus = {
  node: 2,
  token: 9,
  planAgeMs: 3_200,
  problem: "",
  steps: [],
  notes: [],
  lastStep: null,
};
const STEP = { group: 5, why: "node 3 is drained: node 1 leads", ageMs: 130_000, refusal: "" };

test("`placement status` names steps, refusals, problems and what waits", () => {
  assert.deepEqual(describeStatus(STATUS), [
    "node 2 controls the placement; its last plan is 3.2 s old",
    "nothing has to move",
  ]);
  const notes = [{ text: "no leader reports, so nothing is done", groups: [7, 8] }];
  const busy = { ...STATUS, problem: "no quorum", steps: [STEP, { ...STEP, refusal: "it does not lead" }], notes };
  assert.deepEqual(describeStatus(busy).slice(1), [
    "the last attempt failed: no quorum",
    "group 5: node 3 is drained: node 1 leads",
    "group 5: node 3 is drained: node 1 leads (not carried out: it does not lead)",
    "Groups 7, 8: no leader reports, so nothing is done",
  ]);
  assert.match(describeStatus(null)[0]!, /^no node controls the placement now/u);
});

test("`placement explain` says where a group is, and why", () => {
  const [group] = groupsOf(clusterOf(["", "", ""], 1).view());
  assert.deepEqual(explainGroup(group!, STEP, ["a new replica is ready"]), [
    "group 2: node 1 leads; voters on nodes 1, 2, 3; ok",
    "2 min 10 s ago: node 3 is drained: node 1 leads",
    "now: a new replica is ready",
  ]);
});

test("a node that is added gets no vote, and one with a new disk keeps its role", () => {
  const member = (node: number, incarnation = 1): Members["voters"][number] => ({ node, incarnation, zone: 0 });
  const members: Members = { voters: [member(1), member(3)], nonVoters: [member(5)], quorum: MAJORITY, leaseMs: 0 };
  assert.equal(withDisk(members, { node: 3, incarnation: 1 }, 0), null);
  assert.deepEqual(withDisk(members, { node: 4, incarnation: 8 }, 0)?.nonVoters, [member(4, 8), member(5)]);
  assert.deepEqual(withDisk(members, { node: 3, incarnation: 8 }, 0), {
    ...members,
    voters: [member(1), member(3, 8)],
  });
  assert.deepEqual(withDisk(members, { node: 5, incarnation: 8 }, 0), { ...members, nonVoters: [member(5, 8)] });
});

test("a new disk gets the vote of the lost one even if the leader has changed after the first step", () => {
  const member = (node: number, incarnation = 1): Members["voters"][number] => ({ node, incarnation, zone: 0 });
  const members: Members = {
    voters: [member(1), member(2)],
    nonVoters: [member(3, 8)],
    quorum: MAJORITY,
    leaseMs: 0,
  };
  const disk = { node: 3, incarnation: 8 };
  const voters = [member(1), member(2), member(3, 8)];
  assert.deepEqual(withDisk(members, disk, 3), { ...members, voters, nonVoters: [] });
  assert.equal(withDisk({ ...members, voters, nonVoters: [] }, disk, 3), null);
  // Another node has got the vote in the meantime.
  assert.equal(withDisk({ ...members, voters: [member(1), member(2), member(4)] }, disk, 3), null);
});
