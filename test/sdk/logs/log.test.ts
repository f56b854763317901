import assert from "node:assert/strict";
import { test } from "node:test";
import { entryKey } from "@quorate/kv";
import { KEYSPACE_MACHINE, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { collect, startRanges } from "../../cluster/ranges/range-cluster.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

const PREFIX = tenantPrefix("log.events", "");
const EVENTS = { machine: KEYSPACE_MACHINE, ...spanOfPrefix(PREFIX) };
const upTo = (count: number) => Array.from({ length: count }, (_, index) => index + 1);
const valuesOf = (entries) => entries.map(({ value }) => value);

async function start(t, count = 0) {
  const cluster = await startCluster(t, { nodes: 1 });
  const q = cluster.connect();
  const log = q.log("events");
  await Promise.all(upTo(count).map((value) => log.append(value)));
  return { cluster, world: cluster.world, q, log };
}

async function followUntil(log, last: number) {
  const all = [];
  for await (const entries of log.follow({ after: 0 })) if (all.push(...entries) >= last) break;
  return all;
}

test("unawaited appends keep their order through a change of leader, and a follower gets each once", async (t) => {
  const cluster = await startCluster(t, { groups: 1 });
  const q = cluster.connect();
  const following = followUntil(cluster.connect().log("events"), 60);
  const appends = [q.log("events").append(1)];
  await appends[0];
  for (const value of upTo(60).slice(1)) {
    appends.push(q.log("events").append(value));
    if (value === 30) (await cluster.leader(2)).kill();
    await cluster.world.sleep(1);
  }
  assert.deepEqual(await Promise.all(appends), upTo(60));
  assert.deepEqual(valuesOf(await following), upTo(60));
});

test("an append whose outcome is unknown cannot land behind the next one", async (t) => {
  const { world, log } = await start(t, 1);
  const held = world.hold(({ kind, frame }) => kind === "request" && Buffer.from(frame.command ?? []).includes("slow"));
  await assert.rejects(log.append("slow", { timeoutMs: 50 }), { code: "DEADLINE", outcome: "unknown" });
  const next = log.append("next");
  await world.sleep(5);
  held.end();
  await next;
  await log.append("last");
  assert.deepEqual(valuesOf(await log.read()).slice(-2), ["next", "last"]);
});

test("appends, reads and trims work with splits behind and ahead of the end", async (t) => {
  const { quorate, admin, operator } = await startRanges(t, { nodes: 1 });
  const [log, idle] = [quorate.log("events"), admin.log("events")];
  const following = followUntil(idle, 12);
  for (const value of upTo(4)) await (value === 1 ? idle : log).append(value);
  for (const index of [3, 8]) await operator.split(EVENTS, PREFIX + entryKey(index));
  for (const value of upTo(12).slice(4)) assert.equal(await log.append(value), value);
  assert.deepEqual(valuesOf(await following), upTo(12));
  await log.trim(12);
  assert.equal(await idle.append(13), 13);
  assert.deepEqual(valuesOf(await log.read()), [12, 13]);
});

test("a batch that spans two groups can be read, also from its middle after a trim", async (t) => {
  const { quorate, operator } = await startRanges(t, { nodes: 1 });
  const log = quorate.log("events");
  for (const value of upTo(3)) await log.append(value);
  await operator.split(EVENTS, PREFIX + entryKey(5));
  await Promise.all([4, 5, 6].map((value) => log.append(value)));
  const entries = await followUntil(log, 6);
  const [before, after] = entries.slice(3).map(({ position }) => position);
  assert.notEqual(before.split("@")[1], after.split("@")[1]);
  await log.trim(5);
  assert.deepEqual(valuesOf(await log.read({ after: before })), [5, 6]);
  await assert.rejects(log.read({ after: "4@1" }), { code: "LOG_CHANGED" });
});

test("an index that is trimmed or beyond the end gets an error with the range that exists", async (t) => {
  const { q, log } = await start(t, 5);
  const [, second] = await log.read();
  await log.trim(3);
  await log.trim(2);
  const range = { message: /It has the entries 3 to 5\./u, detail: { first: 3, last: 5 }, outcome: "not-applied" };
  await assert.rejects(log.read({ after: 1 }), { code: "TRIMMED", ...range });
  await assert.rejects(collect(log.follow({ after: 0 })), { code: "TRIMMED", ...range });
  await assert.rejects(log.read({ after: 6 }), { code: "BAD_OPTION", ...range });
  await assert.rejects(log.trim(6), { code: "BAD_OPTION", ...range });
  await assert.rejects(q.log("other").read({ after: 1 }), { code: "BAD_OPTION", message: /It is empty/u });
  assert.deepEqual(valuesOf(await log.read({ after: second.position, limit: 2 })), [3, 4]);
  assert.deepEqual(await log.read({ after: (await log.end()).position }), []);
});

test("a position notices that its entry is lost, also once the log has grown past it", async (t) => {
  const { q, log } = await start(t, 3);
  const { position } = await log.end();
  await q.keyspace("log.events").deleteRange({ from: entryKey(2) });
  for (const index of [2, 3, 4]) {
    assert.equal(await log.append("other"), index);
    await assert.rejects(log.read({ after: position }), { code: "LOG_CHANGED" });
    await assert.rejects(log.trim(position), { code: "LOG_CHANGED" });
  }
  await q.keyspace("log.events").delete(entryKey(3));
  await assert.rejects(collect(log.follow()), { code: "LOG_CHANGED", message: /hole at entry 3/u });
});

test("a transaction appends only if it commits, and in the order of its calls", async (t) => {
  const { q, log } = await start(t, 1);
  const appendTwo = (tx) => Promise.all([tx.in(log).append("a"), tx.in(q.log("events")).append("b")]);
  await assert.rejects(
    q.transact((tx) => appendTwo(tx).then(() => assert.fail("given up"))),
    /given up/u,
  );
  await assert.rejects(
    q.transact((tx) => void appendTwo(tx)),
    /Await every read/u,
  );
  assert.deepEqual(await q.transact(appendTwo), [2, 3]);
  assert.deepEqual(valuesOf(await log.read()), [1, "a", "b"]);
});

test("values keep their types, and bad input is refused before anything is sent", async (t) => {
  const { q, log } = await start(t);
  await assert.rejects(
    log.append(() => 1),
    { code: "BAD_COMMAND", outcome: "not-applied" },
  );
  await assert.rejects(log.append(new Uint8Array(1_000_000)), { code: "TOO_LARGE" });
  await assert.rejects(log.append(1, { signal: AbortSignal.abort() }), { code: "ABORTED", outcome: "not-applied" });
  for (const options of [{ after: -1 }, { after: "3" }, { from: 1 }, { limit: 0 }])
    await assert.rejects(log.read(options), { code: "BAD_OPTION" });
  assert.throws(() => q.log("a/b"), { code: "BAD_OPTION" });
  // Together, these exceed the size of a command in this cluster.
  const large = new Uint8Array(40_000);
  const values = [new Map([[1n, new Date(5)]]), Uint8Array.of(1), Uint8Array.of(2), large, large, null];
  await Promise.all(values.map((value) => log.append(value)));
  assert.deepEqual(valuesOf(await followUntil(log, values.length)), values);
});

test("a follower waits out an outage, and ends with its signal", async (t) => {
  const { cluster, world, log } = await start(t, 1);
  const stop = new AbortController();
  cluster.node(1).kill();
  const batches = log.follow({ signal: stop.signal })[Symbol.asyncIterator]();
  const first = batches.next();
  await world.sleep(25_000);
  await cluster.node(1).start();
  assert.deepEqual(valuesOf((await first).value), [1]);
  const second = batches.next();
  await world.sleep(10);
  stop.abort();
  assert.equal((await second).done, true);
});
