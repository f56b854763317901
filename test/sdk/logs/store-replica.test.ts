import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { entryKey } from "@quorate/kv";
import { StoreOperator } from "@quorate/sdk";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "./list-store.ts";

async function start(t) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const [{ world }, q, warnings] = [cluster, cluster.connect(), []];
  const snapshotKeys = q.tenants("log.db").at("snapshots");
  async function open(store = listStore(), options = {}) {
    const client = cluster.connect();
    const replica = await client.replicate("db", store, { onWarning: (text) => warnings.push(text), ...options });
    return { ...replica, store, client };
  }
  /** Calls a new replica until the log was trimmed beyond its present end. */
  async function outrun() {
    const writer = await open(listStore(), { snapshotBytes: 300 });
    const { index } = await q.log("db").end();
    await world.until(async () => (await writer.call("filler")) && (await q.log("db").read())[0].index > index + 3);
    await world.until(async () => (await snapshotKeys.get("saving")) === null);
    return writer;
  }
  return { world, q, warnings, snapshotKeys, open, outrun };
}

/** Lets a store stand still before its next batch, until the returned function is called. */
function stall(store) {
  let resume;
  const gate = new Promise((resolve) => (resume = resolve));
  store.beforeApply = () => gate;
  return resume;
}

test("replicas apply all calls in one order, and a restart goes on from the saved position", async (t) => {
  const { q, open } = await start(t);
  const [one, other] = [await open(), await open()];
  const places = await Promise.all([one.call("a"), other.call("b"), one.call("c")]);
  await other.barrier();
  assert.deepEqual(
    places.map((place) => other.store.disk.list[place - 1]),
    ["a", "b", "c"],
  );
  await other.close();
  await assert.rejects(other.call("x"), { code: "CLOSED", outcome: "not-applied" });
  await q.log("db").append("d");
  const restarted = await open(listStore(other.store.disk));
  await restarted.barrier();
  assert.deepEqual(restarted.store.counts, { applied: 1, saves: 0, loads: 0, closes: 0 });
});

test("a store that throws halts only its replica, whose caller learns that the command is applied", async (t) => {
  const { open, warnings } = await start(t);
  const [full, other] = [await open(), await open()];
  full.store.beforeApply = () => assert.fail("ENOSPC");
  await assert.rejects(full.call("a"), { code: "HALTED", outcome: "applied", message: /ENOSPC/u });
  await assert.rejects(full.call("b"), { code: "HALTED", outcome: "not-applied" });
  await assert.rejects(full.barrier(), { code: "HALTED" });
  assert.equal(await other.call("c"), 2);
  assert.equal(full.store.counts.closes, 1);
  assert.match(warnings.join(), /ENOSPC/u);
  assert.equal(await (await open(listStore(full.store.disk))).call("d"), 3);
});

test("a slow store fails neither a call nor a barrier with a false answer", async (t) => {
  const slow = await (await start(t)).open();
  await slow.barrier();
  stall(slow.store);
  await assert.rejects(slow.call("a", { timeoutMs: 500 }), { code: "DEADLINE", outcome: "applied" });
  await assert.rejects(slow.barrier({ timeoutMs: 500 }), { code: "DEADLINE" });
});

test("a new replica and one that is far behind load a snapshot, and a call within it has no result", async (t) => {
  // The writer waits a sixth of this for the vote of the stalled replica.
  t.after(lowerKnobs({ "logs.savingMs": 600 }));
  const { world, q, open, outrun, snapshotKeys, warnings } = await start(t);
  await Promise.all(Array.from({ length: 1_001 }, () => q.log("db").append(0)));
  const behind = await open();
  const resume = stall(behind.store);
  const lost = assert.rejects(behind.call("lost", { timeoutMs: 0 }), { code: "RESULT_LOST", outcome: "applied" });
  await world.until(async () => (await q.log("db").end()).index === 1_002);
  const writer = await outrun();
  resume();
  await lost;
  for (const { barrier, store } of [behind, await open()]) {
    await barrier();
    assert.deepEqual(store.disk, writer.store.disk);
    assert.equal(store.counts.loads, 1);
  }
  assert.deepEqual(await snapshotKeys.count({ prefix: "chunk/" }), { count: 2 });
  assert.deepEqual(warnings, []);
});

