import assert from "node:assert/strict";
import { test } from "node:test";
import { createClusterMembers, NodeAccess } from "@quorate/cluster";
import { releaseTest } from "../../../abridged.ts";
import { startCluster } from "../../virtual-cluster.ts";

const GROUPS = [1, 2, 3];

async function start(t, nodes = 3) {
  const cluster = await startCluster(t, { nodes, limitMs: 900_000 });
  const { world } = cluster;
  const quorate = cluster.connect();
  await quorate.log("sales").append("A1");
  const clock = {
    nowMs: () => world.nowMs,
    after(ms: number, run: () => void) {
      let isCancelled = false;
      void world.sleep(ms).then(() => isCancelled || run());
      return () => void (isCancelled = true);
    },
  };
  const ended = new AbortController();
  const members = createClusterMembers({ quorate, clock, self: 1, ended: ended.signal, warn: () => undefined });
  const assertVoters = async (expected: readonly number[], groups = GROUPS) => {
    for (const group of groups) {
      const { voters } = (await cluster.leader(group)).replica(group)!.state().membership.members;
      assert.deepEqual(
        voters.map(({ node, incarnation }) => [node, incarnation]),
        expected.map((node) => [node, cluster.node(node).incarnation]),
        `the voters of group ${group}`,
      );
    }
    assert.equal((await cluster.connect().log("sales").read())[0]!.value, "A1");
  };
  const join = () => cluster.addMachine().start({ join: true });
  return { cluster, world, members, ended, assertVoters, join };
}

test("once `replace` has resolved, the next node may lose its disk", async (t) => {
  const { cluster, members, assertVoters } = await start(t);
  for (const node of cluster.nodes) {
    node.kill();
    node.wipe();
    await node.start({ join: true });
    await members.replace(node.id);
    await assertVoters([1, 2, 3]);
  }
  await members.replace(3);
});

test("two nodes that are added at the same time both get a copy of every group", async (t) => {
  const { members, join, assertVoters } = await start(t, 1);
  await Promise.all([join(), join()]);
  await Promise.all([members.add(2), members.add(3)]);
  await assertVoters([1, 2, 3]);
});

releaseTest("a cluster grows from one node to three, one by one", async (t) => {
  const { members, join, assertVoters } = await start(t, 1);
  for (const id of [2, 3]) await join().then(() => members.add(id));
  await assertVoters([1, 2, 3]);
});

for (const state of ["running", "dead"]) {
  test(`a new node takes the place of a ${state} leader, whose removal can be repeated`, async (t) => {
    const { cluster, members, join, assertVoters } = await start(t);
    const old = await cluster.leader();
    if (state === "dead") old.kill();
    await join();
    await members.add(4);
    await members.remove(old.id);
    await assertVoters(cluster.others(old).map(({ id }) => id));
    await members.remove(old.id);
  });
}

test("`remove` moves the replicas of a node that has left the main group and is not drained, as after its restart", async (t) => {
  const { cluster, world, members, join, assertVoters } = await start(t);
  await join();
  await members.add(4);
  const leader = await cluster.leader();
  const { id } = cluster.others(leader)[0]!;
  const mainGroupOnly = new NodeAccess(cluster.connect().client);
  await mainGroupOnly.changeMembers(leader.endpoint, { action: "remove", node: id, force: false });
  await world.until(() => leader.replica()!.state().membership.members.voters.length === 3);
  await members.remove(id, { timeoutMs: 20_000 });
  await assertVoters([1, 2, 3, 4].filter((each) => each !== id));
});

test("a removal that weakens the cluster needs consent, and one that stops it is refused", async (t) => {
  const { cluster, world, members, assertVoters } = await start(t);
  await assert.rejects(members.remove(3), { outcome: "not-applied", message: /3 voters to 2.*allowFewer/u });
  cluster.node(2).kill();
  await world.sleep(2_000);
  await assert.rejects(members.remove(3, { allowFewer: true }), /no answer now from node 2/u);
  await members.remove(2, { allowFewer: true });
  await assertVoters([1, 3]);
});

test("of two removals at the same time, the one that would weaken the cluster is refused", async (t) => {
  const { members, join } = await start(t);
  await join();
  await members.add(4);
  const results = await Promise.allSettled([members.remove(3), members.remove(4)]);
  assert.match(results.map((result) => result.reason?.message ?? "").join(""), /^nothing was changed.*3 voters to 2/u);
});

test("`handOver` moves the leadership to a voter, or away from this node", async (t) => {
  const { cluster, members } = await start(t);
  for (const id of [2, 1, 1]) {
    await members.handOver(id);
    assert.equal((await cluster.leader()).id, id);
  }
  await members.handOver();
  assert.notEqual((await members.list()).find(({ state }) => state === "leader")!.node, 1);
  await assert.rejects(members.handOver(9), /node 9 is not another voter/u);
});

test("a call that has ended says why, and requests nothing more", async (t) => {
  const { world, members, ended, join, assertVoters } = await start(t);
  await assert.rejects(members.add("4" as never), { code: "BAD_OPTION" });
  await assert.rejects(members.add(4, { timeoutMs: 1_000 }), { code: "DEADLINE", message: /node 4 does not answer/u });
  await assert.rejects(members.add(4, { signal: AbortSignal.abort() }), { code: "ABORTED", outcome: "not-applied" });
  void world.sleep(500).then(() => ended.abort());
  await assert.rejects(members.add(4), { code: "CLOSED" });
  await join();
  await world.sleep(3_000);
  await assertVoters([1, 2, 3], [1]);
});
