import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { room, table, typed } from "@quorate/app";
import { applyDeploy, planDeploy, readDeploys } from "@quorate/cluster";
import { fromReducer } from "@quorate/machine";
import { collectGarbage } from "../../collect-garbage.ts";
import { bundleSource } from "../../server/app/bundle-source.ts";
import { collect, startApp } from "./app-cluster.ts";

const counter = (fields = {}) =>
  room({ name: "counter", state: { n: 0 }, methods: { add: (c, by) => (c.state.n += by) }, ...fields });
const inCents = { cents: (old) => ({ n: old.n * 100 }) };

test("a migration runs once for each stored room, for calls, reads, lists and open watches", async (t) => {
  const { q, deploy } = await startApp(t, { counter: counter() });
  const rooms = q.room(counter());
  await Promise.all(["a", "b"].map((id) => rooms.at(id).add(1)));
  const watch = rooms.at("b").watch()[Symbol.asyncIterator]();
  assert.deepEqual((await watch.next()).value, { n: 1 });
  await deploy({ counter: counter({ migrations: inCents }) });
  assert.deepEqual((await watch.next()).value, { n: 100 });
  assert.deepEqual(
    [await rooms.at("a").add(1), await rooms.at("a").add(1), await rooms.at("new").add(1)],
    [101, 102, 1],
  );
  assert.deepEqual(Object.fromEntries(await collect(rooms.entries())), { a: { n: 102 }, b: { n: 100 }, new: { n: 1 } });
});

test("a new field gets its initial value, and a field that a method has deleted stays away", async (t) => {
  const methods = { drop: (c) => delete c.state.n };
  const { q, deploy } = await startApp(t, { counter: counter({ methods }) });
  const a = q.room(counter({ methods })).at("a");
  await a.drop();
  await deploy({ counter: counter({ methods, state: { n: 0, tags: ["new"] } }) });
  assert.deepEqual(await a.read(), { tags: ["new"] });
});

test("a deploy is refused if its migration fails on any stored room, or it removes a method without force", async (t) => {
  const { q, deploy } = await startApp(t, { counter: counter() });
  await Promise.all(
    Array.from({ length: 250 }, (_, n) =>
      q
        .room(counter())
        .at(`${1000 + n}`)
        .add(n + 1),
    ),
  );
  const before = await readDeploys(q, { timeoutMs: 5_000 });
  const picky = counter({ migrations: { picky: (old) => (old.n === 250 ? old.missing.field : old) } });
  await assert.rejects(deploy({ picky }), { code: "BAD_OPTION", message: /room counter "1249" cannot be migrated/ });
  const forgetful = counter({
    migrations: {
      forgetful: (old) => {
        old.n++;
      },
    },
  });
  await assert.rejects(deploy({ forgetful }), { message: /"forgetful" of room "counter" must return the state/ });
  await assert.rejects(deploy({ counter: counter({ methods: {} }) }), { message: /method counter.add.*--force/ });
  assert.deepEqual(await readDeploys(q, { timeoutMs: 5_000 }), before);
  await deploy({ counter: counter({ methods: {} }) }, { force: true });
  await assert.rejects(q.room(counter()).at("1000").add(1), { code: "REFUSED" });
});

test("a deploy fails if another has come since its checks", async (t) => {
  const { q, deploy } = await startApp(t, { counter: counter() });
  const [{ clock }, options] = [q.process, { force: false, timeoutMs: 5_000 }];
  const stale = { file: "app.ts", code: "0", manifest: { rooms: [], tables: [], queues: [] } };
  await deploy({ counter: counter() });
  const plan = await planDeploy(q, clock, stale, { ...options, force: true });
  const { id } = await deploy({ counter: counter({ migrations: inCents }) });
  await assert.rejects(applyDeploy(q, clock, stale, plan, options), {
    code: "REFUSED",
    message: new RegExp(`^deploy ${id} has come between`),
  });
});