test("a damaged snapshot is never loaded, and the older one takes its place", async (t) => {
  const { open, outrun, snapshotKeys, warnings } = await start(t);
  const writer = await outrun();
  const newest = (await snapshotKeys.range({ prefix: "chunk/" })).entries.at(-1);
  await snapshotKeys.put(newest.key, newest.text.replace("filler", "rotten"));
  const fresh = await open();
  await fresh.barrier();
  assert.deepEqual(fresh.store.disk, writer.store.disk);
  assert.match(warnings.join(), /wrong checksum/u);
});

test("chunks and trims stay out of the history that watches need", async (t) => {
  const { q, outrun, snapshotKeys } = await start(t);
  const watches = [
    snapshotKeys.watch({ prefix: "chunk/" }),
    q.keyspace("log.db").watch({ prefix: "" }, { only: "deletes" }),
  ];
  await Promise.all(watches.map((watch) => watch.started()));
  await outrun();
  await snapshotKeys.put("chunk/seen", "");
  await q.keyspace("log.db").put("seen", "", { ttlMs: 1 });
  for (const watch of watches)
    assert.match((await watch[Symbol.asyncIterator]().next()).value.changes[0].key, /seen$/u);
});

test("a failed save only warns, leaves no chunks, and is tried again", async (t) => {
  const { world, open, snapshotKeys, warnings } = await start(t);
  const store = listStore();
  const { save } = store;
  store.save = function* () {
    yield "x".repeat(300_000);
    store.save = save;
    throw new Error("EIO");
  };
  const replica = await open(store, { snapshotBytes: 1 });
  await replica.call("a");
  assert.match(await world.until(() => warnings[0]), /could not save.*EIO/u);
  assert.deepEqual(await snapshotKeys.count({ prefix: "chunk/" }), { count: 0 });
  assert.equal(await replica.call("b"), 2);
  await world.until(() => store.counts.saves === 1);
});

test("a barrier does not pass on entries that the log has lost", async (t) => {
  const { world, q, open } = await start(t);
  const [idle, slow] = [await open(), await open()];
  await slow.call("kept");
  const resume = stall(slow.store);
  await idle.call("lost");
  await q.keyspace("log.db").delete(entryKey(2));
  await assert.rejects(idle.barrier(), { code: "LOG_CHANGED" });
  await q.log("db").append("other");
  const failing = assert.rejects(slow.barrier(), { code: "LOG_CHANGED" });
  await world.sleep(100);
  resume();
  await failing;
  assert.deepEqual(slow.store.disk.list, ["kept", "lost"]);
});

test("compare warns only if the stores differ, and no store gets its marker", async (t) => {
  const { world, open, warnings } = await start(t);
  const [one, other] = [await open(), await open()];
  await one.compare();
  assert.equal(await other.call("a"), 1);
  assert.deepEqual(warnings, []);
  other.store.disk.list[0] = "random";
  await one.compare();
  await world.until(() => warnings[0]);
  assert.match(warnings[0], /differs from another one at entry 3/u);
});

test("a replica that was stopped during compare warns at its next start if it differs", async (t) => {
  const { world, open, warnings } = await start(t);
  const [running, stopped] = [await open(), await open()];
  await stopped.call("a");
  await stopped.close();
  stopped.store.disk.list[0] = "random";
  await running.compare();
  assert.deepEqual(warnings, []);
  await open(listStore(stopped.store.disk));
  await world.until(() => warnings[0]);
  assert.match(warnings[0], /differs from another one at entry 2/u);
});

test("compare awaits a replica that has just loaded a snapshot", async (t) => {
  const { world, open, outrun } = await start(t);
  const writer = await outrun();
  const late = await open();
  await late.barrier();
  assert.equal(late.store.counts.loads, 1);
  late.store.digest = () => world.sleep(200).then(writer.store.digest);
  assert.deepEqual((await writer.compare()).agreeing, [late.client.owner]);
});

