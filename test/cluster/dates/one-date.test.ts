import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { createCluster } from "../virtual-cluster.ts";

const DAY_MS = 86_400_000;
/** None of these machines says `dates: true`. */
const fields = {
  version: 1,
  initial: 0,
  commands: { now: (state) => [state, Date.now()], ping: (state) => [state, "pong"] },
};
const clock = fromReducer({ name: "clock", ...fields });
const clocks = keyed(fromReducer({ name: "clocks", ...fields }));
const started = fromReducer({
  name: "started",
  version: 1,
  initial: null,
  apply: (startedMs) => [startedMs, startedMs],
  timer: { dueMs: (startedMs) => (startedMs === null ? 0 : Infinity), fire: () => Date.now() },
});

/** @param aheadMs - for each node, how far its clock is ahead from the start. */
async function start(t, aheadMs: readonly number[]) {
  const cluster = createCluster(t, { nodes: aheadMs.length, groups: 1, machines: [clock, clocks, started] });
  const { world } = cluster;
  const epochMs = cluster.node(1).clocks.wallMs() - world.nowMs;
  aheadMs.forEach((ms, index) => cluster.node(index + 1).clocks.jumpWallClock(ms));
  await cluster.start();
  const assertNow = (dateMs: number, withinMs = 200) =>
    assert.ok(Math.abs(epochMs + world.nowMs - dateMs) < withinMs, `off by ${dateMs - epochMs - world.nowMs} ms`);
  return { cluster, world, q: cluster.connect(), assertNow };
}

test("rule 45: no single clock sets Date.now(), from the first step on, and a wrong one is named", async (t) => {
  const { cluster, world, q, assertNow } = await start(t, [DAY_MS, 0, -DAY_MS]);
  const handles = [q.machine(clock), q.keyed(clocks).at("a")];
  assertNow(await q.machine(started).call(null), world.nowMs + 1);
  for (const handle of handles) assertNow(await handle.now());

  cluster.node(1).clocks.jumpWallClock(-DAY_MS);
  cluster.node(3).clocks.jumpWallClock(DAY_MS);
  const leader = await cluster.leader(1);
  leader.clocks.jumpWallClock(DAY_MS);
  for (const handle of handles) assertNow(await handle.now());
  await world.sleep(6_000);
  for (const handle of handles) assertNow(await handle.now());
  assert.match(leader.assembled.status().clockProblems!, new RegExp(`clock of node ${leader.id} is .* ahead`));
  assert.ok(leader.warnings.some((warning) => warning.startsWith(`clock-wrong: the clock of node ${leader.id}`)));
});

test("rule 46: the first command after an outage sees the present date, and no later call overtakes it", async (t) => {
  const { cluster, world, q, assertNow } = await start(t, [0, 0, 0]);
  await q.machine(clock).ping();
  for (const node of cluster.nodes) node.losePower();
  await world.sleep(5_000);
  // Two clocks that differ make the leader wait for the third.
  cluster.node(2).clocks.jumpWallClock(1_000);
  const order: string[] = [];
  const calls = Promise.all([
    q
      .machine(clock)
      .now(undefined, { timeoutMs: 0 })
      .finally(() => order.push("machine")),
    q.kv.put("a", "1", { timeoutMs: 0 }).finally(() => order.push("kv")),
  ]);
  await Promise.all([1, 2].map((id) => cluster.node(id).start()));
  assertNow((await calls)[0], 1_000);
  assert.deepEqual(order, ["machine", "kv"]);
});

test("while two nodes have never agreed, only the commands that read the date fail", async (t) => {
  const { cluster, world, q, assertNow } = await start(t, [0, DAY_MS]);
  await assert.rejects(q.machine(clock).now(), { code: "NOT_ACTIVE", outcome: "not-applied", reason: "date-unknown" });
  assert.equal(await q.machine(clock).ping(), "pong");
  assert.match((await cluster.leader(1)).assembled.status().clockProblems!, /no majority agrees/);
  cluster.node(2).clocks.jumpWallClock(-DAY_MS);
  await world.sleep(3_000);
  assertNow(await q.machine(clock).now());
});

test("a lone node keeps the date from going back, and the date costs an idle log no entries", async (t) => {
  const { cluster, world, q } = await start(t, [0]);
  const firstMs = await q.machine(clock).now();
  cluster.node(1).clocks.jumpWallClock(-10_000);
  await world.sleep(1_500);
  assert.ok((await q.machine(clock).now()) >= firstMs);
  assert.match(cluster.node(1).assembled.status().clockProblems!, /stands still/);
  await world.sleep(20_000);
  const readSlot = () => cluster.node(1).replicaOf(2)!.state().appliedTo;
  const slot = readSlot();
  await world.sleep(20_000);
  assert.equal(readSlot(), slot);
});
