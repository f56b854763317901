/** A program adds and removes members with `client.changeMembers`, and stops each removed node at once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { NodeAccess } from "@quorate/cluster";
import { sampleRows } from "../abridged.ts";
import { startCluster, type VirtualNode } from "./virtual-cluster.ts";

const KEYED_GROUPS = [2, 3];

async function start(t, nodes: number) {
  const cluster = await startCluster(t, { nodes });
  const { world } = cluster;
  const q = cluster.connect();
  await q.log("sales").append("A1");
  const membersOf = async (group: number) => (await cluster.leader(group)).replica(group)!.state().membership.members;
  const votersOf = async (group: number) => (await membersOf(group)).voters.map(({ node }) => node);
  const ask = async (action: "add" | "remove", node: number, force = false) => {
    const operator = cluster.connect();
    try {
      await operator.client.changeMembers((await cluster.leader()).endpoint, { action, node, force });
    } finally {
      await operator.close();
    }
  };
  const untilVoters = async (group: number, expected: readonly number[]) => {
    // A killed node may hold the lock of the placement controller for 30 s. A repair would take five minutes.
    const endMs = world.nowMs + 60_000;
    while (world.nowMs < endMs && (await votersOf(group)).join() !== expected.join()) await world.sleep(100);
    assert.deepEqual(await votersOf(group), expected, `the voters of group ${group}`);
  };
  const remove = async (node: VirtualNode) => {
    let refusal: unknown;
    for (const endMs = world.nowMs + 60_000; (await votersOf(1)).includes(node.id); await world.sleep(100)) {
      assert.ok(world.nowMs < endMs, String(refusal));
      await ask("remove", node.id).catch((error) => (refusal = error));
    }
  };
  const stateOf = async (id: number) =>
    (await q.machine(catalogMachine).read(null)).nodes.find(({ node }) => node === id)!.state;
  return { cluster, world, q, votersOf, untilVoters, ask, remove, stateOf };
}

// A positive number adds that node, and a negative one removes it.
for (const { what, nodes, changes, end, voters } of sampleRows(
  [
    { what: "two machines are replaced", nodes: 3, changes: [4, -1, 5, -2], end: "stop", voters: [3, 4, 5] },
    { what: "all are replaced at once", nodes: 3, changes: [4, 5, 6, -1, -2, -3], end: "kill", voters: [4, 5, 6] },
    { what: "each is removed first", nodes: 3, changes: [-1, 4, -2, 5], end: "stop", voters: [3, 4, 5] },
    { what: "the only machine is replaced", nodes: 1, changes: [2, -1], end: "kill", voters: [2] },
    { what: "five shrink to three", nodes: 5, changes: [-1, -2], end: "stop", voters: [3, 4, 5] },
    { what: "three shrink to two", nodes: 3, changes: [-1], end: "stop", voters: [2, 3] },
    { what: "three shrink to one", nodes: 3, changes: [-1, -2], end: "kill", voters: [3] },
  ] as const,
  2,
)) {
  test(`the keyed groups follow if ${what}`, async (t) => {
    const { cluster, untilVoters, remove } = await start(t, nodes);
    for (const change of changes) {
      if (change > 0) await cluster.join();
      else await remove(cluster.node(-change)).then(() => cluster.node(-change)[end]());
    }
    const log = cluster.connect().log("sales");
    await log.append("A2");
    assert.deepEqual(
      (await log.read()).map(({ value }) => value),
      ["A1", "A2"],
    );
    for (const group of KEYED_GROUPS) await untilVoters(group, voters);
  });
}

test("a removal that must wait says why, and completes without a further request", async (t) => {
  const { cluster, ask, untilVoters } = await start(t, 3);
  await ask("remove", 1);
  await untilVoters(1, [2, 3]);
  await ask("remove", 2);
  assert.match(String((await cluster.leader()).assembled.status().removalProblem), /node 2.*no majority/u);
  await untilVoters(1, [3]);
  for (const group of KEYED_GROUPS) await untilVoters(group, [3]);
});

test("a removal is refused if a keyed group depends on the node because another is down, unless it is forced", async (t) => {
  const { cluster, ask, untilVoters, stateOf, world } = await start(t, 3);
  for (let count = 0; count < 2; count++) await cluster.join();
  const [down, needed] = cluster.others(await cluster.leader());
  down!.kill();
  await world.sleep(1_000);
  await assert.rejects(ask("remove", needed!.id), {
    code: "BAD_OPTION",
    message: new RegExp(`Groups 2, 3 would have no majority without node ${needed!.id}.*node ${down!.id}`, "u"),
  });
  assert.equal(await stateOf(needed!.id), "up");
  await ask("remove", needed!.id, true);
  await untilVoters(
    1,
    cluster.others(needed!).map(({ id }) => id),
  );
});

test("a dead node is removed at once, and its replicas are replaced before a repair would be due", async (t) => {
  const { cluster, remove, untilVoters } = await start(t, 3);
  cluster.node(1).kill();
  await cluster.join();
  await remove(cluster.node(1));
  for (const group of KEYED_GROUPS) await untilVoters(group, [2, 3, 4]);
});

test("a removed node that keeps running gives up its replicas, and can be added again with its disk", async (t) => {
  const { cluster, world, remove, untilVoters, stateOf } = await start(t, 3);
  const node = cluster.node(1);
  await remove(node);
  await world.until(() => node.assembled.status().groups === 0);
  await world.sleep(15_000);
  await cluster.changeMembers("add", node);
  assert.equal(await stateOf(1), "up");
  for (const group of [1, ...KEYED_GROUPS]) await untilVoters(group, [1, 2, 3]);
});

test("`member remove` changes only the main group, and a later removal from code moves what it has left", async (t) => {
  const { cluster, q, remove, untilVoters, stateOf } = await start(t, 3);
  for (let count = 0; count < 2; count++) await cluster.join();
  const { endpoint } = await cluster.leader();
  const [first, second] = cluster.others(await cluster.leader());
  await new NodeAccess(q.client).changeMembers(endpoint, { action: "remove", node: first!.id, force: false });
  assert.equal(await stateOf(first!.id), "up");
  await remove(second!);
  for (const node of [first!, second!]) node.kill();
  const staying = cluster.others(first!, second!).map(({ id }) => id);
  for (const group of KEYED_GROUPS) await untilVoters(group, staying);
});
