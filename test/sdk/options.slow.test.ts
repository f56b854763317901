import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { actor } from "@quorate/actor";
import { operation } from "@quorate/kv";
import { election, Fence } from "@quorate/lock";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { jobQueue, oncePer, rateLimiter, whileLeader } from "@quorate/sdk/client-exports";
import { startCluster } from "../cluster/virtual-cluster.ts";

const reducer = { name: "sums", version: 1, initial: 0, apply: (sum: number, add: number) => [sum + add, sum] };
const sums = keyed(fromReducer(reducer));
const ALL = { prefix: "" };
const VALUE = Uint8Array.of(1);

async function start(t: TestContext) {
  const warnings: string[] = [];
  t.mock.method(process, "emitWarning", (warning: Error) => warnings.push(warning.message));
  const q = (await startCluster(t, { machines: [sums] })).connect();
  return { q, warnings };
}

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

test("each call takes its own options in silence, and refuses any other, with a hint at a near miss", async (t) => {
  const { q, warnings } = await start(t);
  const [shop, rooms, mails] = [q.keyspace("shop"), q.keyed(sums), jobQueue(q, "mails")];
  const [page, lifetime] = [{ limit: 1, descending: true, keysOnly: true, level: "lease" }, { ttlMs: 60_000 }];
  const calls = {
    "kv.put": (more) => q.kv.put("a", "1", { ...lifetime, ephemeral: true, previous: true, ...more }),
    "kv.scan": async (more) => drain(q.kv.scan(ALL, { ...page, ...more })),
    "kv.count": (more) => q.kv.count(ALL, { atRevision: 0, ...more }),
    "kv.deleteRange": (more) => q.kv.deleteRange(ALL, { limit: 5, ...more }),
    "keyspace.put": (more) => shop.put("a", "1", { ...lifetime, ...more }),
    "keyspace.range": (more) => shop.range(ALL, { ...page, ...more }),
    "keyspace.watch": async (more) => shop.watch(ALL, { progress: true, ...more }),
    "keyspace.deleteRange": (more) => shop.deleteRange(ALL, { previous: true, ...more }),
    "lock.withLock": (more) => q.lock.withLock("l", () => 0, { delayMs: 0, shared: true, ...more }),
    "lock.list": (more) => q.lock.list({ prefix: "l", ...more }),
    "lock.forceRelease": (more) => q.lock.forceRelease("l", { reason: "test", now: true, ...more }),
    campaign: async (more) => (await election("e", q.client, q.lock).campaign(VALUE, { delayMs: 0, ...more })).resign(),
    call: (more) => rooms.at("ann").call(1, more),
    keys: (more) => drain(rooms.keys({ prefix: "a", level: "stale", ...more })),
    entries: (more) => drain(rooms.entries({ query: null, ...more })),
    watchAll: async (more) => rooms.watchAll({ prefix: "a", ...more }),
    transact: (more) => q.transact((tx) => tx.in(rooms.at("ann")).read(), more),
    "atomic.commit": (more) => q.atomic().call(rooms.at("ann"), 1).commit(more),
    "jobQueue.add": (more) => mails.add("hello", { delayMs: 5, ...more }),
    "jobQueue.retryFailed": (more) => mails.retryFailed(more),
    oncePer: (more) => oncePer(q, "report", 60_000, () => undefined, more),
    whileLeader: (more) => whileLeader(q, "boss", () => undefined, more),
  };
  for (const [name, call] of Object.entries(calls)) {
    await call({ signal: new AbortController().signal, ttl: undefined });
    await assert.rejects(call({ singal: AbortSignal.abort() }), { code: "BAD_OPTION", message: /"signal" in place/ });
    await assert.rejects(call({ colour: "red" }), { code: "BAD_OPTION", message: /without "colour" \(known are /u });
    await assert.rejects(
      call({ signal: new AbortController().signal, singal: 1 }),
      { message: /without "singal"/u },
      name,
    );
    assert.deepEqual(warnings, [], name);
  }
});

test("definitions and constructors refuse near misses, too", async (t) => {
  const { q } = await start(t);
  for (const [meant, call] of Object.entries({
    sessionEnded: () => fromReducer({ ...reducer, sessionEnd: () => 0 }),
    dueMs: () => fromReducer({ ...reducer, timer: { due: () => 0, fire: () => 0 } }),
    endsSessionsOnMove: () => keyed(fromReducer(reducer), { endSessionOnMove: true }),
    timeoutMs: () => actor({ name: "a", initial: 0, handle: () => [0, 0], timeout: 5 }),
    highestToken: () => new Fence({ highestTokn: 7 }),
    periodMs: () => rateLimiter(q, "r", { limit: 1, period: 5 }),
    expect: () => q.atomic().call(q.keyed(sums).at("a"), 1, { expected: 0 }),
  }))
    assert.throws(call, { code: "BAD_OPTION", message: new RegExp(`"${meant}" in place of`) });
});

test("a contradiction is refused, and changes nothing", async (t) => {
  const { q } = await start(t);
  for (const store of [q.kv, q.keyspace("shop")]) {
    await store.put("b", "1");
    for (const [range, message] of [
      [{ prefix: "", end: "a" }, /mix of "prefix" and "end"/],
      [{ prefix: "", from: "c" }, /mix of "prefix" and "from"/],
      [{ key: "b", prefix: "a" }, /mix of "key" and "prefix"/],
      [{ from: "", to: "a" }, /"end" in place of "to"/],
      [{ from: "a", end: undefined }, /leave "end" out/],
      [{ prefix: "", limit: 0 }, /belongs in the options/],
    ] as const) {
      await assert.rejects(store.deleteRange(range), { code: "BAD_OPTION", message });
      assert.throws(() => operation.deleteRange(range), { code: "BAD_OPTION", message });
    }
    await assert.rejects(store.put("b", "2", { keepLifetime: true, ttlMs: 5 }), /not with both/);
    assert.equal((await store.range({ prefix: "", end: undefined })).entries[0].text, "1");
  }
  await assert.rejects(election("e", q.client, q.lock).campaign(VALUE, { shared: true }), /only one client leads/);
});

test("a surplus argument is refused, and so is a signal in the place of options", async (t) => {
  const { q } = await start(t);
  const message = /^operation\.increment\(.*\) cannot obey a further argument \(\{ ttlMs \}\)/u;
  assert.throws(() => operation.increment("a", 1, { ttlMs: 5 }), { code: "BAD_OPTION", message });
  assert.throws(() => ["a"].map(operation.get), /wrap the call in an arrow function/u);
  await assert.rejects(q.kv.put("a", "1", AbortSignal.abort()), /options must be a plain object/u);
  assert.equal(await q.kv.get("a", undefined, undefined), null);
});

test("adding a job obeys its signal and its time limit", async (t) => {
  const cluster = await startCluster(t);
  const q = cluster.connect();
  const mails = jobQueue(q, "mails");
  await assert.rejects(mails.add("a", { signal: AbortSignal.abort() }), { code: "ABORTED", outcome: "not-applied" });
  assert.equal(await mails.add("b"), 1);
  for (const node of cluster.nodes) node.kill();
  const startMs = cluster.world.nowMs;
  await assert.rejects(mails.add("c", { timeoutMs: 200 }), { outcome: "not-applied" });
  assert.ok(cluster.world.nowMs - startMs < 1_000);
});
