import assert from "node:assert/strict";
import { test } from "node:test";
import * as v from "valibot";
import { room } from "@quorate/app";
import { refuse } from "@quorate/machine";
import { startCluster } from "../virtual-cluster.ts";
import { collect, startApp } from "./app-cluster.ts";

const carts = room({
  name: "carts",
  state: { items: new Map(), notes: [] },
  input: { add: v.object({ sku: v.string(), count: v.optional(v.number(), 1) }), has: v.string() },
  methods: {
    add(c, { sku, count }) {
      c.state.items.set(sku, { count });
      if (count > 9) refuse("too many");
      if (count < 0) throw new Error("a bug");
      return { items: c.state.items, id: c.id };
    },
    order(c, user) {
      c.room(users).at(user).ordered(c.state.items);
      c.state.items.clear();
    },
    forget: (c) => c.delete(),
  },
  queries: { has: (c, sku) => c.state.items.has(sku) },
});
const users = room({ name: "users", state: 0, methods: { ordered: (c, items) => (c.state += items.size) } });
const EMPTY = { items: new Map(), notes: [] };

test("a method changes its room in place, and nothing changes if it refuses or throws", async (t) => {
  const { q } = await startApp(t, { carts, users });
  const cart = q.room(carts).at("a/1");
  const items = new Map([["tea", { count: 1 }]]);
  assert.deepEqual(await cart.add({ sku: "tea" }), { items, id: "a/1" });
  await assert.rejects(cart.add({ sku: "rum", count: 10 }), { code: "REFUSED", message: /^too many/ });
  await assert.rejects(cart.add({ sku: "gin", count: -1 }), { code: "MACHINE_FAULT", message: /a bug/ });
  assert.deepEqual(await cart.read(), { items, notes: [] });
  assert.deepEqual([await cart.has("tea"), await cart.has("rum")], [true, false]);
  assert.deepEqual(await q.room(carts).at("b").read(), EMPTY, "rooms share no state");
});

test("bad arguments and unknown functions are refused, with the reason", async (t) => {
  const { q } = await startApp(t, { carts, users });
  const cart = q.room(carts).at("a");
  await assert.rejects(cart.add({ sku: 5 }), { code: "REFUSED", message: /^the argument of "add" is invalid: sku: / });
  await assert.rejects(cart.has(5), { code: "REFUSED", outcome: "not-applied", message: /argument of "has"/ });
  assert.throws(() => cart.order("ann", { timeoutMs: 5 }), { code: "BAD_OPTION", message: /at\(id, options\)/ });
  assert.throws(() => q.room(carts).at(""), { code: "BAD_OPTION" });
  assert.throws(() => q.room({ name: "carts" }), { code: "BAD_OPTION" });
  const newer = room({ name: "carts", state: 0, methods: { toString() {} } });
  await assert.rejects(q.room(newer).at("a").toString(), { code: "REFUSED", message: /has no method "toString"/ });
  await assert.rejects(
    q
      .room({ ...newer, name: "other" })
      .at("a")
      .read(),
    { message: /no room "other" is deployed/ },
  );
});

test("a room sends what its argument was at the call, and lists have only the rooms of one name", async (t) => {
  const { q, world } = await startApp(t, { carts, users });
  for (const id of ["b", "a", "c"]) await q.room(carts).at(id).add({ sku: "tea" });
  await q.room(carts).at("a").order("ann");
  await world.until(async () => (await q.room(users).at("ann").read()) === 1);
  await q.room(carts).at("c").forget();
  assert.deepEqual(await collect(q.room(carts).keys()), ["a", "b"]);
  assert.deepEqual(await collect(q.room(carts).keys({ after: "a" })), ["b"]);
  assert.deepEqual(await collect(q.room(users).entries()), [["ann", 1]]);
  const { value } = await q.room(users).watchAll()[Symbol.asyncIterator]().next();
  assert.deepEqual(value, { kind: "changed", key: "ann", state: 1 });
});

test("a transaction calls its rooms together, or none of them", async (t) => {
  const { q } = await startApp(t, { carts, users });
  const addToBoth = (count) =>
    q.transact(async (tx) => {
      const had = await tx.room(carts).at("a").has("tea");
      tx.room(carts).at("a").add({ sku: "tea" });
      tx.room(carts).at("b").add({ sku: "tea", count });
      return had;
    });
  await assert.rejects(addToBoth(10), { code: "REFUSED", message: /^too many/ });
  assert.deepEqual([await addToBoth(1), await addToBoth(1)], [false, true]);
});

test("a client learns whether the flag or the deploy is missing", async (t) => {
  const plain = (await startCluster(t)).connect();
  await assert.rejects(plain.room(users).at("ann").read(), { code: "UNKNOWN_MACHINE", message: /--allow-deploy/ });
  await assert.rejects(
    plain.transact((tx) => tx.room(users).at("ann").ordered([])),
    { message: /--allow-deploy/ },
  );
  const { q } = await startApp(t, null);
  await assert.rejects(q.room(users).at("ann").read(), { code: "NOT_ACTIVE", message: /quorate deploy/ });
  await assert.rejects(q.room(users).at("ann").ordered([]), { code: "NOT_ACTIVE", message: /quorate deploy/ });
});

test("a method can reset its room to the initial constant, but never change that constant", async (t) => {
  const initial = { round: 0, players: [] };
  const games = room({
    name: "games",
    state: initial,
    methods: {
      reset(c, round) {
        c.state = initial;
        c.state.round = round;
      },
      alias(c) {
        c.state = { ...initial };
        c.state.players.push("ann");
      },
    },
  });
  const { q } = await startApp(t, { games });
  await q.room(games).at("a").reset(3);
  await assert.rejects(q.room(games).at("a").alias(), { code: "MACHINE_FAULT" });
  assert.deepEqual(await q.room(games).at("a").read(), { round: 3, players: [] });
  assert.deepEqual(await q.room(games).at("new").read(), { round: 0, players: [] });
});

test("a state that contains itself fails its call, and does not halt a group that lacks a node", async (t) => {
  const logs = room({
    name: "logs",
    state: { history: [] },
    methods: { keep: (c) => void c.state.history.push(c.state), add: (c) => c.state.history.push(1) },
  });
  const { q, cluster, faults } = await startApp(t, { logs });
  cluster.node(3).kill();
  await assert.rejects(q.room(logs).at("a").keep(), { code: "MACHINE_FAULT" });
  assert.match(faults.join(), /cannot contain itself/u);
  assert.equal(await q.room(logs).at("a").add(), 1);
});
