import assert from "node:assert/strict";
import { test } from "node:test";
import { handOverAll } from "../../packages/cluster/src/hand-over.ts";
import { TestClock } from "../test-clock.ts";
import { startCluster } from "./virtual-cluster.ts";

/** A replica on node 1. */
function replicaOf(group: number, { role = "leader", voters = [1, 2, 3], refusing = [] as number[] } = {}) {
  const membership = { slot: 9, members: { voters: voters.map((node) => ({ node })) } };
  const replica = {
    offers: [] as number[],
    setLeader: (_leader: number): void => undefined,
    state: () => ({ group, role, membership }),
    followLeader: (changed: (leader: number) => void): void => void (replica.setLeader = changed),
    transferTo(node: number, done: (error: Error | null) => void): void {
      replica.offers.push(node);
      done(refusing.includes(node) ? new Error("refused") : null);
    },
  };
  return replica;
}

async function begin(...replicas: ReturnType<typeof replicaOf>[]) {
  const run = { clock: new TestClock(), hasEnded: false };
  void handOverAll(run.clock, 1, replicas as never, 1_000).then(() => (run.hasEnded = true));
  await run.clock.settle();
  return run;
}

test("the other voters share the groups, and the hand-over ends once this node leads none", async () => {
  const replicas = [replicaOf(2), replicaOf(3), replicaOf(4, { refusing: [2] })];
  const run = await begin(...replicas);
  assert.deepEqual(
    replicas.map(({ offers }) => offers),
    [[2], [3], [2, 3]],
  );
  for (const replica of replicas) {
    replica.setLeader(1);
    await run.clock.settle();
    assert.equal(run.hasEnded, false);
    replica.setLeader(replica.offers.at(-1)!);
  }
  await run.clock.settle();
  assert.deepEqual([run.hasEnded, run.clock.timers], [true, 0]);
});

test("a hand-over does not wait for a group that this node does not lead, or that nobody can take", async () => {
  const follower = replicaOf(1, { role: "follower" });
  const run = await begin(follower, replicaOf(2, { voters: [1] }), replicaOf(3, { refusing: [2, 3] }));
  assert.deepEqual([run.hasEnded, follower.offers], [true, []]);
});

test("a hand-over gives up at its time limit", async () => {
  const run = await begin(replicaOf(1));
  await run.clock.pass(999);
  assert.equal(run.hasEnded, false);
  await run.clock.pass(1);
  assert.equal(run.hasEnded, true);
});

test("a node that stops takes over from no leader, so nodes that stop together end at the same slot", async (t) => {
  const cluster = await startCluster(t);
  await cluster.connect().kv.put("key", "value");
  await cluster.world.sleep(1_000);
  const chosen = () => cluster.nodes.map((node) => node.replica()!.state().chosenTo);
  await Promise.all(cluster.nodes.map((node) => node.assembled.handOver()));
  const before = chosen();
  await cluster.world.sleep(100);
  assert.deepEqual(
    [chosen(), cluster.nodes.some((node) => node.replica()!.state().role === "leader")],
    [before, false],
  );
});
