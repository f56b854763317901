import assert from "node:assert/strict";
import { test } from "node:test";
import { plan, type Step, type View } from "@quorate/placement";
import * as fc from "fast-check";
import { ModelCluster, type ModelGroup, type ModelNode } from "./model-cluster.ts";

const MINUTE = 60_000;

const groupsOf = (count: number): fc.Arbitrary<ConstructorParameters<typeof ModelCluster>[0]["groups"]> =>
  fc.array(
    fc.record({
      bytes: fc.integer({ min: 1e6, max: 200e6 }),
      commandsPerSecond: fc.integer({ min: 0, max: 200 }),
    }),
    { minLength: count, maxLength: count },
  );
const few = { numRuns: 20 };

/** Returns the bytes on each node, as a share of the mean. */
function sharesOf(cluster: ModelCluster): readonly number[] {
  const nodes = cluster.nodes.filter(({ state, isRunning }) => isRunning && state === "up");
  const bytes = nodes.map((node) => cluster.groupsOn(node).reduce((sum, group) => sum + group.bytes, 0));
  const mean = bytes.reduce((sum, each) => sum + each, 0) / bytes.length;
  return bytes.map((each) => each / mean);
}

function assertWhole(cluster: ModelCluster, voters: number = cluster.replicas): void {
  for (const { group, members } of cluster.groups) {
    assert.deepEqual([group, members.voters.length, members.nonVoters.length], [group, voters, 0]);
    for (const voter of members.voters)
      assert.ok(
        cluster.hasCaughtUp(
          cluster.groups.find((each) => each.group === group)!,
          voter,
        ),
      );
  }
}

function arrivalsOf(steps: readonly Step[]): number {
  return steps.filter(({ why }) => why.includes("gets a replica")).length;
}

test("the replicas of a dead node are made again on all others, none of which takes over 40 %", async () => {
  await fc.assert(
    fc.property(groupsOf(64), (groups) => {
      const cluster = new ModelCluster({ zones: ["", "", "", "", ""], groups });
      cluster.settle();
      const [dead, ...others] = cluster.nodes as [ModelNode, ...ModelNode[]];
      const lost = cluster.groupsOn(dead);
      const before = others.map((node) => new Set(cluster.groupsOn(node)));
      cluster.stop(dead);
      assert.equal(arrivalsOf(cluster.control(4 * MINUTE)), 0, "nothing is copied while the node may return");
      cluster.control(15 * MINUTE);
      assertWhole(cluster);
      assert.equal(cluster.groupsOn(dead).length, 0);
      for (const [index, node] of others.entries()) {
        const taken = lost.filter((group) => cluster.groupsOn(node).includes(group) && !before[index]!.has(group));
        assert.ok(
          taken.length > 0 && taken.length <= 0.4 * lost.length,
          `node ${node.node}: ${taken.length} of ${lost.length}`,
        );
      }
    }),
    few,
  );
});

test("two empty nodes that join three full ones get 80 to 120 % of the mean, and then nothing moves", async () => {
  await fc.assert(
    fc.property(groupsOf(64), (groups) => {
      const cluster = new ModelCluster({ zones: ["", "", ""], groups });
      cluster.settle();
      cluster.join();
      cluster.join();
      cluster.settle();
      assertWhole(cluster);
      for (const share of sharesOf(cluster)) assert.ok(share >= 0.8 && share <= 1.2, sharesOf(cluster).join(" "));
    }),
    few,
  );
});

test("new nodes also get their part if no group has a snapshot yet, so that nodes report no sizes", () => {
  for (const bytes of [8e6, 60e6]) {
    const groups = Array.from({ length: 64 }, () => ({ bytes, commandsPerSecond: 0 }));
    const cluster = new ModelCluster({ zones: ["", "", ""], groups });
    cluster.join();
    cluster.join();
    cluster.settle();
    for (const share of sharesOf(cluster)) assert.ok(share >= 0.8 && share <= 1.2, sharesOf(cluster).join(" "));
  }
});