test("a group that does not take a deploy is named, also in the status, and switches when it can", async (t) => {
  const { q, cluster, world, deploy } = await startApp(t, { counter: counter() });
  const mend = cluster.stepTraps.intercept(
    ({ step, group }) => step === "install" && group === 3,
    Infinity,
    () => {},
  );
  const { id, behind } = await deploy({ counter: counter({ migrations: inCents }) }, { timeoutMs: 1_000 });
  assert.deepEqual(
    behind.map(({ group }) => group),
    [3],
  );
  const problems = () => cluster.nodes.flatMap((node) => node.assembled.status().deployProblem ?? []);
  await world.until(() => problems().length > 0);
  assert.match(problems().join(), /not in force in group 3/);
  mend();
  await world.until(async () => (await readDeploys(q, { timeoutMs: 5_000 })).every((each) => each.deploy?.id === id));
  await world.until(() => problems().length === 0);
});

test("the next deploy cures a method, a timer and a call between rooms that loop for ever", async (t) => {
  const release = (spin) => {
    const add = (c, by) => (spin(), (c.state.n += by));
    const start = (c) => (c.setTimer(c.dateMs + 100), c.room(counter()).at("other").add(5));
    return { counter: counter({ timer: (c) => void add(c, 10), methods: { add, start } }) };
  };
  const { q, world, deploy, runners } = await startApp(t, null, { nodes: 1, groups: 1 });
  const [endless, cured] = [release(() => runners.hang()), release(() => {})];
  await deploy(endless);
  const rooms = q.room(cured.counter);
  await assert.rejects(rooms.at("a").add(1), { code: "MACHINE_FAULT", message: /"add" .* was stopped/ });
  await rooms.at("a").start();
  await world.sleep(5_000);
  assert.deepEqual(await collect(rooms.entries()), [["a", { n: 0 }]]);
  await deploy(cured);
  assert.equal(await rooms.at("b").add(1), 1);
  await world.sleep(70_000);
  assert.deepEqual(Object.fromEntries(await collect(rooms.entries())), { a: { n: 10 }, b: { n: 1 }, other: { n: 5 } });
});

test("a room takes calls just before its failed timer runs again", async (t) => {
  const timer = () => assert.fail("on purpose");
  const methods = { start: (c) => c.setTimer(c.dateMs + 100), add: (c) => (c.state.n += 1) };
  const alarms = room({ name: "alarms", state: { n: 0 }, timer, methods });
  const { q, world, faults } = await startApp(t, { alarms }, { nodes: 1, groups: 1 });
  await q.room(alarms).at("a").start();
  await world.until(() => faults.length > 0);
  await world.sleep(59_500);
  assert.equal(await q.room(alarms).at("a").add(), 1);
});

