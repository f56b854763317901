import assert from "node:assert/strict";
import { test } from "node:test";
import { kv, kvMachine } from "@quorate/kv";
import { lock, lockMachine } from "@quorate/lock";
import { compose } from "@quorate/machine";
import { sampleRows } from "../../abridged.ts";
import { countDone, slowestOf, startSlowCluster, statesOf } from "../../client/slow-cluster.ts";

const HOLD_MS = 20;
const SYNC_MS = 10;

/** The default timeout of the clients. */
const TIMEOUT_MS = 3_000;

function setUp(options?) {
  const cluster = startSlowCluster(options);
  const clock = cluster.time.clock();
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  const connect = () => {
    const client = cluster.world.client({ limits: { timeoutMs: TIMEOUT_MS, windowMax: 50 } });
    return { locks: lock(client, clock), store: kv(client) };
  };
  return { ...cluster, sleep, connect };
}

for (const { perSecond, timeoutMs, clientCount, mode = {}, holders = 1 } of sampleRows(
  [
    { perSecond: 60, timeoutMs: 2_000, clientCount: 4 },
    { perSecond: 300, timeoutMs: 300, clientCount: 1 },
    { perSecond: 100, timeoutMs: 1_000, clientCount: 100 },
    { perSecond: 200, timeoutMs: 1_000, clientCount: 4, mode: { permits: { take: 1, of: 2 } }, holders: 2 },
  ],
  2,
))
  test(`${holders} holders keep working in order while ${clientCount} clients ask ${perSecond} times a second, for ${timeoutMs} ms`, async () => {
    const { world, time, offer, awaitAll, sleep, connect } = setUp({ syncMs: SYNC_MS });
    const clients = Array.from({ length: clientCount }, connect);
    await world.done(Promise.all(clients.map(({ store }) => store.put("a", "b"))));
    const grants: { atMs: number; index: number }[] = [];
    let count = 0;
    const calls = await offer(perSecond, 2 * timeoutMs + 2_000, () => {
      const index = count++;
      const work = () => (grants.push({ atMs: time.nowMs, index }), sleep(HOLD_MS));
      return clients[index % clientCount]!.locks.withLock("hot", work, { timeoutMs, ...mode });
    });
    const lateCount = grants.filter(({ atMs }) => atMs > time.nowMs - 2_000).length;
    await awaitAll(calls);
    // A release may wait for the sync before its own.
    const possible = (holders * 2_000) / (HOLD_MS + 2 * SYNC_MS);
    assert.ok(lateCount > 0.9 * possible, `${lateCount} grants of ${possible}`);
    assert.deepEqual(statesOf(calls), ["DEADLINE not-applied", "done"]);
    assert.ok(grants.every(({ atMs, index }) => atMs <= calls[index].startMs + timeoutMs));
    if (holders === 1) assert.ok(grants.every(({ index }, at) => at === 0 || index > grants[at - 1]!.index));
  });

test("a waiter gets a lock that is released a few round trips before its deadline", async () => {
  const { world, sleep, connect } = setUp({ syncMs: SYNC_MS });
  const { locks } = connect();
  const held = await world.done(locks.acquire("a"));
  void sleep(1_000 - 3 * SYNC_MS).then(() => held.release());
  (await world.done(locks.acquire("a", { timeoutMs: 1_000 }))).assertHeld();
});

test("if the log cannot dequeue, a waiter stays until its deadline, and is then cancelled", async () => {
  const machine = () => compose([kvMachine(), { ...lockMachine, version: 2 }]);
  const { world, track, awaitAll, connect } = setUp({ syncMs: SYNC_MS, machine });
  const { locks } = connect();
  await world.done(locks.acquire("a"));
  const calls = [300, 600].map((timeoutMs) => track(locks.acquire("a", { timeoutMs })));
  await awaitAll(calls);
  await world.run(100);
  assert.deepEqual(statesOf(calls), ["DEADLINE not-applied"]);
  assert.equal((await world.done(locks.describe("a"))).waiterCount, 0);
});

for (const { perSecond, timeoutMs } of [
  { perSecond: 330, timeoutMs: TIMEOUT_MS },
  { perSecond: 100, timeoutMs: 500 },
  { perSecond: 70, timeoutMs: 0 },
])
  test(`at ${perSecond} locks a second with a timeout of ${timeoutMs} ms, only acquisitions fail`, async () => {
    const { time, track, offer, awaitAll, connect } = setUp();
    const { locks, store } = connect();
    const begun = [];
    let count = 0;
    const request = async () => {
      const held = await locks.acquire(`item/${count++}`, { timeoutMs });
      for (const step of [() => store.put("a", "b"), () => held.release()]) {
        const call = step();
        begun.push(track(call));
        await call;
      }
    };
    const first = await offer(perSecond, 12_000, request);
    const lateFromMs = time.nowMs;
    const late = await offer(perSecond, 2_000, request);
    const all = [...first, ...late];
    const lateCount = countDone(all.filter(({ endMs }) => endMs >= lateFromMs));
    await awaitAll(all);
    assert.deepEqual(statesOf(begun), ["done"]);
    assert.deepEqual(statesOf(all), timeoutMs === 0 ? ["done"] : ["DEADLINE not-applied", "done"]);
    // A request takes three of the 100 commands of a second.
    assert.ok(lateCount > 0.8 * 66, `${lateCount} requests`);
    assert.ok(slowestOf(begun.filter(({ startMs }) => startMs >= lateFromMs)) < 1_000);
    assert.ok(slowestOf(late.filter(({ state }) => state !== "done")) < TIMEOUT_MS / 2, "the surplus fails early");
  });

