import assert from "node:assert/strict";
import { test } from "node:test";
import * as v from "valibot";
import { table, typed } from "@quorate/app";
import { startCluster } from "../virtual-cluster.ts";
import { collect } from "./app-cluster.ts";

const itemsWith = (...indexes) => table({ name: "items", record: typed(), key: "id", indexes });
const items = itemsWith(["color", "price"]);
const idsOf = ({ records }) => records.map(({ id }) => id);
const connect = async (t) => (await startCluster(t, { nodes: 1, groups: 2 })).connect();
const putAll = (q, definition, records) =>
  q.transact((tx) => records.forEach((each) => tx.table(definition).at("t").put(each)));

test("pages follow the order of numbers and texts, in both directions", async (t) => {
  const q = await connect(t);
  const ids = [-Infinity, -10, -2.5, 0, 1e-9, 2, 10, 2 ** 53, "", "a", "a\0", "a\u0001", "ab", "é", "😀"];
  await putAll(
    q,
    items,
    ids.toReversed().map((id) => ({ id })),
  );
  for (const descending of [false, true]) {
    const found = [];
    for (let page = { next: undefined }; page.next !== ""; found.push(...idsOf(page)))
      page = await q.table(items).at("t").list({ after: page.next, limit: 4, descending });
    assert.deepEqual(found, descending ? ids.toReversed() : ids);
  }
  assert.deepEqual(await q.table(items).at("t").getMany([-0, "3", 2]), [{ id: 0 }, null, { id: 2 }]);
  assert.deepEqual(await q.table(items).at("other").find("color", "red"), { records: [], next: "" });
  assert.deepEqual(await collect(q.table(items).tenants()), ["t"]);
});

test("an index that is added later is built by its first use, kept up by older clients, and can be dropped", async (t) => {
  const q = await connect(t);
  const old = itemsWith();
  for (const first of [0, 250])
    await putAll(
      q,
      old,
      Array.from({ length: 250 }, (_, n) => ({ id: first + n, color: n % 2 })),
    );
  assert.equal(await q.transact((tx) => tx.table(items).at("t").count("color", 1)), 250);
  await q.table(old).at("t").put({ id: 0, color: 1 });
  assert.equal(await q.table(items).at("t").count("color", 1), 251);
  await assert.rejects(q.table(items).dropIndex(["color", "price"]), { code: "BAD_OPTION" });
  await q.table(old).dropIndex(["color", "price"]);
  await q.table(old).at("t").delete(0);
  assert.deepEqual(await q.tenants("table.items").at("t").count({ prefix: "index/" }), { count: 0 });
  await q.table(items).buildIndexes();
  assert.equal(await q.transact((tx) => tx.table(items).at("t").count("color", 1)), 250);
});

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
  ])
    await assert.rejects(call, { code: "BAD_OPTION", message });
  assert.deepEqual(await collect(q.table(items).tenants()), []);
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
    q.transact(async (tx) => new Set([await tx.table(items).at("t").nextNumber()]), { idempotencyKey });
  await assert.rejects(
    q.transact(() => assert.fail("on purpose"), { idempotencyKey: "a" }),
    /on purpose/,
  );
  await assert.rejects(
    q.transact(() => () => 1, { idempotencyKey: "a" }),
    { code: "BAD_OPTION", message: /plain data/ },
  );
  await assert.rejects(take(""), { code: "BAD_OPTION" });
  assert.deepEqual(await Promise.all([take("a"), take("a"), take("a")]), [new Set([1]), new Set([1]), new Set([1])]);
  assert.deepEqual(await take("b"), new Set([2]));
  const { entry, logTimeMs } = await q.keyspace("quorate.once").read("a");
  assert.equal(Math.round((entry.expiresAtMs - logTimeMs) / 3_600_000), 24);
});
