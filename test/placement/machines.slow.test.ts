/** Three machines with four nodes each, in the model of the placement. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ModelCluster, type ModelNode } from "./model-cluster.ts";

const LONG_MS = 450_000;
const ROUND_MS = 15_000;

function start(keyedGroups: number) {
  const cluster = new ModelCluster({
    zones: "abcabcabcabc".split(""),
    groups: Array.from({ length: 1 + keyedGroups }, () => ({ bytes: 1e6, commandsPerSecond: 10 })),
    firstGroup: 1,
  });
  const main = cluster.groups[0]!;
  main.members = { ...main.members, nonVoters: cluster.nodes.slice(3).map((node) => cluster.memberOf(node)) };
  cluster.pass(ROUND_MS);
  cluster.control(LONG_MS, ROUND_MS);
  const run = (ms: number): void => {
    for (const step of cluster.control(ms, ROUND_MS)) {
      if (step.kind !== "change") continue;
      const zones = step.target.voters.map(({ node }) => cluster.nodes[node - 1]!.zone);
      assert.equal(new Set(zones).size, zones.length, `group ${step.group}: ${step.why}`);
    }
  };
  const assertWhole = (): void => {
    for (const group of cluster.groups)
      assert.equal(
        group.members.voters.filter((voter) => cluster.hasCaughtUp(group, voter)).length,
        3,
        cluster.notes(),
      );
  };
  return { cluster, machine: cluster.nodes.filter(({ zone }) => zone === "a"), run, assertWhole };
}

for (const groups of [0, 4, 12])
  test(`with ${groups} keyed groups, no vote leaves a machine that is long away, and whose nodes return one by one`, () => {
    const { cluster, machine, run, assertWhole } = start(groups);
    for (const node of machine) cluster.stop(node);
    run(LONG_MS);
    for (const node of machine.toReversed()) {
      cluster.start(node);
      run(3 * ROUND_MS);
    }
    run(LONG_MS);
    assertWhole();
  });

test("no vote leaves a machine that has lost its disk, however slowly its nodes are added again", () => {
  const { cluster, machine, run, assertWhole } = start(4);
  const main = cluster.groups[0]!;
  for (const node of machine) cluster.wipe(node);
  run(LONG_MS);
  for (const node of machine) {
    // The first step of `quorate node add`.
    const isOther = (member: Pick<ModelNode, "node">): boolean => member.node !== node.node;
    const nonVoters = [...main.members.nonVoters.filter(isOther), cluster.memberOf(node)];
    nonVoters.sort((one, other) => one.node - other.node);
    main.members = { ...main.members, voters: main.members.voters.filter(isOther), nonVoters };
    cluster.replaceDisk(node);
    run(3 * ROUND_MS);
  }
  run(LONG_MS);
  assertWhole();
});

test("the votes of a dead node stay on its machine, also if that has just restarted", () => {
  const { cluster, machine, run, assertWhole } = start(4);
  for (const node of machine) cluster.stop(node);
  run(LONG_MS);
  for (const node of machine.slice(1)) cluster.start(node);
  run(ROUND_MS);
  assert.match(cluster.notes(), /waits for node 4, which is in a better zone/u);
  run(LONG_MS);
  assertWhole();
});

test("the groups get three voters on two machines once an operator removes the third", () => {
  const { cluster, machine, assertWhole } = start(4);
  for (const node of machine) {
    cluster.stop(node);
    node.state = "leaving";
  }
  cluster.control(LONG_MS, ROUND_MS);
  assertWhole();
});

test("a copy in a crowded zone does not prevent the repair on a disk that was replaced meanwhile", () => {
  const groups = Array.from({ length: 12 }, (_, index) => ({ bytes: (1 + index) * 1e8, commandsPerSecond: 10 }));
  const cluster = new ModelCluster({ zones: "bbba".split(""), groups, copiedPerMs: 5_000 });
  cluster.wipe(cluster.nodes[3]!);
  cluster.control(LONG_MS, ROUND_MS);
  cluster.replaceDisk(cluster.nodes[3]!);
  cluster.settle();
  for (const group of cluster.groups)
    assert.equal(group.members.voters.filter((voter) => cluster.hasCaughtUp(group, voter)).length, 3);
});