test("the heap does not grow with the number of deploys", async (t) => {
  // V8's cache keeps the source of unused code until that has aged, and forced collections age nothing.
  setFlagsFromString("--stress-flush-code");
  t.after(() => setFlagsFromString("--no-stress-flush-code"));
  const source = `import { room } from "quorate";
    export const counter = room({ name: "counter", state: { n: 0 }, methods: { add: (c) => (c.state.n = "MARK".length) } });`;
  const bundle = await bundleSource(t, source);
  const { q, world, deploy } = await startApp(t, null, {
    nodes: 1,
    limits: { checkpointEntries: 5, commandBytesMax: 1 << 18, unitBytesMax: 1 << 19, segmentBytes: 1 << 20 },
  });
  const heapAfter = async (from, to) => {
    for (let release = from; release < to; release++) {
      await deploy({ code: bundle.code.replace("MARK", "x".repeat(200_000 + release)) });
      assert.equal(await q.room(counter()).at("a").add(), 200_000 + release);
    }
    // The runners of earlier deploys end when they have been idle for a while.
    await world.sleep(60_000);
    // The first collection drops the code, and the second its source.
    await collectGarbage();
    await collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  const before = await heapAfter(0, 10);
  const grownBytes = (await heapAfter(10, 60)) - before;
  assert.ok(grownBytes < (50 * 200_000) / 3, `${grownBytes} bytes more`);
});

test("a migration is refused if it misses a field that an idle room has only got from the initial state", async (t) => {
  const { q, deploy } = await startApp(t, { counter: counter() });
  await q.room(counter()).at("idle").add(5);
  await deploy({ counter: counter({ state: { n: 0, limit: 10 } }) });
  const next = (cents) => ({ counter: counter({ state: { n: 0, limit: 1_000 }, migrations: { cents } }) });
  const convert = (old) => ({ n: old.n * 100, limit: old.limit * 100 });
  await assert.rejects(deploy(next(convert)), /room counter "idle" was stored before it had limit/u);
  await deploy(next((old) => convert({ limit: 10, ...old })));
  assert.deepEqual(await q.room(counter()).at("idle").read(), { n: 500, limit: 1_000 });
});

test("a group gets a deploy that reaches its leader's node by a snapshot of the main group", async (t) => {
  // This machine follows the code in the snapshot, which so takes many turns after it.
  const large = fromReducer({ name: "large", version: 1, initial: "", apply: (_, length) => ["x".repeat(length), 0] });
  const options = { groups: 3, limits: { checkpointEntries: 50 } };
  const { q, cluster, world, deploy } = await startApp(t, { counter: counter() }, options, [large]);
  await q.machine(large).call(2_000_000);
  const [main, ...leaders] = await Promise.all([1, 2, 3, 4].map((group) => cluster.leader(group)));
  const lagging = leaders.find((node) => node !== main);
  const dropped = world.drop(({ kind, group, to }) => kind === "peer" && group === 1 && to.address === lagging.address);
  const { id, behind } = await deploy({ counter: counter({ migrations: inCents }) }, { timeoutMs: 3_000 });
  assert.notEqual(behind.length, 0);
  for (const pauseMs of [40_000, 0]) {
    for (let count = 0; count < 130; count++) await q.kv.put(`key ${count % 40}`, "x".repeat(20_000));
    await world.sleep(pauseMs);
  }
  dropped.end();
  await world.sleep(8_000);
  assert.ok(lagging.replica(1).status().counters["snapshots-installed"] > 0);
  assert.deepEqual(
    new Set((await readDeploys(q, { timeoutMs: 5_000 })).map((group) => group.deploy.id)),
    new Set([id]),
  );
});

test("removing a field needs force only while a stored room has it, also through a migration", async (t) => {
  const methods = {
    touch: (c) => {
      c.state.n++;
    },
    drop: (c) => delete c.state.note,
  };
  const [plain, noted] = [{ n: 0 }, { n: 0, note: "" }].map((state) => counter({ methods, state }));
  const { q, deploy } = await startApp(t, { noted });
  await deploy({ plain });
  await q.room(plain).at("older").touch();
  await deploy({ noted });
  await q.room(noted).at("with note").touch();
  await assert.rejects(deploy({ plain }), { message: /field counter.note .*"with note" has it.*--force/ });
  await q.room(noted).at("with note").drop();
  assert.deepEqual((await deploy({ plain })).plan.removed, ["field counter.note"]);

  const migrations = { note: (old) => ({ ...old, note: `was ${old.n}` }) };
  await deploy({ counter: counter({ methods, migrations, state: { n: 0, note: "" } }) });
  await assert.rejects(deploy({ counter: counter({ methods, migrations }) }), { message: /"older" has it/ });
});

const users = (more = {}) =>
  table({ name: "users", record: typed(), key: "id", indexes: { byMail: ["mail"] }, ...more });

for (const { what, old = users(), next } of [
  { what: "removing a table", next: users({ name: "people" }) },
  { what: "changing a table's key", next: users({ key: "mail" }) },
  { what: "removing a table's migration", old: users({ migrations: { same: (row) => row } }), next: users() },
]) {
  test(`${what} needs force only while a tenant has records`, async (t) => {
    const { q, deploy } = await startApp(t, { old });
    await deploy({ next });
    await deploy({ old });
    for (const tenant of ["a", "b"]) await q.table(old).at(tenant).put({ id: 1, mail: "x" });
    await q.table(old).at("a").delete(1);
    await assert.rejects(deploy({ next }), { code: "BAD_OPTION", message: /tenant "b" has records.*--force/ });
    await q.table(old).at("b").delete(1);
    assert.deepEqual((await deploy({ next })).behind, []);
  });
}