test("a burst of acquisitions that fits its deadlines succeeds, although its work does not fit beside it", async () => {
  const { track, offer, awaitAll, connect } = setUp();
  const { locks, store } = connect();
  const burst = Array.from({ length: 240 }, (_, index) => track(locks.withLock(`${index}`, () => store.put("a", "b"))));
  await offer(5, 2_000, () => store.put("impatient", "call", { timeoutMs: 300 }));
  await awaitAll(burst);
  assert.deepEqual(statesOf(burst), ["done"]);
});

test("a flood of other calls neither starves an acquisition nor sheds its release", async () => {
  const { track, offer, awaitAll, connect } = setUp();
  const { locks, store } = connect();
  const flood = (ms: number) => offer(300, ms, () => store.put("a", "b"));
  await flood(4_000);
  const call = track(locks.acquire("a", { timeoutMs: 0 }).then((held) => held.release()));
  const others = await flood(3_000);
  assert.deepEqual([call.state, statesOf(others).includes("OVERLOADED not-applied")], ["done", true]);
  await awaitAll(others);
});

test("a release waits behind a backlog that outlasts its timeout, but withLock does not wait for that", async () => {
  const { world, track, awaitAll, connect } = setUp();
  const { locks, store } = connect();
  const held = await world.done(locks.acquire("a"));
  const backlog = [];
  const fill = () => {
    for (let count = 0; count < 1_100; count++) backlog.push(track(store.put("a", "b", { timeoutMs: 0 })));
  };
  const work = track(locks.withLock("b", fill));
  await world.run(500);
  const release = track(held.release());
  await awaitAll([work, release]);
  assert.deepEqual(statesOf([work, release, ...backlog]), ["done"]);
  assert.ok(work.endMs < backlog.at(-1).endMs);
});

test("eight clients pass a lock on with one batch each time", async () => {
  const { world, connect } = setUp({ syncMs: 2 });
  const clients = Array.from({ length: 8 }, connect);
  await world.done(Promise.all(clients.map(({ store }) => store.put("a", "b"))));
  const countBatches = () => world.cluster.node(world.cluster.leader()).replica.status().counters.batches;
  const before = countBatches();
  let grants = 0;
  const repeat = async ({ locks }) => {
    while (grants < 40) await locks.withLock("hot", () => (grants += 1));
  };
  await world.done(Promise.all(clients.map(repeat)));
  assert.ok(countBatches() - before < 1.1 * grants);
});

/** The nodes apply 100 commands a second, so each request of a waiter delays the holders. */
function setUpHotLock() {
  const scene = setUp();
  const client = scene.world.client();
  const locks = lock(client, scene.time.clock());
  const ask = (options = {}, holdMs = 100) =>
    locks.withLock("hot", () => scene.sleep(holdMs), { timeoutMs: TIMEOUT_MS, ...options });
  return { ...scene, client, locks, ask };
}

const countEarly = (calls) =>
  calls.filter(({ state, startMs, endMs }) => state !== "done" && endMs - startMs < TIMEOUT_MS / 2).length;

test("the surplus of a hot lock waits for its whole time, and shares the reads that explain its timeouts", async (t) => {
  const { client, offer, awaitAll, ask } = setUpHotLock();
  const reads = t.mock.method(client, "read");
  const calls = await offer(60, 3 * TIMEOUT_MS, ask);
  await awaitAll(calls);
  assert.deepEqual(statesOf(calls), ["DEADLINE not-applied", "done"]);
  assert.equal(countEarly(calls), 0);
  assert.ok(reads.mock.callCount() < 25, `${reads.mock.callCount()} reads explain the timeouts`);
});

test("waiters that time out behind one long hold make nobody fail early", async () => {
  const { world, locks, sleep, offer, awaitAll, ask } = setUpHotLock();
  const held = await world.done(locks.acquire("hot"));
  void sleep(2 * TIMEOUT_MS).then(() => held.release());
  const calls = await offer(10, 4 * TIMEOUT_MS, () => ask({}, 0));
  await awaitAll(calls);
  assert.equal(countEarly(calls), 0);
  assert.deepEqual(statesOf(calls.filter(({ startMs }) => startMs > calls[0].startMs + 1.5 * TIMEOUT_MS)), ["done"]);
});
