/** Skips, seeds and disputes, in orders of events that the models do not draw. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreOperator } from "@quorate/sdk";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "./list-store.ts";

const diskOf = (list = [], position = "") => ({ position, list });
const failing = (disk, method: string) => ({ ...listStore(disk), [method]: () => assert.fail("ENOSPC") });

function picky(disk = diskOf()) {
  const store = listStore(disk);
  store.beforeApply = (entries) => assert.ok(entries.every(({ value }) => value !== "poison"));
  return store;
}

/** Lets a store stand still before its next batch, until the returned function is called. */
function stall(store) {
  let resume;
  const gate = new Promise((resolve) => (resume = resolve));
  store.beforeApply = () => gate;
  return resume;
}

async function start(t) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const [{ world }, q, warnings] = [cluster, cluster.connect(), []];
  async function open(store = listStore(), options = {}) {
    const onWarning = (text: string) => warnings.push(text);
    return { ...(await cluster.connect().replicate("db", store, { onWarning, ...options })), store };
  }
  /** Three replicas have applied "a", and the first one has then changed it. */
  async function openWithRot() {
    const replicas = [await open(), await open(), await open()];
    await replicas[0].call("a");
    for (const { barrier } of replicas) await barrier();
    replicas[0].store.disk.list[0] = "rotten";
    return replicas;
  }
  async function readAnew() {
    const fresh = await open();
    await fresh.barrier();
    await fresh.close();
    return fresh.store.disk.list;
  }
  const log = q.log("db");
  return { world, q, log, warnings, open, openWithRot, readAnew, operator: new StoreOperator(log, undefined, {}) };
}

test("a skip of the wrong entry needs force, and the right one can still follow", async (t) => {
  const { world, log, open, operator } = await start(t);
  const halted = await open(picky());
  await halted.call("a");
  await assert.rejects(halted.call("poison"), { code: "HALTED" });
  await log.append("b");
  await world.until(async () => (await operator.status()).stores[0].replicas[0]?.state === "halted");
  await assert.rejects(operator.skip(1, true), { code: "REFUSED", message: /got past/u });
  await assert.rejects(operator.skip(3, false), { code: "REFUSED", message: /--force/u });
  await operator.skip(3, true);
  await operator.skip(2, false);
  await (await open(picky(halted.store.disk))).barrier();
  assert.deepEqual(halted.store.disk.list, ["a", "b"]);
});

test("a busy replica that has applied an entry halts when that is skipped", async (t) => {
  for (const gapMs of [0, 1, 2, 3, 5, 8, 13, 20]) {
    const { world, log, open, operator } = await start(t);
    const { call, ended } = await open();
    // Its next report comes a second later, so the operator does not know of this entry.
    await call("skipped");
    const appending = (async () => {
      for (let left = 30; left > 0 && !ended.aborted; left--) await log.append("x").then(() => world.sleep(gapMs));
    })();
    await Promise.all([operator.skip(1, true), appending]);
    assert.equal(await world.until(() => ended.reason?.code), "LOG_CHANGED");
    world.close();
  }
});

test("late votes keep new replicas from the snapshots of a bad one, also from the earlier", async (t) => {
  const { world, open, openWithRot, operator, warnings } = await start(t);
  const [bad, ...good] = await openWithRot();
  const resumes = good.map(({ store }) => stall(store));
  await bad.call("b");
  await world.sleep(100);
  for (const value of ["c", "d"]) await bad.call(value).then(() => operator.saveSnapshot(60_000));
  // Otherwise it counts the late votes too, and orders a right snapshot.
  await bad.close();
  for (const resume of resumes) resume();
  await world.sleep(2_000);
  await assert.rejects((await open()).barrier(), { code: "TRIMMED" });
  assert.equal(new Set(warnings.filter((text) => text.includes("dispute the snapshot"))).size, 2);
  await operator.saveSnapshot(60_000);
  const fresh = await open();
  await fresh.barrier();
  assert.deepEqual(fresh.store.disk.list, ["a", "b", "c", "d"]);
});

test("an outvoted replica neither answers nor saves alone after a restart, although the others have agreed since", async (t) => {
  const { open, openWithRot, operator, readAnew } = await start(t);
  const [bad, ...good] = await openWithRot();
  assert.equal((await bad.compare()).isOutvoted, true);
  await bad.close();
  await good[0].call("b");
  assert.equal((await good[0].compare()).agreeing.length, 1);
  for (const { close } of good) await close();
  const alone = await open(listStore(bad.store.disk));
  await assert.rejects(alone.call("c", { timeoutMs: 2_000 }), { code: "DEADLINE", outcome: "not-applied" });
  await assert.rejects(operator.saveSnapshot(3_000), { code: "REFUSED" });
  assert.deepEqual([await readAnew(), bad.store.disk.list], [["a", "b"], ["rotten"]]);
});

test("a store does not vote again at a marker after each restart", async (t) => {
  const { world, open, openWithRot, warnings } = await start(t);
  const [bad, good] = await openWithRot();
  await good.compare();
  for (const { close } of [bad, good]) await close();
  for (const { store } of [bad, bad, bad, good]) {
    warnings.length = 0;
    const { close } = await open(listStore(store.disk));
    await world.sleep(1_000);
    await close();
  }
  assert.doesNotMatch(warnings.join(), /outvoted/u, "the last replica is the good one");
});

test("a replica that stands still does not keep the others from saving", async (t) => {
  const { world, log, open, operator } = await start(t);
  await open();
  const slow = await open(listStore(), { snapshotBytes: 200 });
  for (const value of ["a", "b"]) await slow.call(value);
  stall(slow.store);
  await log.append("c");
  await world.sleep(5_000);
  assert.equal((await operator.saveSnapshot(60_000)).index, 3);
});