test("a store that breaks its contract gets a clear error, and a replica ends with its connection", async (t) => {
  const { open } = await start(t);
  await assert.rejects(open({ ...listStore(), load: undefined }), /both "save" and "load"/u);
  for (const position of [7, undefined, null])
    await assert.rejects(open({ ...listStore(), open: () => position }), /"open" must return the position/u);
  await assert.rejects((await open({ ...listStore(), apply: () => [] })).call("a"), /one result for each/u);
  const { client, barrier, call, ended } = await open();
  await assert.rejects(call("a", { expectedEnd: 0 }), { code: "BAD_OPTION", message: /expectedEnd/u });
  await barrier();
  await Promise.all([once(ended, "abort"), client.close()]);
  assert.equal(ended.reason.code, "CLOSED");
});

test("a replica closes although the stream of its snapshot stands still", async (t) => {
  const { world, open, snapshotKeys } = await start(t);
  async function* save() {
    yield "x".repeat(300_000);
    await new Promise(() => undefined);
  }
  const { call, close, store } = await open({ ...listStore(), save }, { snapshotBytes: 1 });
  await call("a");
  await world.until(async () => (await snapshotKeys.count({ prefix: "chunk/" })).count > 0);
  await world.sleep(1_000);
  await close();
  assert.equal(store.counts.closes, 1);
});

test("a snapshot stays while a slow replica loads it, and goes afterwards", async (t) => {
  const { world, q, open, outrun, snapshotKeys, warnings } = await start(t);
  const writer = await outrun();
  const [store, gate] = [listStore(), new AbortController()];
  const { load } = store;
  let loadCount = 0;
  store.load = (stream) => (loadCount++, once(gate.signal, "abort").then(() => load(stream)));
  const slow = await open(store);
  await world.until(() => loadCount === 1);
  const { saves } = writer.store.counts;
  await world.until(async () => {
    await writer.call("x".repeat(writer.store.disk.list.join().length));
    await world.sleep(4_000);
    return writer.store.counts.saves > saves + 2;
  });
  assert.deepEqual(await snapshotKeys.count({ prefix: "chunk/" }), { count: 3 });
  const [{ index: first }] = await q.log("db").read({ limit: 1 });
  gate.abort();
  await slow.barrier();
  assert.deepEqual([loadCount, store.disk, warnings], [1, writer.store.disk, []]);
  await world.until(async () => (await q.log("db").read({ limit: 1 }))[0].index > first);
  assert.deepEqual(await snapshotKeys.count({ prefix: "chunk/" }), { count: 2 });
});

test("a load that leaves other data halts its replica, also after a restart, unless the digest has a new version", async (t) => {
  const { open, outrun } = await start(t);
  await (await outrun()).close();
  const store = listStore();
  const { load } = store;
  store.load = (stream) => load(stream).then(() => store.disk.list.pop());
  for (const each of [store, listStore(store.disk)])
    await assert.rejects((await open(each)).barrier(), { code: "HALTED", message: /another digest/u });
  await (await open({ ...listStore(), digest: () => "another kind", digestVersion: 1 })).barrier();
});

test("mistakes of a store that show without further calls are reported", async (t) => {
  const { world, q, open, warnings } = await start(t);
  const constant = await open({ ...listStore(), save: () => "[object Object]" }, { snapshotBytes: 1 });
  await world.until(async () => (await constant.call("a")) && warnings.length > 0);
  assert.match(warnings.pop(), /same bytes/u);
  await constant.close();
  const corrected = await open(listStore(), { snapshotBytes: 1 });
  await world.until(async () => (await corrected.call("a")) && (await q.log("db").read())[0].index > 1);
  await corrected.close();

  const hasty = await open({ ...listStore(), load: () => undefined });
  await assert.rejects(hasty.barrier(), { code: "HALTED", message: /before it had read its stream/u });
});

test("a store with data of its own is refused until it is seeded, and a seed may be repeated", async (t) => {
  const { q, open } = await start(t);
  const existing = (list) => ({ ...listStore({ position: "", list }), hasUnreplicatedData: () => true });
  const [store, early] = [existing(["old"]), await open()];
  await assert.rejects(open(store), { code: "BAD_OPTION", message: /call seed\("db", store\).*not with a copy/u });
  for (const _ of [1, 2]) await q.seed("db", store);
  assert.equal(store.counts.saves, 1);
  assert.deepEqual([await early.call("a"), await (await open(store)).call("b")], [2, 3]);
  await assert.rejects(q.seed("db", existing(["other"])), { code: "REFUSED", outcome: "not-applied" });
  const unable = await open({ ...listStore(), save: undefined, load: undefined });
  await assert.rejects(unable.barrier(), { code: "HALTED", message: /were seeded.*no "load"/u });
});

