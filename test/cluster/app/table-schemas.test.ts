import assert from "node:assert/strict";
import { test } from "node:test";
import * as v from "valibot";
import { MISSING, table, typed } from "@quorate/app";
import { startCluster } from "../virtual-cluster.ts";
import { collect } from "./app-cluster.ts";

const connect = async (t) => (await startCluster(t, { nodes: 1, groups: 1 })).connect();
const define = (fields, more = {}) =>
  table({ name: "bills", key: "id", record: v.object({ id: v.number(), ...fields }), ...more });
/** Has the same fields at the top, in an object, and in the items of a list. */
const nested = (fields) => define({ ...fields, head: v.object(fields), lines: v.array(v.object(fields)) });
const billOf = (part) => ({ id: 1, ...part("top"), head: part("head"), lines: ["a", "b", "c"].map(part) });

const text = v.string();
const cents = v.pipe(
  v.number(),
  v.transform((euros) => euros * 100),
);
const old = nested({ text, cents });
const next = nested({ text, cents, tags: v.optional(v.array(text), []) });
const EUROS = { top: 1, head: 2, a: 3, b: 4, c: 5 };
const given = billOf((name) => ({ text: name, cents: EUROS[name], tags: [name] }));
const stored = billOf((name) => ({ text: name, cents: 100 * EUROS[name], tags: [name] }));

test("an old record is read with the defaults of new fields, and is not converted again", async (t) => {
  const q = await connect(t);
  await q.table(old).at("t").insert(given);
  const expected = billOf((name) => ({ text: name, cents: 100 * EUROS[name], tags: [] }));
  assert.deepEqual(await q.table(next).at("t").get(1), expected);
  assert.deepEqual(await collect(q.table(next).at("t").all()), [expected]);
});

test("an old server changes a record, and neither drops nor converts the rest", async (t) => {
  const q = await connect(t);
  const renamed = (part) => ({ ...part, text: "new" });
  for (const { what, change, expected = change } of [
    { what: "a field", change: () => ({ text: "new" }) },
    { what: "a converted field", change: () => ({ cents: 7 }), expected: () => ({ cents: 700 }) },
    { what: "a field of an object", change: ({ head }) => ({ head: renamed(head) }) },
    { what: "a field of an item", change: ({ lines: [a, b, c] }) => ({ lines: [a, renamed(b), c] }) },
    { what: "the order of items", change: ({ lines }) => ({ lines: lines.toReversed() }) },
    { what: "an item, and removes another", change: ({ lines: [, b, c] }) => ({ lines: [renamed(b), c] }) },
    {
      what: "a list by a new item",
      change: ({ lines }) => ({ lines: [{ text: "new", cents: 7 }, ...lines] }),
      expected: ({ lines }) => ({ lines: [{ text: "new", cents: 700, tags: [] }, ...lines] }),
    },
  ]) {
    const ways = {
      update: (own, read) => own.update(1, change(read)),
      put: (own, read) => own.put({ ...read, ...change(read) }),
    };
    for (const [way, write] of Object.entries(ways)) {
      await q.table(next).at("t").put(given);
      await q.transact(async (tx) => write(tx.table(old).at("t"), await tx.table(old).at("t").get(1)));
      assert.deepEqual(await q.table(next).at("t").get(1), { ...stored, ...expected(stored) }, `${way} of ${what}`);
    }
  }
});

test("a write that the schema would damage is refused", async (t) => {
  const own = (await connect(t)).table(next).at("t");
  await own.insert(given);
  await assert.rejects(own.put(await own.get(1)), { code: "BAD_OPTION", message: /key 1: "cents" .* a second time/ });
  await assert.rejects(own.update(1, { txet: "a" }), { code: "BAD_OPTION", message: /no field "txet"/ });
  await assert.rejects(own.update(1, { text: MISSING }), { code: "BAD_OPTION", message: /invalid: text/ });
  assert.deepEqual(await own.get(1), stored);
});

test("a new index finds old records by the default of its field", async (t) => {
  const q = await connect(t);
  await q.table(define({})).at("t").insert({ id: 1 });
  const own = q.table(define({ status: v.optional(text, "open") }, { indexes: { byStatus: ["status"] } })).at("t");
  assert.deepEqual(await collect(own.query("byStatus", { status: "open" })), [{ id: 1, status: "open" }]);
});

test("duplicates in a renamed field are named by its new unique index, and can be corrected", async (t) => {
  const q = await connect(t);
  const first = { name: "users", key: "id", record: typed() };
  for (const id of [1, 2]) await q.table(table(first)).at("t").insert({ id, email: "a" });
  const migrations = { rename: ({ email, ...rest }) => ({ ...rest, mail: email }) };
  const own = q.table(table({ ...first, migrations, indexes: { byMail: { unique: ["mail"] } } })).at("t");
  await assert.rejects(own.query("byMail").count(), { reason: "not-unique", message: /key 2: .* record 1 / });
  await q.table(table(first)).at("t").update(2, { email: "b" });
  await own.insert({ id: 3, mail: "c" });
  assert.equal(await own.query("byMail").count(), 3);
});

test("a migration that fails names its record, which can be replaced", async (t) => {
  const q = await connect(t);
  const first = { name: "users", key: "id", record: typed(), indexes: { byName: ["name"] } };
  await q.table(table(first)).at("t").insert({ id: 1 });
  const migrations = { trim: (user) => ({ ...user, name: user.name.trim() }) };
  const own = q.table(table({ ...first, migrations })).at("t");
  await assert.rejects(own.query("byName").count(), { reason: "bad-record", message: /key 1: .*"trim" has failed/ });
  await own.put({ id: 1, name: "a" });
  assert.equal(await own.query("byName").count(), 1);
});
