import assert from "node:assert/strict";
import { test } from "node:test";
import { range, table, typed } from "@quorate/app";
import { startCluster } from "../virtual-cluster.ts";
import { collect } from "./app-cluster.ts";

const DEFINITIONS = {
  bare: table({ name: "bare", record: typed(), key: "id" }),
  named: table({ name: "named", record: typed(), key: "id", indexes: { byNumber: ["number"] } }),
};

/** Returns a function that makes a tenant with old records, for each kind of table. */
async function start(t) {
  const q = (await startCluster(t, { nodes: 1, groups: 1 })).connect();
  let count = 0;
  return (oldIds) =>
    Promise.all(
      Object.values(DEFINITIONS).map(async (definition) => {
        const name = `tenant ${++count}`;
        const transact = (run) => q.transact((tx) => run(tx.table(definition).at(name)));
        await transact((own) => oldIds.forEach((id) => own.put({ id, isOld: true })));
        return { transact, own: q.table(definition).at(name) };
      }),
    );
}

const bill = (id) => async (own) => {
  const number = await own.nextNumber();
  own.put({ id, number });
  return number;
};

test("numbers that are not keys have no gaps", async (t) => {
  const tenantsWith = await start(t);
  const billDraft = (id) => async (own) => {
    const number = await own.nextNumber();
    own.put({ ...(await own.get(id)), number });
    return number;
  };
  const updateDraft = (id) => (own) => own.nextNumber().then((number) => (own.update(id, { number }), number));
  for (const { what, oldIds = [], calls } of [
    { what: "the keys run ahead", calls: [1, 4, 950, 951, 952].map(bill) },
    { what: "all numbers are taken keys", oldIds: [1, 2, 3, 4], calls: [7, 8, "x"].map(bill) },
    { what: "the key happens to be the number", oldIds: [1, 2, 3], calls: [1, 3, 2].map(bill) },
    { what: "that record is read, too", oldIds: [1, 2, 3], calls: [1, 2, 3].map(billDraft) },
    { what: "that record is updated", oldIds: [1, 2, 3], calls: [1, 2, 3].map(updateDraft) },
  ])
    for (const { transact } of await tenantsWith(oldIds)) {
      const numbers = [];
      for (const call of calls) numbers.push(await transact(call));
      assert.deepEqual(
        numbers,
        calls.map((_, place) => place + 1),
        what,
      );
    }
});

test("one transaction takes more numbers than it may have parts", async (t) => {
  const [{ transact }] = await (await start(t))([1, 2, 3]);
  const ids = Array.from({ length: 1_200 }, (_, place) => place + 1);
  const billAll = async (own) => {
    const numbers = [];
    for (const id of ids) numbers.push(await (id <= 5 ? bill(id)(own) : own.nextNumber()));
    return numbers;
  };
  assert.deepEqual(await transact(billAll), ids);
});

test("a number that is used as a key overwrites no record", async (t) => {
  const tenantsWith = await start(t);
  const oldIds = [1, 2, 900];
  for (const [what, use] of Object.entries({
    "a put": (own, id) => own.put({ id }),
    "an insert that is read back": (own, id) => (own.insert({ id }), own.get(id)),
    "a put unless the record exists": async (own, id) => (await own.get(id)) ?? own.put({ id }),
    "a copy of the record that has the number": async (own, id) => own.put({ id, of: (await own.get(1)).id }),
    "a put beside another": (own, id) => (own.put({ id: "last", last: id }), own.put({ id })),
    "a put beside one of that record": (own, id) => (own.put({ id: 1, isOld: true }), own.put({ id })),
    "a function that catches errors": (own, id) => (own.put({ id }), own.get(id).catch(() => null)),
  }))
    for (const { transact, own } of await tenantsWith(oldIds)) {
      const id = await transact(async (records) => {
        const number = await records.nextNumber();
        await use(records, number);
        return number;
      });
      assert.equal(id, 901, what);
      assert.deepEqual(
        await own.getMany(oldIds),
        oldIds.map((each) => ({ id: each, isOld: true })),
        what,
      );
      assert.equal((await collect(own.all(range({ gt: 900 })))).length, 1, what);
    }
});

test("a taken number that leaves its transaction is refused, and a call outside of one skips it", async (t) => {
  const [{ transact, own }] = await (await start(t))([1, 7]);
  const take = () => transact((records) => records.nextNumber());
  await assert.rejects(take(), { code: "REFUSED", message: /once outside a transaction/u });
  assert.equal(await own.nextNumber(), 8);
  assert.equal(await take(), 9);
});
