import assert from "node:assert/strict";
import { test } from "node:test";
import * as v from "valibot";
import { range, table, typed } from "@quorate/app";
import { KEYSPACE_MACHINE, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { startCluster } from "../virtual-cluster.ts";
import { collect } from "./app-cluster.ts";
import { tableAllowingList } from "../../app/unnamed-indexes.ts";

const itemsWith = (...indexes) => tableAllowingList({ name: "items", record: typed(), key: "id", indexes });
const items = itemsWith(["color", "price"]);
const tasks = table({
  name: "tasks",
  record: typed(),
  key: "id",
  indexes: { byBoard: ["board", "status", "rank"], bySlug: { unique: ["slug"] } },
});
const idsOf = ({ records }) => records.map(({ id }) => id);
const connect = async (t) => (await startCluster(t, { nodes: 1, groups: 2 })).connect();
const putAll = (q, definition, records) =>
  q.transact((tx) => records.forEach((each) => tx.table(definition).at("t").put(each)));

test("a record that cannot be indexed is named by the build, and can be corrected", async (t) => {
  const q = await connect(t);
  await q
    .table(itemsWith())
    .at("t")
    .put({ id: 7, color: ["red"] });
  const own = q.table(items).at("t");
  await assert.rejects(own.find("color", "red"), { code: "BAD_OPTION", message: /key 7: .*Correct the record/ });
  await own.put({ id: 7, color: "red" });
  assert.deepEqual(idsOf(await own.find("color", "red")), [7]);
});

test("bad records and arguments are refused at once", async (t) => {
  const q = await connect(t);
  const checked = table({ name: "items", record: v.object({ id: v.number() }), key: "id" });
  const own = q.table(items).at("t");
  for (const [call, message] of [
    [() => q.table(checked).at("t").put({ id: "1" }), /the record is invalid: id: /],
    [() => own.put({ color: "red" }), /"id" is the key/],
    [() => own.put({ id: NaN }), /"id" is the key/],
    [() => own.put({ id: 1, color: "é".repeat(151) }), /at most 300 bytes/],
    [() => own.put({ id: 1, save() {} }), /function/],
    [() => own.find("price", 1), /no index begins with "price"/],
    [() => own.find("color", undefined), /is undefined/],
    [() => own.list({ limit: 0 }), /limit/],
    [() => own.getMany("12"), /an array/],
    [() => own.update(1, { id: 2 }), /cannot change the key/],
    [() => own.update(1, new Map()), /needs an object/],
    [() => own.put({ id: 1, color: new Date(0) }), /Only an index with a name takes a Date/],
  ])
    await assert.rejects(call, { code: "BAD_OPTION", message });
  assert.deepEqual(await collect(q.table(items).tenants()), []);
});

test("a cursor or a bound is obeyed or refused", async (t) => {
  const q = await connect(t);
  const own = q.table(tasks).at("t");
  await putAll(
    q,
    tasks,
    [1, 2, 3, 4].map((id) => ({ id, board: 7, status: "open", rank: id })),
  );
  const ranks = (rank) => own.query("byBoard", { board: 7, status: "open", rank });
  const { next } = await ranks(range({ gt: 0 })).page({ limit: 1 });
  for (const [call, message] of [
    ...["junk", "a", "b1", "1", next, next.slice(0, -1)].map((after) => [() => own.list({ after }), /"after" must be/]),
    [() => ranks(range({ gt: 0 })).page({ after: "aa" }), /"after" must be/],
    [() => ranks([1, 2]), /must be a string/],
    [() => own.all(2), /a range of keys/],
    [() => own.query("byBoard", { status: "open" }), /cannot select by status/],
    [() => own.query("byBoard", { board: range({ gt: 1 }), status: "open" }), /a range only for the next/],
    [() => own.query("byRank"), /Its names are: byBoard, bySlug/],
  ])
    await assert.rejects(async () => call(), { code: "BAD_OPTION", message });
  assert.deepEqual(idsOf(await ranks(range({ gte: 3 })).page({ after: next })), [3, 4]);
  assert.deepEqual(idsOf(await ranks(range({ gte: 3 })).page({ after: next, descending: true })), []);
});

test("a text in place of a number is an error", async (t) => {
  const own = (await connect(t)).table(tasks).at("t");
  await own.insert({ id: 1, board: 7, status: "open" });
  for (const call of [
    () => own.get("1"),
    () => own.getMany([1, "1"]),
    () => own.update("1", { status: "done" }),
    () => own.delete("1"),
    () => own.find("board", "7"),
    () => own.query("byBoard", { board: "7" }).watch().next(),
    () => own.all(range({ gte: "1" })).count(),
    () => own.query("byBoard", { board: range({ lt: "8" }) }).page(),
    () => own.query("byBoard", { board: "7" }).count(),
    () => own.query("byBoard", { board: "7", status: "open" }).page(),
  ])
    await assert.rejects(call, { code: "BAD_OPTION", message: /^table "tasks", tenant "t".* number/ }, String(call));
  assert.deepEqual([await own.get("2"), await own.count("board", "8")], [null, 0]);
});

test("a text or a number in place of a date is an error", async (t) => {
  const own = (await connect(t)).table(tasks).at("t");
  await own.insert({ id: 1, board: new Date("2030-01-02") });
  for (const board of ["2030-01-02T00:00:00.000Z", range({ lt: "2031-01-01" }), range({ gte: Date.UTC(2030, 0) })])
    await assert.rejects(own.query("byBoard", { board }).page(), {
      code: "BAD_OPTION",
      message: /"board" were a Date/,
    });
});

test("a record that stops the build of a unique index can be corrected", async (t) => {
  const q = await connect(t);
  await q
    .table({ ...tasks, indexes: [], named: [] })
    .at("t")
    .put({ id: 1, slug: ["a"] });
  const own = q.table(tasks).at("t");
  await assert.rejects(own.insert({ id: 2, slug: "a" }), { message: /key 1: .*Correct the record/ });
  await own.update(1, { slug: "a" });
  await assert.rejects(own.insert({ id: 2, slug: "a" }), { reason: "not-unique" });
});

test("a client with another key is refused", async (t) => {
  const q = await connect(t);
  await q.table(items).at("t").put({ id: 1, sku: 2 });
  const other = q.table(tableAllowingList({ name: "items", record: typed(), key: "sku", indexes: ["color"] })).at("t");
  for (const call of [
    () => other.get(1),
    () => other.get(2),
    () => other.list(),
    () => other.count("color", "red"),
    () => other.put({ id: 1, sku: 2 }),
    () => other.update(1, { color: "red" }),
    () => other.delete(1),
  ])
    await assert.rejects(call, { code: "BAD_OPTION", message: /key/ }, String(call));
  assert.deepEqual((await q.table(items).at("t").list()).records, [{ id: 1, sku: 2 }]);
});

test("bytes that a caller has read are its own", async (t) => {
  const q = await connect(t);
  await q.transact(async (tx) => {
    const own = tx.table(items).at("t");
    own.put({ id: 1, bytes: Uint8Array.of(1) });
    (await own.get(1)).bytes.fill(9);
  });
  assert.deepEqual((await q.table(items).at("t").get(1)).bytes, Uint8Array.of(1));
});

test("a write waits for an intent that holds its entry", async (t) => {
  const cluster = await startCluster(t, { nodes: 1, groups: 2 });
  const q = cluster.connect();
  // The lower group coordinates, so the intent is in the higher one.
  for (const [tenant, from, to] of [
    ["first", 3, 2],
    ["t", 2, 3],
  ]) {
    await q.table(tasks).at(tenant).insert({ id: 0 });
    const span = spanOfPrefix(tenantPrefix("table.tasks", tenant));
    await cluster.nodes[0].moveSlice({ machine: KEYSPACE_MACHINE, span, from, to });
  }
  const own = q.table(tasks).at("t");
  const withIntent = async (work) => {
    cluster.stepTraps.delay("resolve", 1, 300);
    await q.transact((tx) => (tx.table(tasks).at("first").put({ id: 0 }), work(tx.table(tasks).at("t"))));
  };
  await withIntent((held) => held.insert({ id: 1, slug: "a" }));
  await assert.rejects(own.insert({ id: 2, slug: "a" }), { reason: "not-unique" });
  await withIntent((held) => held.count("board", 7));
  await own.insert({ id: 2, board: 7 });
  assert.ok(cluster.world.nowMs >= cluster.stepTraps.endMs, "the entry came into a span that the intent had read");
  assert.equal(await own.count("board", 7), 1);
});

test("until log version 6, indexes without names work, and names and migrations are refused", async (t) => {
  let isOld = true;
  const beforeOpen = (options) => {
    if (isOld) options.machine.machines[0] = { name: "session", versionMin: 1, versionMax: 5 };
    return options;
  };
  const cluster = await startCluster(t, { nodes: 1, groups: 1, perNode: () => ({ hooks: { beforeOpen } }) });
  const q = cluster.connect();
  const own = q.table(items).at("t");
  for (const id of [1, 2, 3]) await own.insert({ id, color: "red" });
  await own.update(1, { color: "blue" });
  await own.delete(2);
  assert.deepEqual([await own.count("color", "red"), await own.count("color", "blue")], [1, 1]);
  const named = q.table(
    table({ name: "items", record: typed(), key: "id", indexes: { byColor: { unique: ["color"] } } }),
  );
  const migrated = q.table(table({ name: "items", record: typed(), key: "id", migrations: { same: (old) => old } }));
  for (const newer of [named, migrated])
    for (const tenant of ["t", "empty"])
      await assert.rejects(newer.at(tenant).insert({ id: 4 }), { code: "NOT_ACTIVE", message: /upgrade status/ });

  isOld = false;
  await cluster.nodes[0].restart();
  const isRefused = (error) => error.code === "NOT_ACTIVE" || Promise.reject(error);
  while (await named.at("t").insert({ id: 4, color: "green" }).catch(isRefused)) await cluster.world.sleep(100);
  await assert.rejects(own.update(1, { color: "red" }), { reason: "not-unique" });
});

test("a write in a callback that nobody awaits fails the transaction", async (t) => {
  const q = await connect(t);
  const readOften = async (own, id) => {
    for (let count = 0; count < 20; count++) await own.get(id);
  };
  // The first record needs no request, because the transaction has written it.
  for (const id of [1, 2]) {
    const careless = (tx) => {
      const own = tx.table(items).at("t");
      own.put({ id: 1 });
      [id].forEach((each) => void readOften(own, each).then(() => own.put({ id: 3 })));
    };
    await assert.rejects(q.transact(careless), { code: "BAD_OPTION", message: /forEach does not wait/ });
  }
  assert.deepEqual(idsOf(await q.table(items).at("t").list()), []);
});

test("an idempotency key returns the first result for a day, and does not store an error", async (t) => {
  const cluster = await startCluster(t, { nodes: 1, groups: 2 });
  const q = cluster.connect();
  const take = (idempotencyKey) =>
    q.transact(async (tx) => new Set([await tx.table(items).at("t").nextNumber()]), {
      idempotencyKey,
      request: "take",
    });
  await assert.rejects(
    q.transact(() => assert.fail("on purpose"), { idempotencyKey: "a", request: "fail" }),
    /on purpose/,
  );
  await assert.rejects(
    q.transact(() => () => 1, { idempotencyKey: "a", request: "fail" }),
    { code: "BAD_OPTION", message: /plain data/ },
  );
  await assert.rejects(take(""), { code: "BAD_OPTION" });
  assert.deepEqual(await Promise.all([take("a"), take("a"), take("a")]), [new Set([1]), new Set([1]), new Set([1])]);
  assert.deepEqual(await take("b"), new Set([2]));
  const { entry, logTimeMs } = await q.keyspace("quorate.once").read("a");
  assert.equal(Math.round((entry.expiresAtMs - logTimeMs) / 3_600_000), 24);
});
