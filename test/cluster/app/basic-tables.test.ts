/** Tables without named indexes and migrations. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as v from "valibot";
import { typed } from "@quorate/app";
import { startCluster } from "../virtual-cluster.ts";
import { collect } from "./app-cluster.ts";
import { tableAllowingList } from "../../app/unnamed-indexes.ts";

async function start(t) {
  const q = (await startCluster(t, { nodes: 1, groups: 1 })).connect();
  const { mock } = t.mock.method(process, "emitWarning", () => undefined);
  const open = (definition) => q.table(definition).at("t");
  return { q, open, warnings: () => mock.calls.map((call) => call.arguments[0].code) };
}

const define = (name, record, more = {}) => tableAllowingList({ name, key: "id", record, ...more });
const cents = v.pipe(
  v.number(),
  v.transform((euros) => euros * 100),
);

test("put stores what the schema returns, whatever is stored", async (t) => {
  const { q, open, warnings } = await start(t);
  const prices = define("prices", v.object({ id: v.number(), amount: cents }));
  for (const amount of [1, 100]) await open(prices).put({ id: 1, amount });
  assert.deepEqual(await open(prices).get(1), { id: 1, amount: 10_000 });
  assert.deepEqual(warnings(), []);

  await open(define("prices", typed())).put({ id: 2, amount: 100, secret: "x" });
  await q.transact(async (tx) =>
    tx
      .table(prices)
      .at("t")
      .put(await tx.table(prices).at("t").get(2)),
  );
  assert.deepEqual(await open(prices).get(2), { id: 2, amount: 10_000 });
  assert.deepEqual(warnings(), ["QUORATE_TABLE_PUT"]);
});

test("update keeps what the schema would convert or drop", async (t) => {
  const { open } = await start(t);
  await open(define("goods", typed())).put({ id: 1, name: "a", amount: 100, later: "x" });
  const own = open(define("goods", v.object({ id: v.number(), name: v.string(), amount: cents })));
  await own.update(1, { name: "b" });
  assert.deepEqual(await own.get(1), { id: 1, name: "b", amount: 100, later: "x" });
});

test("neither a read nor a new index adds defaults, but all() does", async (t) => {
  const { open } = await start(t);
  await open(define("plans", typed())).put({ id: 1, tier: "a" });
  const record = v.object({ id: v.number(), tier: v.string(), days: v.optional(v.number(), 30) });
  const own = open(define("plans", record, { indexes: ["tier", "days"] }));
  assert.equal(await own.count("days", 30), 0);
  const stored = [{ id: 1, tier: "a" }];
  assert.deepEqual(await own.getMany([1]), stored);
  assert.deepEqual((await own.list()).records, stored);
  assert.deepEqual((await own.find("tier", "a")).records, stored);
  assert.deepEqual(await collect(own.all()), [{ id: 1, tier: "a", days: 30 }]);
});

test("a value of another type finds nothing, with one warning", async (t) => {
  const { q, open, warnings } = await start(t);
  const pages = define("pages", typed(), { indexes: ["code"] });
  const own = open(pages);
  await own.put({ id: 7, code: 404 });
  await own.delete("7");
  await q.transact((tx) => tx.table(pages).at("t").delete("7"));
  assert.deepEqual(await own.getMany(["7", 7]), [null, { id: 7, code: 404 }]);
  assert.equal(await q.transact((tx) => tx.table(pages).at("t").get("7")), null);
  assert.equal(await own.count("code", "404"), 0);
  assert.deepEqual(await own.find("code", "404"), { records: [], next: "" });
  assert.deepEqual(warnings(), ["QUORATE_TABLE_KEY_TYPE", "QUORATE_TABLE_VALUE_TYPE"]);
});

test("a cursor that no page has returned is obeyed, with a warning", async (t) => {
  const { open, warnings } = await start(t);
  const own = open(define("words", typed()));
  for (const id of ["ant", "bee", "cat"]) await own.put({ id });
  assert.deepEqual((await own.list({ after: "sb" })).records, [{ id: "bee" }, { id: "cat" }]);
  assert.deepEqual(warnings(), ["QUORATE_TABLE_CURSOR"]);
});