const EVEN = Array.from({ length: 12 }, (_, index) => ({ bytes: 50e6 + index * 1e6, commandsPerSecond: 50 + index }));

function settled(zones: readonly string[], replicas = 3): ModelCluster {
  const cluster = new ModelCluster({ zones, groups: EVEN, replicas });
  cluster.settle();
  return cluster;
}

test("the replicas of a disk that may have forgotten promises are made again on other nodes", async () => {
  await fc.assert(
    fc.property(groupsOf(20), (groups) => {
      const cluster = new ModelCluster({ zones: ["", "", "", "", ""], groups });
      cluster.settle();
      const damaged = cluster.nodes[1]!;
      cluster.stop(damaged);
      cluster.control(10_000);
      cluster.start(damaged);
      damaged.hasLostPromises = true;
      cluster.control(15 * MINUTE);
      assertWhole(cluster);
      assert.equal(cluster.groupsOn(damaged).length, 0);
      assert.deepEqual(cluster.control(15 * MINUTE), []);
    }),
    few,
  );
});

test("if a third of the nodes is silent, or a whole zone, no replica is made, however long it lasts", () => {
  const outages: readonly (readonly [zones: readonly string[], silent: readonly number[]])[] = [
    [
      ["", "", "", "", "", ""],
      [2, 5],
    ],
    [
      ["a", "b", "c", "a", "b", "c", "a", "b", "c", "a"],
      [2, 5, 8],
    ],
  ];
  for (const [zones, silent] of outages) {
    const cluster = settled(zones);
    for (const node of silent) cluster.nodes[node - 1]!.side = 1;
    assert.equal(arrivalsOf(cluster.control(60 * MINUTE)), 0);
    assert.match(
      cluster.notes(),
      /No replicas are made, because (?:2 of 6 nodes are silent or crash|all nodes in zone "b" are silent)/u,
    );
    const before = cluster.groups.map(({ members }) => members);
    for (const node of cluster.nodes) node.side = 0;
    cluster.settle();
    assert.deepEqual(
      cluster.groups.map(({ members }) => members),
      before,
    );
  }
});

test("the nodes that did not survive an outage are replaced once an operator removes them", () => {
  const cluster = settled(["", "", "", "", "", ""]);
  const dead = cluster.nodes.slice(4);
  for (const node of dead) cluster.stop(node);
  cluster.control(20 * MINUTE);
  for (const node of dead) node.state = "leaving";
  cluster.settle();
  const living = cluster.groups.filter(({ leader }) => leader !== 0);
  assert.ok(living.length >= 8);
  for (const { members } of living)
    assert.ok(members.voters.length === 3 && members.voters.every(({ node }) => node <= 4));
});

test("a process that started after a node had died does not delay its repair, however often it restarts", () => {
  const cluster = settled(["", "", "", "", ""]);
  cluster.stop(cluster.nodes[0]!);
  const restarting = cluster.nodes[1]!;
  for (let minute = 0; minute < 20; minute++) {
    cluster.stop(restarting);
    cluster.pass(2_000);
    cluster.start(restarting);
    cluster.control(MINUTE);
  }
  cluster.control(10 * MINUTE);
  assertWhole(cluster);
});

test("a replica that takes longer to copy than dead nodes have to return is copied only once", () => {
  const cluster = new ModelCluster({ zones: ["", "", "", ""], groups: EVEN.slice(0, 1), copiedPerMs: 50 });
  cluster.stop(cluster.nodes[1]!);
  const steps = cluster.control(30 * MINUTE);
  assert.deepEqual([arrivalsOf(steps), steps.length], [1, 2], steps.map(({ why }) => why).join("; "));
  assertWhole(cluster);
});

