import assert from "node:assert/strict";
import { test } from "node:test";
import { room } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { findFailure } from "@quorate/sim";

const accountsWith = (migrations) =>
  room({ name: "accounts", state: { sum: 0 }, migrations, methods: { add: (c, cents) => (c.state.sum += cents) } });
const accounts = accountsWith({});

function run(migrate, options = { shrinkSeconds: 0 }) {
  const transfer = (q) =>
    q.transact((tx) => {
      tx.room(accounts).at("ann").add(-5);
      tx.room(accounts).at("ben").add(5);
    });
  return findFailure({
    app: { accounts },
    deploys: [{ accounts: accountsWith({ migrate }) }],
    begin: transfer,
    clients: [
      async (q, { isLoaded, sleep }) => {
        for (; isLoaded(); await sleep(300))
          await transfer(q).catch((error) => assert.ok(error instanceof QuorateError));
      },
    ],
    invariants: [
      async (q) => {
        const [ann, ben] = await Promise.all(["ann", "ben"].map((id) => q.room(accounts).at(id).read()));
        return ann.sum + ben.sum === 0 ? null : `the sum is ${ann.sum + ben.sum}`;
      },
    ],
    seeds: 1,
    seconds: 1,
    settleSeconds: 1,
    ...options,
  });
}

test("an application holds through a good migration under faults", async () => {
  assert.equal((await run((old) => ({ sum: 100 * old.sum }))).failure, null);
});

test("methods get the date, clones of drafts, and random numbers that the seed repeats; migrations get none", async () => {
  const draws = [];
  const draw = (c) => {
    assert.deepEqual([Date.now(), new Date().getTime()], [c.dateMs, c.dateMs]);
    c.state.all.push(Math.random(), crypto.randomUUID(), crypto.getRandomValues(new Uint32Array(1))[0]);
    return structuredClone(c.state.all);
  };
  const dice = room({ name: "dice", state: { all: [] }, methods: { draw } });
  const begin = async (q) => {
    await q.room(dice).at("a").draw();
    draws.push(await q.room(dice).at("a").draw());
  };
  const options = { app: { dice }, begin, clients: [], faults: ["kill"], seconds: 0, settleSeconds: 0 };
  assert.equal((await findFailure({ ...options, seeds: 2 })).failure, null);
  const [first, repeated, other] = draws;
  assert.deepEqual(repeated, first);
  assert.equal(new Set([...first, ...other]).size, 12);
  assert.match((await run(() => ({ sum: Math.random() }))).failure.witness, /migrations cannot use Math\.random/u);
});

test("a migration that loses money, or throws on a stored room, fails the run", async () => {
  assert.match(
    (await run((old) => ({ sum: Math.max(0, old.sum) }), {})).failure.text,
    /the sum is \d+\n.*deploy of deploys\[0\]/su,
  );
  assert.match((await run((old) => old.missing.sum)).failure.witness, /deploys\[0\] is refused.*cannot be migrated/u);
});

test("a method that puts an object in two places fails in a simulation too", async () => {
  const pick = (c) => void (c.state.current = c.state.orders[0]);
  const shops = room({ name: "shops", state: { orders: [{}], current: null }, methods: { pick } });
  const options = { app: { shops }, clients: [], faults: ["kill"], seconds: 0, settleSeconds: 0, seeds: 2 };
  const { failure } = await findFailure({
    ...options,
    begin: (q) => q.room(shops).at("a").pick(),
    shrinkSeconds: 0,
    print() {},
  });
  assert.match(failure.witness, /cannot be stored at both .*"orders".*"current"/u);
});

test("rooms use UTC as real runners do, while clients have the time zone of the test", async (t) => {
  const { TZ } = process.env;
  t.after(() => (TZ === undefined ? delete process.env.TZ : (process.env.TZ = TZ)));
  process.env.TZ = "Asia/Tokyo";
  const hourOf = () => new Date(0).getHours();
  const clocks = room({ name: "clocks", state: {}, methods: { call: hourOf }, queries: { query: hourOf } });
  let hours;
  async function client(q) {
    const clock = q.room(clocks).at("hall");
    hours = { call: await clock.call(), query: await clock.query(), client: hourOf() };
  }
  const { failure } = await findFailure({ app: { clocks }, clients: [client], faults: [], seeds: 1, print() {} });
  assert.equal(failure, null, failure?.text);
  assert.deepEqual(hours, { call: 0, query: 0, client: 9 });
});
