import assert from "node:assert/strict";
import { test } from "node:test";
import * as v from "valibot";
import { range, table, typed } from "@quorate/app";
import { encodeCbor } from "@quorate/base";
import { checkStoredTenant, readStoredTenant } from "@quorate/sdk";
import { startCluster } from "../virtual-cluster.ts";
import { collect } from "./app-cluster.ts";
import { tableAllowingList } from "../../app/unnamed-indexes.ts";

const define = (fields) => tableAllowingList({ name: "items", record: typed(), key: "id", ...fields });

async function start(t) {
  const q = (await startCluster(t, { nodes: 1, groups: 1 })).connect();
  return { q, at: (definition) => q.table(definition).at("t"), raw: q.tenants("table.items").at("t") };
}

test("a migration may shift the values of a unique index, and lets no duplicate in meanwhile", async (t) => {
  const { at } = await start(t);
  const indexes = { byPlace: { unique: ["place"] } };
  const old = at(define({ indexes }));
  await Promise.all(Array.from({ length: 220 }, (_, id) => old.put({ id, place: id })));
  const next = at(define({ indexes, migrations: { fromOne: (row) => ({ ...row, place: row.place + 1 }) } }));
  await assert.rejects(next.insert({ id: -1, place: 220 }), { reason: "not-unique" });
  assert.equal(await next.query("byPlace", { place: range({ gte: 1 }) }).count(), 220);
});

test("the advice for a list of indexes replaces the stored ones with named ones", async (t) => {
  const { q, at } = await start(t);
  const list = ["mail", ["status", "due"]];
  const old = at(define({ indexes: list }));
  await old.put({ id: 1, mail: "a", status: "open", due: 2 });
  assert.throws(() => table({ name: "items", record: typed(), key: "id", indexes: list }), {
    code: "BAD_OPTION",
    message: /give each index a name.*buildIndexes\(\).*dropIndex\(/u,
  });

  const indexes = { byMail: ["mail"], byDue: ["status", "due"] };
  const named = table({ name: "items", record: typed(), key: "id", indexes });
  await q.table(named).buildIndexes();
  await old.put({ id: 2, mail: "b", status: "open", due: 1 });
  assert.equal(await old.count("status", "open"), 2);
  for (const fields of Object.values(indexes)) await q.table(named).dropIndex(fields);

  const stored = await readStoredTenant(q, "items", "t", {});
  assert.deepEqual(
    stored.indexes.map(({ fields, kind, state }) => ({ fields, kind, state })),
    Object.values(indexes).map((fields) => ({ fields, kind: "named", state: "built" })),
  );
  assert.deepEqual(await collect(checkStoredTenant(q, "items", "t", false, {})), []);
  const { records } = await at(named).find("status", "open");
  assert.deepEqual(
    records.map(({ id }) => id),
    [2, 1],
  );
  assert.equal((await at(named).first("byMail", { mail: "b" })).id, 2);
});

test("a migration may turn the field of an index without a name into a date", async (t) => {
  const { at, raw } = await start(t);
  await at(define({ indexes: ["due"] })).put({ id: 1, due: 5 });
  const migrations = { asDate: (row) => ({ ...row, due: new Date(row.due) }) };
  const next = at(define({ indexes: { byDue: ["due"] }, migrations }));
  await next.put({ id: 2, due: new Date(3) });
  assert.deepEqual(await collect(next.query("byDue")), [
    { id: 2, due: new Date(3) },
    { id: 1, due: new Date(5) },
  ]);
  assert.deepEqual(await raw.count({ prefix: "index/" }), { count: 2 });
});

test("the keys of a tenant that is partly migrated can be copied in their order", async (t) => {
  const { q, at, raw } = await start(t);
  const next = define({ migrations: { twice: (row) => ({ ...row, n: 2 * row.n }) } });
  await at(define({})).put({ id: 1, n: 1 });
  await at(next).put({ id: 2, n: 4 });
  for await (const { key, value } of raw.scan({ prefix: "" }))
    await q.tenants("table.items").at("copy").put(key, value);
  const copied = await collect(q.table(next).at("copy").all());
  assert.deepEqual(
    copied.map(({ n }) => n),
    [2, 4],
  );
});

test("after a raw delete of the layout, the indexes are built anew, without their old entries", async (t) => {
  const { at, raw } = await start(t);
  const items = at(define({ indexes: { byA: ["a"], byB: ["b"] } }));
  await items.put({ id: 1, a: "x", b: "y" });
  await raw.delete("indexes");
  assert.equal(await items.query("byA").count(), 1);
});

test("replicas do not keep more indexes than a step has time for", async (t) => {
  const { at, raw } = await start(t);
  await at(define({})).put({ id: 1 });
  const indexes = Array.from({ length: 65 }, (_, place) => ({ id: place + 1, fields: ["a"], state: "built" }));
  await raw.put("indexes", encodeCbor(indexes));
  await raw.put("record/sraw\0", encodeCbor({ id: "raw", a: 1 }));
  assert.deepEqual(await raw.count({ prefix: "index/" }), { count: 0 });
});

test("dropIndex refuses the name of an index in place of its fields", async (t) => {
  const { q, at } = await start(t);
  await at(define({ indexes: { byA: ["a"] } })).put({ id: 1, a: 1 });
  await assert.rejects(q.table(define({})).dropIndex("byA"), { code: "BAD_OPTION", message: /\["a"\]/ });
});

test("update computes a field again that the schema derives", async (t) => {
  const { at } = await start(t);
  const line = v.object({ id: v.number(), count: v.number(), price: v.number() });
  const withTotal = v.transform((row) => ({ ...row, total: row.count * row.price }));
  const lines = at(define({ record: v.pipe(line, withTotal) }));
  await lines.insert({ id: 1, count: 1, price: 5 });
  await lines.update(1, { count: 3 });
  assert.deepEqual(await lines.get(1), { id: 1, count: 3, price: 5, total: 15 });
});