test("a node that returns while its replicas are being made again keeps the rest", () => {
  const cluster = new ModelCluster({ zones: ["", "", "", "", ""], groups: EVEN, copiedPerMs: 500 });
  cluster.settle();
  const [node] = cluster.nodes as [ModelNode];
  const before = cluster.groupsOn(node).length;
  cluster.stop(node);
  cluster.control(6 * MINUTE);
  cluster.start(node);
  assert.ok(cluster.groupsOn(node).length > before / 2);
  cluster.settle();
  assertWhole(cluster);
});

test("a drained node leads nothing after one round, and leads again after its restart", () => {
  for (const index of [0, 1, 2]) {
    const cluster = settled(["", "", ""]);
    const node = cluster.nodes[index]!;
    node.state = "drained";
    cluster.control(5_000);
    assert.ok(cluster.groups.every(({ leader }) => leader !== node.node && leader !== 0));
    cluster.stop(node);
    cluster.control(30_000);
    cluster.start(node);
    assert.equal(arrivalsOf(cluster.control(10 * MINUTE)), 0, "a restart copies no data");
    assert.equal(cluster.groups.filter(({ leader }) => leader === node.node).length, 4);
  }
});

test("a leaving node is emptied, but not if no other node can take its replicas", () => {
  const cluster = settled(["", "", ""]);
  const [leaving] = cluster.nodes as [ModelNode];
  leaving.state = "leaving";
  cluster.settle();
  assertWhole(cluster);
  assert.match(cluster.notes(), /node 1 is leaving, and no other node can take its replica/u);
  cluster.join();
  cluster.settle();
  assertWhole(cluster);
  assert.equal(cluster.groupsOn(leaving).length, 0);
});

test("a node that lost its disk gets its replicas again as soon as an operator has replaced the disk", () => {
  const cluster = settled(["", "", ""]);
  const [, , node] = cluster.nodes as [ModelNode, ModelNode, ModelNode];
  cluster.wipe(node);
  const isChange = ({ kind }: Step): boolean => kind === "change";
  assert.equal(cluster.control(60 * MINUTE).filter(isChange).length, 0, "the old disk may return");
  cluster.replaceDisk(node);
  cluster.control(2 * MINUTE);
  assertWhole(cluster);
});

test("a node whose disk was replaced right after its start gets its replicas within two minutes", () => {
  const cluster = settled(["", "", ""]);
  const [, , node] = cluster.nodes as [ModelNode, ModelNode, ModelNode];
  cluster.wipe(node);
  cluster.replaceDisk(node);
  cluster.control(2 * MINUTE);
  assertWhole(cluster);
});

test("the number of voters follows the setting, and even numbers are avoided", () => {
  const cluster = settled(["", "", "", ""]);
  cluster.replicas = 5;
  cluster.settle();
  assertWhole(cluster, 3);
  cluster.join();
  cluster.settle();
  assertWhole(cluster, 5);
  for (const replicas of [3, 1, 3]) {
    cluster.replicas = replicas;
    cluster.settle();
    assertWhole(cluster);
  }
});

test("replicas of groups with a single voter move too, although that voter leads", () => {
  const cluster = settled(["", ""], 1);
  cluster.join();
  cluster.settle();
  assertWhole(cluster, 1);
  for (const share of sharesOf(cluster)) assert.ok(share > 0.7, sharesOf(cluster).join(" "));
});

test("replicas move to different zones once there are enough, and not before all nodes have a zone", () => {
  const cluster = settled(["", "", "", "", "", ""]);
  const zones = ["a", "a", "b", "b", "c", "c"];
  for (const [index, zone] of zones.entries()) {
    assert.equal(arrivalsOf(cluster.control(10 * MINUTE)), 0);
    cluster.nodes[index]!.zone = zone;
  }
  cluster.settle();
  for (const { members } of cluster.groups)
    assert.equal(new Set(members.voters.map(({ node }) => zones[node - 1])).size, 3);
});

test("zones of different sizes do not make replicas go to and fro", () => {
  const cluster = settled(["a", "b", "c", "c", "c", "c", "c"]);
  assertWhole(cluster);
  for (const { members } of cluster.groups)
    assert.deepEqual(
      members.voters.slice(0, 2).map(({ node }) => node),
      [1, 2],
    );
});

