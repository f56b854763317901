import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { failReplica, fromReducer } from "@quorate/machine";
import { startCluster } from "./virtual-cluster.ts";

function fillDisk(): never {
  throw Object.assign(new Error("no space"), { code: "ENOSPC", syscall: "write" });
}

/** Starts a counter that calls `fail` on the nodes in `failing`, and adds 1. */
async function startCounter(t: TestContext, fail: () => never, nodes = 3) {
  const failing = new Set<number>();
  const counterOf = (id: number) =>
    fromReducer({
      name: "counter",
      version: 1,
      initial: 0,
      apply: (sum: number, add: number) => (failing.has(id) ? fail() : [sum + add, sum + add]),
    });
  const cluster = await startCluster(t, { nodes, perNode: ({ id }) => ({ machines: [counterOf(id)] }) });
  const counter = cluster.connect().machine(counterOf(0));
  await counter.call(1);
  const converge = () =>
    cluster.world.until(() => {
      const states = cluster.nodes.map((node) => node.replica()!.state());
      return states.every(({ halt, digest }) => halt === null && digest === states[0]!.digest);
    });
  await converge();
  return { cluster, counter, failing, converge };
}

for (const [what, fail] of Object.entries({ ENOSPC: fillDisk, failReplica: () => failReplica("no space") })) {
  test(`after ${what} on the leader alone, the caller gets the true result, and the replica recovers`, async (t) => {
    const { cluster, counter, failing, converge } = await startCounter(t, fail);
    const leader = await cluster.leader();
    failing.add(leader.id);
    for (const sum of [11, 21, 31]) assert.equal(await counter.call(10), sum);
    await converge();
    assert.deepEqual(new Set(leader.errors.map(({ code }) => code)), new Set(["OUT_OF_RESOURCES"]));
    assert.match(leader.errors[0]!.message, /apply of machine "counter".*no space/u);
  });
}

test("a command that fails on all replicas is never applied, not even by a replay", async (t) => {
  const { cluster, counter, failing } = await startCounter(t, fillDisk);
  for (const { id } of cluster.nodes) failing.add(id);
  await assert.rejects(counter.call(10), { code: "MACHINE_FAULT" });
  failing.clear();
  for (const node of cluster.nodes) node.kill();
  await cluster.start();
  assert.equal(await counter.call(1), 2);
});

test("while the only replica that could apply a command is down, the outcome is unknown, and the halt says why", async (t) => {
  const { cluster, counter, failing, converge } = await startCounter(t, fillDisk);
  const leader = await cluster.leader();
  const down = cluster.others(leader)[0]!;
  down.kill();
  for (const { id } of cluster.others(down)) failing.add(id);
  await assert.rejects(counter.call(10), { outcome: "unknown" });
  assert.match(leader.replica()!.state().halt!.message, /is halted.*no space/u);
  await down.start();
  await converge();
  assert.equal(await counter.read(), 11);
});

test("an acknowledged command that fails in a replay is retried, and not skipped", async (t) => {
  const { cluster, counter, failing, converge } = await startCounter(t, fillDisk, 1);
  const node = cluster.node(1);
  node.kill();
  failing.add(1);
  await node.start();
  await cluster.world.until(() => node.replica()!.state().halt !== null);
  failing.clear();
  await converge();
  assert.equal(await counter.read(), 1);
});