test("another seed does not overwrite the store of an unfinished one", async (t) => {
  const { q, open } = await start(t);
  const disk = diskOf(["only copy"]);
  await assert.rejects(q.seed("db", failing(disk, "save")), { outcome: "not-applied", message: /ENOSPC/u });
  await q.seed("db", listStore());
  await assert.rejects(q.seed("db", listStore(disk)), { code: "REFUSED" });
  await assert.rejects((await open(listStore(disk))).barrier(), { code: "LOG_CHANGED" });
  assert.deepEqual(disk.list, ["only copy"]);
});

test("two unfinished seeds do not turn a store into a replica", async (t) => {
  const { q, open } = await start(t);
  const [{ call }, disk] = [await open(), diskOf(["foreign"])];
  for (const method of ["save", "setPosition"]) {
    await call(method);
    await assert.rejects(q.seed("db", failing(disk, method), { replace: true, laterWrites: "discard" }), /ENOSPC/u);
  }
  await assert.rejects((await open(listStore(disk))).barrier(), { code: "LOG_CHANGED" });
});

test("a seed takes no replica of another log unasked, and replaces none of 0.5.0", async (t) => {
  const { q, log, open } = await start(t);
  await q.log("other").append("other");
  const foreign = diskOf(["other"], (await q.log("other").end()).position);
  for (const value of ["a", "b"]) await log.append(value);
  const own = diskOf(["a", "b"], (await log.end()).position);
  await q.seed("db", listStore(own), { replace: true });
  await assert.rejects((await open(listStore(foreign))).barrier(), { code: "LOG_CHANGED" });
  await assert.rejects(q.seed("typo", listStore(own)), { code: "LOG_CHANGED", message: /another log/u });
});

test("the slow seed of a new store survives the trims of another", async (t) => {
  const { world, q, open } = await start(t);
  const { call } = await open(listStore(), { snapshotBytes: 300 });
  await call("a");
  const store = listStore(diskOf(["existing"]));
  const save = () => world.sleep(3_000).then(() => JSON.stringify(store.disk));
  const seeding = q.seed("db", { ...store, save }, { name: "visits", replace: true });
  for (let left = 30; left > 0; left--) await call("x").then(() => world.sleep(100));
  await seeding;
  const fresh = await open(listStore(), { name: "visits" });
  await fresh.barrier();
  assert.equal(fresh.store.disk.list[0], "existing");
});

test("after a store is forgotten, its files go on, and a new replica does not serve without the seed", async (t) => {
  const { q, open, operator } = await start(t);
  const disk = diskOf(["existing"]);
  await q.seed("db", listStore(disk));
  await operator.forget(true);
  await assert.rejects((await open()).barrier(), { code: "HALTED", message: /Repeat the seed/u });
  assert.equal(await (await open(listStore(disk))).call("a"), 2);
});

test("a repeated seed gives a forgotten store a snapshot again, with its later writes", async (t) => {
  const { q, log, operator, readAnew } = await start(t);
  const disk = diskOf(["existing"]);
  await q.seed("db", listStore(disk));
  await log.append("later");
  await operator.forget(true);
  await q.seed("db", listStore(disk));
  assert.deepEqual(await readAnew(), ["existing", "later"]);
});

test("the store of an unfinished seed is told to repeat it, which works", async (t) => {
  const { q, open, readAnew } = await start(t);
  const disk = diskOf(["only copy"]);
  await assert.rejects(q.seed("db", failing(disk, "save")), /ENOSPC/u);
  await assert.rejects((await open(listStore(disk))).barrier(), /only copy of its data. Call seed/u);
  await q.seed("db", listStore(disk));
  assert.deepEqual(await readAnew(), ["only copy"]);
});

test("a seed from a replica that has missed another seed does not undo it unasked", async (t) => {
  const { q, open } = await start(t);
  const { call, close, store } = await open();
  await call("a").then(() => close());
  await q.seed("db", listStore(diskOf(["imported"])), { replace: true, laterWrites: "discard" });
  await assert.rejects(q.seed("db", store, { replace: true }), { code: "REFUSED", detail: { laterWrites: 1 } });
  await assert.rejects(q.seed("db", store, { laterWrites: "discard" }), { code: "BAD_OPTION" });
});

test("a replica warns of a seed for a store of another name", async (t) => {
  const { q, open, warnings } = await start(t);
  await q.seed("db", listStore(diskOf(["existing"])));
  await (await open(listStore(), { name: "web-2" })).barrier();
  assert.match(warnings.join(), /does not get the seed at entry 1, which is for the store without a name/u);
});

test("a halted replica stays listed after its report has expired, until one takes its place", async (t) => {
  const { world, log, open, operator } = await start(t);
  const [restarted, , healthy] = [await open(picky()), await open(picky()), await open()];
  await restarted.call("a");
  await world.sleep(100);
  await log.append("poison");
  await world.sleep(100_000);
  await healthy.close();
  for (const { disk, left } of [
    { disk: healthy.store.disk, left: 2 },
    { disk: restarted.store.disk, left: 1 },
    { disk: diskOf(), left: 0 },
  ]) {
    await (await open(listStore(disk))).barrier();
    assert.equal((await operator.listHalted()).length, left);
  }
});

test("the operator finds a command that never ends, and none while a replica makes progress", async (t) => {
  const { world, log, open, operator } = await start(t);
  const { call, store } = await open();
  await call("a");
  assert.equal(await operator.findStandstill("", 1), null);
  stall(store);
  await log.append("endless");
  await world.sleep(2_000);
  assert.deepEqual(await operator.findStandstill("", 2), { after: 1, commands: [{ index: 2, value: "endless" }] });
});