/** Changes the load of each group by up to `part`, up or down. */
function disturb(groups: readonly ModelGroup[], round: number, part: number): void {
  for (const group of groups) {
    const { bytes, commandsPerSecond } = EVEN[group.group - 2]!;
    const wave = Math.sin(round * (1 + group.group / 7)) * part;
    group.commandsPerSecond = commandsPerSecond * (1 + wave);
    group.bytes = bytes * (1 + wave / 2);
    for (const disk of group.copied.keys()) if (group.copied.get(disk)! > 0) group.copied.set(disk, group.bytes);
  }
}

test("leaders and replicas stay where they are while the load of each group goes up and down by a fifth", () => {
  const cluster = settled(["", "", "", ""]);
  const before = cluster.done.length;
  for (let round = 0; round < 2_000; round++) {
    disturb(cluster.groups, round, 0.2);
    cluster.control(5_000);
  }
  assert.ok(
    cluster.done.length - before <= 2,
    cluster.done
      .slice(before)
      .map(([, { why }]) => why)
      .join("; "),
  );
});

test("however the load changes, the leader of a group is not moved twice within a minute", () => {
  const cluster = settled(["", "", "", ""]);
  const movedMs = new Map<number, number>();
  const from = cluster.done.length;
  for (let round = 0; round < 500; round++) {
    for (const group of cluster.groups) group.commandsPerSecond = (group.group * 7 + round) % 5 === 0 ? 5_000 : 0;
    cluster.control(5_000);
  }
  const moves = cluster.done.slice(from).filter(([, { kind }]) => kind === "hand-over");
  assert.ok(moves.length > 0);
  for (const [atMs, { group }] of moves) {
    assert.ok(atMs - (movedMs.get(group) ?? -Infinity) >= MINUTE);
    movedMs.set(group, atMs);
  }
});

test("a controller that dies after each single step is continued by the next one", () => {
  const cluster = settled(["", "", "", "", ""]);
  cluster.stop(cluster.nodes[4]!);
  cluster.nodes[3]!.state = "leaving";
  cluster.pass(6 * MINUTE);
  for (let round = 0; round < 300; round++) {
    const [first] = plan(cluster.view()).steps;
    if (first !== undefined) cluster.apply(first);
    cluster.pass(5_000);
  }
  assertWhole(cluster);
  assert.deepEqual(plan(cluster.view()).steps, []);
});

test("orders of a second controller with an old view do no harm, and delay nothing for long", async () => {
  await fc.assert(
    fc.property(groupsOf(12), fc.integer({ min: 1, max: 60 }), (groups, lag) => {
      const cluster = new ModelCluster({ zones: ["", "", "", "", ""], groups });
      cluster.stop(cluster.nodes[0]!);
      const views: View[] = [];
      for (let round = 0; round < 300; round++) {
        views.push(cluster.view());
        for (const view of [cluster.view(), views[Math.max(0, round - lag)]!])
          for (const step of plan(view).steps) cluster.apply(step);
        cluster.pass(5_000);
      }
      assertWhole(cluster);
      cluster.settle();
      assertWhole(cluster);
    }),
    few,
  );
});

test("reports of different ages do no harm either, and the cluster comes to rest as soon as the nodes do", async () => {
  await fc.assert(
    fc.property(groupsOf(12), fc.array(fc.nat(7), { minLength: 64, maxLength: 64 }), (groups, ages) => {
      const cluster = new ModelCluster({ zones: ["a", "b", "c", "a", "b", "c"], groups });
      cluster.nodes[0]!.state = "leaving";
      const views: View[] = [];
      const mixedView = (round: number): View => {
        const { replicas, nodes } = cluster.view();
        const reportOf = (index: number): View["nodes"][number]["report"] =>
          views[Math.max(0, round - ages[(round * 7 + index) % ages.length]!)]!.nodes[index]!.report;
        return { replicas, nodes: nodes.map((node, index) => ({ ...node, report: reportOf(index) })) };
      };
      for (let round = 0; round < 400; round++) {
        if (round === 50) cluster.stop(cluster.nodes[1]!);
        if (round === 60) cluster.start(cluster.nodes[1]!);
        views.push(cluster.view());
        for (const step of plan(mixedView(round)).steps) cluster.apply(step);
        cluster.pass(5_000);
      }
      assertWhole(cluster);
      const late = cluster.done.filter(([atMs]) => atMs > cluster.nowMs - 10 * MINUTE);
      assert.deepEqual(
        late.map(([, { why }]) => why),
        [],
      );
    }),
    few,
  );
});

