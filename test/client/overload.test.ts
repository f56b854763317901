import assert from "node:assert/strict";
import { test } from "node:test";
import { kv } from "@quorate/kv";
import { lock } from "@quorate/lock";
import { countDone, slowestOf, startSlowCluster, statesOf } from "./slow-cluster.ts";

const VALUE = new Uint8Array(4_000);

test("at three times the capacity, work gets done, the surplus fails early, and the backlog ends with the load", async () => {
  for (const timeoutMs of [400, 4_000]) {
    const { world, time, offer, awaitAll } = startSlowCluster();
    const store = kv(world.client());
    const increment = () => store.increment("count", 1, { timeoutMs });
    const first = await offer(300, 8_000, increment);
    const late = await offer(300, 4_000, increment);
    await offer(30, 1_000, () => store.put("other", "key"));
    const after = await offer(30, 1_000, increment);
    await awaitAll([...first, ...late, ...after]);

    assert.deepEqual(statesOf(late), ["done", "OVERLOADED not-applied"]);
    assert.ok(countDone(late) > 0.8 * 400, `${countDone(late)} calls by ${time.nowMs} ms`);
    assert.ok(slowestOf(late) < 1_000);
    assert.ok(slowestOf(after) < 150);
    const all = [...first, ...late, ...after];
    const unknown = all.filter(({ state }) => state.endsWith("unknown")).length;
    const applied = Number((await world.done(store.get("count"))).text);
    assert.ok(applied >= countDone(all) && applied <= countDone(all) + unknown);
  }
});

test("a steep overload is shed long before its first call is late, but a burst right after it is not", async () => {
  const { world, track, offer, awaitAll } = startSlowCluster();
  const store = kv(world.client());
  const during = await offer(1_000, 5_000, () => store.put("a", "b"));
  await awaitAll(during);
  assert.ok(slowestOf(during) < 5_000, `${slowestOf(during)} ms`);
  const burst = Array.from({ length: 300 }, () => track(store.put("a", "b")));
  await awaitAll(burst);
  assert.deepEqual(statesOf(burst), ["done"]);
});

test("a burst that fits its deadlines succeeds in order, beside impatient calls that are shed", async () => {
  const { world, track, offer, awaitAll } = startSlowCluster();
  const store = kv(world.client());
  const counts = [];
  const burst = Array.from({ length: 2_000 }, (_, index) =>
    track(store.increment("count", 1, { timeoutMs: 23_000 }).then(({ value }) => (counts[index] = value))),
  );
  const impatient = await offer(5, 5_000, () => store.put("a", "b", { timeoutMs: 1_000 }));
  await awaitAll([...burst, ...impatient]);
  assert.deepEqual([statesOf(burst), statesOf(impatient)], [["done"], ["OVERLOADED not-applied"]]);
  assert.ok(counts.every((count, index) => count === index + 1));
});

test("a holder keeps its lock beside its own backlog and a change of leader, and a polite client hardly waits", async () => {
  const { world, time, track, offer, awaitAll } = startSlowCluster();
  const [greedy, polite] = [world.client(), world.client()];
  const held = await world.done(lock(greedy, time.clock()).acquire("report"));
  const backlog = Array.from({ length: 3_000 }, () => track(kv(greedy).put("bulk", VALUE, { timeoutMs: 60_000 })));
  const before = await offer(2, 12_000, () => kv(polite).put("small", "value"));
  await awaitAll(before);
  world.kill(world.cluster.leader());
  await awaitAll(backlog);
  assert.deepEqual([held.signal.aborted, statesOf([...backlog, ...before])], [false, ["done"]]);
  assert.ok(slowestOf(before) < 700, `${slowestOf(before)} ms`);
});

test("the calls that have waited through an outage are not shed", async () => {
  const { world, offer, awaitAll } = startSlowCluster();
  const store = kv(world.client({ sessionTtlMs: 60_000, limits: { windowMax: 20 } }));
  await world.done(store.put("a", "b"));
  for (const id of [1, 2]) world.kill(id);
  const calls = await offer(20, 12_000, () => store.put("a", "b"));
  for (const id of [1, 2]) world.start(id);
  await awaitAll(calls);
  const firstDone = calls.findIndex(({ state }) => state === "done");
  assert.deepEqual(statesOf(calls.slice(firstDone + 10)), ["done"]);
});

test("the leader drops the commands of a caller that has given up", async () => {
  const { world, track, awaitAll } = startSlowCluster();
  const store = kv(world.client());
  await world.done(store.put("a", "b"));
  await awaitAll(Array.from({ length: 250 }, () => track(store.put("bulk", "small", { timeoutMs: 500 }))));
  await world.run(100);
  const { counters } = world.cluster.node(world.cluster.leader()).replica.status();
  assert.ok(counters["commands-dropped"] > 100, `${counters["commands-dropped"]} were dropped`);
});

test("if granted locks bring more work than fits its deadlines, only the late calls fail", async () => {
  const { world, time, track, awaitAll } = startSlowCluster();
  const client = world.client({ limits: { timeoutMs: 2_000, windowMax: 20 } });
  const [locks, store] = [lock(client, time.clock()), kv(client)];
  const puts = [];
  const begin = async (name: string) => {
    await locks.acquire(name);
    for (let count = 0; count < 3; count++) puts.push(track(store.put("a", "b")));
  };
  await awaitAll(Array.from({ length: 160 }, (_, index) => track(begin(`${index}`))));
  await awaitAll(puts);
  assert.deepEqual(statesOf(puts), ["done", "OVERLOADED not-applied"]);
  // The last put is made with the last grant, and the log applies 200 commands within its timeout.
  assert.ok(countDone(puts) > 0.8 * 200, `${countDone(puts)} puts`);
});

test("a flood of impatient calls is shed early, although acquisitions do not give way to it", async () => {
  const { world, time, offer, awaitAll } = startSlowCluster();
  const client = world.client();
  let count = 0;
  const call = () =>
    count++ % 30 === 0
      ? lock(client, time.clock()).acquire(`${count}`)
      : kv(client).put("a", "b", { timeoutMs: 2_000 });
  const first = await offer(300, 4_000, call);
  const late = await offer(300, 1_000, call);
  await awaitAll([...first, ...late]);
  assert.ok(slowestOf(late) < 1_000, `${slowestOf(late)} ms`);
});
