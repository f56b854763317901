/** A call of a table does what it was asked, or is refused. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as built from "quorate";
import * as v from "valibot";
import { MISSING, range, table, typed } from "@quorate/app";
import { encodeCbor } from "@quorate/base";
import { encodeLayout, LAYOUT_KEY, recordKeyOf } from "@quorate/kv";
import { readStoredTenant } from "@quorate/sdk";
import { startCluster } from "../virtual-cluster.ts";
import { collect } from "./app-cluster.ts";

async function start(t) {
  const q = (await startCluster(t, { nodes: 1, groups: 1 })).connect();
  const open = (definition) => q.table(definition).at("t");
  /** Runs a call by itself, and in a transaction. Both must be refused. */
  const assertRefused = async (definition, call, message: RegExp) => {
    const expected = { code: "BAD_OPTION", outcome: "not-applied", message };
    await assert.rejects(async () => call(open(definition)), expected, String(call));
    await assert.rejects(
      q.transact(async (tx) => call(tx.table(definition).at("t"))),
      expected,
      String(call),
    );
  };
  return { q, open, assertRefused };
}

const define = (name, record, more = {}) => table({ name, key: "id", record, ...more });
const idsOf = async (query) => (await collect(query)).map(({ id }) => id);
const cents = v.pipe(
  v.number(),
  v.transform((euros) => euros * 100),
);
const users = define("users", typed(), { indexes: { byCode: ["code"] } });

test("update refuses undefined, and MISSING removes a field", async (t) => {
  const { q, open, assertRefused } = await start(t);
  const text = v.optional(v.string());
  const schema = v.object({ id: v.number(), name: text, phone: text, home: v.object({ city: text, zip: text }) });
  for (const [name, record] of Object.entries({ typed: typed(), checked: schema })) {
    const people = define(name, record, { indexes: { byPhone: ["phone"] } });
    const ann = { id: 1, name: "Ann", phone: "555", home: { city: "Oslo", zip: "0150" } };
    await open(people).insert(ann);
    await assertRefused(people, (own) => own.update(1, { name: "A", phone: undefined }), /"phone".*pass MISSING/u);
    for (const zip of [undefined, MISSING])
      await assertRefused(people, (own) => own.update(1, { home: { city: "Rome", zip } }), /no value for "home.zip"/u);
    await assertRefused(people, (own) => own.put({ ...ann, phone: MISSING }), /only update takes/u);
    await assertRefused(people, (own) => own.update(1, { name: range({ gt: "" }) }), /invalid/u);
    assert.deepEqual(await open(people).get(1), ann);

    await open(people).update(1, { phone: MISSING, home: { city: "Rome" } });
    await q.transact((tx) => tx.table(people).at("t").update(1, { name: MISSING }));
    assert.deepEqual(await collect(open(people).query("byPhone", { phone: MISSING })), [
      { id: 1, home: { city: "Rome" } },
    ]);
  }
});

