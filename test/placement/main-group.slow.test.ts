import assert from "node:assert/strict";
import { test } from "node:test";
import { diskOf, ModelCluster, type ModelGroup, type ModelNode } from "./model-cluster.ts";

const MINUTE = 60_000;
const GROUPS = Array.from({ length: 9 }, () => ({ bytes: 50e6, commandsPerSecond: 50 }));

test("if a voter of group 1 dies or leaves, a non-voter in a zone without other voters gets its vote", () => {
  for (const isLeaving of [false, true]) {
    const cluster = new ModelCluster({ zones: ["a", "b", "c", "a", "b", "c"], groups: GROUPS, firstGroup: 1 });
    const [main] = cluster.groups as [ModelGroup];
    main.members = { ...main.members, nonVoters: cluster.nodes.slice(3).map((node) => cluster.memberOf(node)) };
    cluster.settle();
    const third = cluster.nodes[2]!;
    if (isLeaving) third.state = "leaving";
    else cluster.stop(third);
    cluster.settle();
    assert.deepEqual(
      main.members.voters.map(({ node }) => node),
      [1, 2, 6],
    );
  }
});

test("a vote of group 1 moves back to a zone without other voters once a node runs there again", () => {
  const cluster = new ModelCluster({ zones: ["a", "b", "c", "a"], groups: GROUPS, firstGroup: 1 });
  const [main] = cluster.groups as [ModelGroup];
  const [, , third, fourth] = cluster.nodes as [ModelNode, ModelNode, ModelNode, ModelNode];
  main.members = { ...main.members, nonVoters: [cluster.memberOf(fourth)] };
  cluster.settle();
  cluster.stop(third);
  cluster.settle();
  const votersOf = (): readonly number[] => main.members.voters.map(({ node }) => node);
  assert.deepEqual(votersOf(), [1, 2, 4]);
  cluster.start(third);
  cluster.control(30_000);
  assert.deepEqual(votersOf(), [1, 2, 4], "the node may fail again");
  cluster.settle();
  const zones = votersOf().map((node) => cluster.nodes[node - 1]!.zone);
  assert.deepEqual(zones.sort(), ["a", "b", "c"]);
  assert.equal(main.members.nonVoters.length, 1, "every node stays a member");
});

test("no vote of group 1 moves because of zones until all nodes have one", () => {
  const cluster = new ModelCluster({ zones: ["a", "a", "b", ""], groups: GROUPS, firstGroup: 1 });
  const [main] = cluster.groups as [ModelGroup];
  const fourth = cluster.nodes[3]!;
  main.members = { ...main.members, nonVoters: [cluster.memberOf(fourth)] };
  const before = main.members;
  cluster.settle();
  assert.deepEqual(main.members, before);
});

test("if the replacement of a disk is interrupted after group 1 has lost a vote, the new disk gets it", () => {
  const cluster = new ModelCluster({ zones: ["", "", "", ""], groups: GROUPS, firstGroup: 1 });
  const [main] = cluster.groups as [ModelGroup];
  const [first, second, third] = cluster.nodes as [ModelNode, ModelNode, ModelNode];
  cluster.settle();
  cluster.wipe(third);
  cluster.replaceDisk(third);
  const voters = [first, second].map((node) => cluster.memberOf(node));
  main.members = { ...main.members, voters, nonVoters: [cluster.memberOf(third)] };
  cluster.settle();
  assert.deepEqual(main.members.voters, [...voters, cluster.memberOf(third)]);
});

test("a new disk that votes in group 1 gets the replicas of the lost one without waiting for a minute", () => {
  const cluster = new ModelCluster({ zones: ["", "", ""], groups: GROUPS.slice(0, 2), firstGroup: 1 });
  const [main, keyed] = cluster.groups as [ModelGroup, ModelGroup];
  const third = cluster.nodes[2]!;
  cluster.settle();
  cluster.wipe(third);
  cluster.replaceDisk(third);
  main.members = { ...main.members, voters: cluster.nodes.map((node) => cluster.memberOf(node)) };
  main.copied.set(diskOf(third), main.bytes);
  cluster.control(MINUTE - 10_000);
  assert.deepEqual(keyed.members.voters, main.members.voters);
});

test("if a node is removed while another one is dead, the dead one loses its vote in group 1, too", () => {
  const cluster = new ModelCluster({
    zones: ["", "", "", "", ""],
    groups: GROUPS.slice(0, 1),
    firstGroup: 1,
    replicas: 5,
  });
  const [main] = cluster.groups as [ModelGroup];
  const [, , , leaving, dead] = cluster.nodes as [ModelNode, ModelNode, ModelNode, ModelNode, ModelNode];
  cluster.replicas = 3;
  cluster.stop(dead);
  cluster.settle();
  assert.equal(main.members.voters.length, 5, "an operator chose this number");
  leaving.state = "leaving";
  cluster.settle();
  assert.deepEqual(
    main.members.voters.map(({ node }) => node),
    [1, 2, 3],
  );
  assert.deepEqual(main.members.nonVoters, [cluster.memberOf(dead)], "the dead node may return");
});

test("a second dead node is replaced although the first one still has a vote in group 1", () => {
  const cluster = new ModelCluster({ zones: ["", "", "", "", ""], groups: GROUPS, firstGroup: 1, replicas: 5 });
  const [main] = cluster.groups as [ModelGroup];
  cluster.replicas = 3;
  cluster.settle();
  for (const dead of cluster.nodes.slice(3)) {
    cluster.stop(dead);
    cluster.control(30 * MINUTE);
    assert.deepEqual(cluster.groupsOn(dead), [main]);
  }
  assert.equal(main.members.voters.length, 5);
});