test("group 1 gets new replicas only in place of dead and leaving ones, and keeps its number of voters", () => {
  const cluster = new ModelCluster({ zones: ["a", "a", "a"], groups: EVEN.slice(0, 4), firstGroup: 1 });
  const main = cluster.groups[0]!;
  const votersOf = (): readonly number[] => main.members.voters.map(({ node }) => node);
  cluster.replicas = 5;
  for (const zone of ["b", "c", "c"]) cluster.join(zone);
  cluster.settle();
  assert.deepEqual(votersOf(), [1, 2, 3]);
  cluster.stop(cluster.nodes[0]!);
  cluster.settle();
  assert.equal(votersOf().length, 3);
  assert.ok(!votersOf().includes(1));
  cluster.nodes[1]!.state = "leaving";
  cluster.settle();
  assert.equal(votersOf().length, 3);
  assert.ok(!votersOf().includes(2));
});

test("a non-voter that an operator added to group 1 stays, and serves as a replacement if one is needed", () => {
  const cluster = new ModelCluster({ zones: ["", "", "", "", ""], groups: EVEN.slice(0, 1), firstGroup: 1 });
  const [main] = cluster.groups as [ModelGroup];
  const standby = cluster.memberOf(cluster.nodes[4]!);
  main.members = { ...main.members, nonVoters: [standby] };
  cluster.settle();
  assert.deepEqual(main.members.nonVoters, [standby]);
  cluster.stop(cluster.nodes[0]!);
  assert.equal(arrivalsOf(cluster.control(10 * MINUTE)), 0);
  assert.deepEqual(
    main.members.voters.map(({ node }) => node),
    [2, 3, 5],
  );
});

test("a voter of group 1 that was dead for long and returns is still a member, and gets replicas again", () => {
  const cluster = new ModelCluster({ zones: ["", "", "", ""], groups: EVEN.slice(0, 8), firstGroup: 1 });
  const [main] = cluster.groups as [ModelGroup];
  const [dead, , , standby] = cluster.nodes as [ModelNode, ModelNode, ModelNode, ModelNode];
  main.members = { ...main.members, nonVoters: [cluster.memberOf(standby)] };
  cluster.settle();
  cluster.stop(dead);
  cluster.control(30 * MINUTE);
  assert.deepEqual(main.members.nonVoters, [cluster.memberOf(dead)]);
  assert.deepEqual(cluster.groupsOn(dead), [main]);
  cluster.start(dead);
  cluster.settle();
  assert.ok(cluster.groupsOn(dead).length > 3, `${cluster.groupsOn(dead).length} groups`);
});

test("a node that dies later is replaced although another one has been dead for long", () => {
  const cluster = new ModelCluster({ zones: ["", "", "", "", "", ""], groups: EVEN.slice(0, 12), firstGroup: 1 });
  const [main] = cluster.groups as [ModelGroup];
  const others = cluster.nodes.filter(({ node }) => main.members.voters.every((voter) => voter.node !== node));
  main.members = { ...main.members, nonVoters: others.map((node) => cluster.memberOf(node)) };
  for (const dead of others.slice(0, 2)) {
    cluster.stop(dead);
    cluster.control(30 * MINUTE);
    assert.deepEqual(cluster.groupsOn(dead), [main]);
  }
});