test("a seed is refused if its store is known to be empty, as after a mistyped path", async (t) => {
  const q = (await startCluster(t, { nodes: 1, groups: 1 })).connect();
  const storeOf = (list) => ({ ...listStore({ position: "", list }), hasUnreplicatedData: () => list.length > 0 });
  await assert.rejects(q.seed("db", storeOf([])), { code: "BAD_OPTION", outcome: "not-applied", message: /is empty/u });
  assert.equal((await q.log("db").end()).index, 0);

  const right = storeOf(["old"]);
  await q.seed("db", right);
  await q.seed("db", right);
  await q.seed("cannot tell", listStore());
});

test("a trim is refused beyond the newest snapshot of any store", async (t) => {
  const { q, open } = await start(t);
  const log = q.log("db");
  const operatorOf = (name) => new StoreOperator(log, name, {});
  const { call } = await open();
  await using other = await q.replicate("db", listStore(), { name: "other" });
  for (const word of "abc") await call(word);
  await other.barrier();
  await log.trim(1);
  await assert.rejects(log.trim(2), { code: "REFUSED", outcome: "not-applied", message: /store snapshot db\./u });
  await operatorOf().saveSnapshot(0);
  await assert.rejects(log.trim(2), { code: "REFUSED", message: /store forget db --name=other/u });
  await other.close();
  await operatorOf("other").forget(false);
  await call("d");
  await assert.rejects(log.trim((await log.end()).position), { code: "REFUSED", detail: { beforeMax: 3 } });
  await log.trim(3);
  assert.equal((await log.read())[0].index, 3);
  assert.equal(await (await open()).call("e"), 5);
});

test("an empty store does not replace the data of the replicas", async (t) => {
  const { q, open } = await start(t);
  const replica = await open();
  await replica.call("a");
  const empty = { ...listStore(), hasUnreplicatedData: () => false };
  await assert.rejects(q.seed("db", empty, { replace: true }), { code: "BAD_OPTION", message: /is empty/u });
  await assert.rejects(q.seed("db", listStore(), { name: undefined, replace: true }), {
    code: "BAD_OPTION",
    message: /name is undefined/u,
  });
  await assert.rejects(q.seed("db", empty), {
    code: "REFUSED",
    message: /leave out seed.*rebuilds a file that was lost/u,
  });
  assert.equal(await replica.call("b"), 2);
});

test("a digest that is begun does not pause the calls", async (t) => {
  const { world, open } = await start(t);
  const gate = new AbortController();
  const store = listStore();
  let hasBegun = false;
  function beginDigest() {
    const digest = store.digest();
    hasBegun = true;
    return () => once(gate.signal, "abort").then(() => digest);
  }
  const [slow, other] = [await open({ ...store, beginDigest }), await open()];
  await other.barrier();
  const comparing = slow.compare();
  await world.until(() => hasBegun);
  assert.equal(await slow.call("a"), 1);
  gate.abort();
  const expected = { index: 1, agreeing: [other.client.owner], differing: [], silent: [], isOutvoted: false };
  assert.deepEqual(await comparing, expected);
});

test("readers get the positions of the default store, and are refused those of another log", async (t) => {
  const { q, open } = await start(t);
  const { call, store } = await open();
  await call("a");
  await q.log("other").append("a");
  const { position } = store.disk;
  assert.deepEqual([(await q.log("db").end()).position, (await q.log("db").read())[0].position], [position, position]);
  const foreign = position.replace(/^\d+@\d+/u, (await q.log("other").end()).position);
  for (const use of [(log) => log.read({ after: foreign }), (log) => log.trim(foreign)])
    await assert.rejects(use(q.log("other")), { code: "LOG_CHANGED", message: /another log/u });
});