test("a value from a request matches only itself", async (t) => {
  const { open, assertRefused } = await start(t);
  for (const record of [{ id: 1, code: "k3x9" }, { id: 2 }, { id: 3, code: null }, { id: 4, code: "\ufffd" }])
    await open(users).insert(record);
  const forged = JSON.parse(JSON.stringify(range({ gt: "0" })));
  for (const code of [{ gt: "0" }, {}, forged, { "~range": "" }, null, undefined, ["k3x9"], Object.create(null)]) {
    for (const call of [
      (own) => own.query("byCode", { code }),
      (own) => own.first("byCode", { code }),
      (own) => own.find("code", code),
      (own) => own.count("code", code),
    ])
      await assertRefused(users, call, /"code"/u);
    await assertRefused(users, (own) => own.all(code), /all\(range/u);
    await assertRefused(users, (own) => own.delete(code), /"id" is the key/u);
  }
  await assertRefused(users, (own) => own.query("byCode", { code: null }), /use range\(.*MISSING/u);
  await assertRefused(users, (own) => own.query("byCode", undefined), /call query\(index\) without/u);
  await assertRefused(users, (own) => own.find("code", JSON.parse('"\\ud800"')), /surrogate/u);
  await assertRefused(users, (own) => own.delete(JSON.parse('"\\ud800"')), /surrogate/u);
  assert.deepEqual(await idsOf(open(users).query("byCode", { code: "" })), []);
  assert.deepEqual(await idsOf(open(users).query("byCode")), [2, 3, 1, 4]);
});

test("range and MISSING select records, also if another copy of the package has made them", async (t) => {
  const own = (await start(t)).open(users);
  for (const record of [{ id: 1, code: "k3x9" }, { id: 2 }, { id: 3, code: null }]) await own.insert(record);
  assert.notEqual(built.range, range);
  for (const copy of [built, { range, MISSING }]) {
    assert.deepEqual(await idsOf(own.query("byCode", { code: copy.range({ gt: "0" }) })), [1]);
    assert.deepEqual(await idsOf(own.query("byCode", { code: copy.MISSING })), [2, 3]);
    assert.deepEqual(await idsOf(own.all(copy.range({ gte: 2, lt: 3 }))), [2]);
    assert.deepEqual([await own.count("code", copy.range({ lt: "z" })), await own.count("code", copy.MISSING)], [1, 2]);
  }
});

test("range refuses bounds that would widen it, or that contradict each other", () => {
  for (const [bounds, message] of [
    [undefined, /must be an object/u],
    [{}, /needs one of/u],
    [{ gte: 1, lt: undefined }, /lt is undefined.*leave the bound out/u],
    [{ gte: 1, below: undefined }, /below is undefined/u],
    [{ lt: null }, /lt is null/u],
    [{ lt: {} }, /lt must be a string/u],
    [{ lt: MISSING }, /lt must be a string/u],
    [{ lt: NaN }, /lt must be a string/u],
    [{ lt: new Date(NaN) }, /a valid Date/u],
    [{ above: 1 }, /"above"/u],
    [{ gt: 1, gte: 1 }, /one of gt and gte/u],
    [{ gt: 1, lt: "9" }, /one type/u],
  ])
    assert.throws(() => range(bounds), { code: "BAD_OPTION", message });
});

test("a table without indexes does not convert a stored value again, nor drop a field that it does not know", async (t) => {
  const { q, open, assertRefused } = await start(t);
  const prices = define("prices", v.object({ id: v.number(), name: v.string(), amount: cents }));
  const stored = { id: 1, name: "a", amount: 300, later: "x" };
  await open(define("prices", typed())).put(stored);
  await assertRefused(prices, (own) => own.put(stored), /convert a second time. Use update/u);
  await open(prices).update(1, { name: "b" });
  await q.transact(async (tx) => {
    const own = tx.table(prices).at("t");
    own.put({ ...(await own.get(1)), name: "c" });
  });
  assert.deepEqual(await open(prices).get(1), { ...stored, name: "c" });
});

test("a table without indexes fills in defaults, and refuses a key of another type and a foreign cursor", async (t) => {
  const { open, assertRefused } = await start(t);
  await open(define("plans", typed())).put({ id: 7 });
  const plans = define("plans", v.object({ id: v.number(), days: v.optional(v.number(), 30) }));
  await assertRefused(plans, (own) => own.get("7"), /which is a number/u);
  await assertRefused(plans, (own) => own.delete("7"), /which is a number/u);
  await assertRefused(plans, (own) => own.list({ after: "sb" }), /"after" must be/u);
  assert.deepEqual(await open(plans).getMany([7]), [{ id: 7, days: 30 }]);
  assert.deepEqual((await open(plans).list()).records, [{ id: 7, days: 30 }]);
});

test('stored records with the keys 1 and "1", and with a value that was converted twice, can be read and repaired', async (t) => {
  const { open } = await start(t);
  for (const id of [1, "1"]) await open(define("goods", typed())).put({ id, amount: 30_000 });
  const own = open(define("goods", v.object({ id: v.union([v.number(), v.string()]), amount: cents })));
  assert.deepEqual(await idsOf(own.all()), [1, "1"]);
  assert.deepEqual(await own.get("1"), { id: "1", amount: 30_000 });
  await own.delete("1");
  await own.update(1, { amount: 3 });
  assert.deepEqual(await collect(own.all()), [{ id: 1, amount: 300 }]);
});

test("an index refuses a record in which its field is nested, but takes a top-level field with a dot", async (t) => {
  const { open, assertRefused } = await start(t);
  const people = define("people", typed(), { indexes: { byMail: { unique: ["contact.mail"] } } });
  await open(people).insert({ id: 1, "contact.mail": "a" });
  await assert.rejects(open(people).insert({ id: 2, "contact.mail": "a" }), { reason: "not-unique" });
  await open(people).insert({ id: 2 });
  for (const contact of [{ mail: "a" }, [{ mail: "a" }]]) {
    await assertRefused(people, (own) => own.insert({ id: 3, contact }), /only top-level fields/u);
    await assertRefused(people, (own) => own.update(2, { contact }), /only top-level fields/u);
  }
  await open(define("guests", typed())).insert({ id: 1, contact: { mail: "a" } });
  await assert.rejects(open({ ...people, name: "guests" }).count("contact.mail", "a"), {
    message: /key 1: .*only top-level fields.*not added/u,
  });
});

test("records under a stored index with a path can be read, repaired, and given a working index", async (t) => {
  const { q, open, assertRefused } = await start(t);
  const raw = q.tenants("table.people").at("t");
  const index = { id: 1, fields: ["contact.mail"], kind: "unique", state: "built" };
  await raw.put(LAYOUT_KEY, encodeLayout({ head: { key: "id", migration: "", isMigrated: true }, indexes: [index] }));
  for (const id of [1, 2]) await raw.put(recordKeyOf("id", id), encodeCbor({ id, contact: { mail: "a" } }));
  const old = define("people", typed(), { indexes: { byMail: { unique: index.fields } } });
  assert.deepEqual(await idsOf(open(old).all()), [1, 2]);
  await assertRefused(old, (own) => own.first("byMail", { "contact.mail": "a" }), /A migration can do so/u);

  const forOperators = (await readStoredTenant(q, "people", "t", {})).definition("id");
  await open(forOperators).put({ id: 2, contact: { mail: "b" } });
  const migrations = { copyMail: (person) => ({ ...person, mail: person.contact.mail }) };
  const own = open(define("people", typed(), { indexes: { byMail: { unique: ["mail"] } }, migrations }));
  await assert.rejects(own.insert({ id: 3, mail: "b" }), { reason: "not-unique" });
});

test("a migration whose result the schema does not accept does not begin", async (t) => {
  const { open } = await start(t);
  const old = open(define("prices", typed()));
  await old.put({ id: 1, euros: 3 });
  const migratedBy = (inCents) =>
    open(define("prices", v.object({ id: v.number(), cents: v.number() }), { migrations: { inCents } }));
  await assert.rejects(migratedBy(({ id, euros }) => ({ id, cent: 100 * euros })).put({ id: 2, cents: 1 }), {
    reason: "bad-record",
    message: /key 1: .*does not accept the migrated record \(cents: .*has not begun/u,
  });
  await old.update(1, { euros: 4 });
  const own = migratedBy(({ id, euros }) => ({ id, cents: 100 * euros }));
  await own.put({ id: 2, cents: 1 });
  assert.deepEqual(await own.get(1), { id: 1, cents: 400 });
});
