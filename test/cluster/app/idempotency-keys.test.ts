import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { queue, room, table, typed } from "@quorate/app";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { operation } from "@quorate/kv";
import { election } from "@quorate/lock";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { actor } from "@quorate/sdk";
import { announce, jobQueue, oncePer, rateLimiter, whileLeader } from "../../../packages/sdk/src/recipes/index.ts";
import { requestKeyOf, storedKeyOf } from "../../../packages/sdk/src/app/idempotency-key.ts";
import { startApp } from "./app-cluster.ts";

const ALONE = { nodes: 1, groups: 1 };
const BAD_OPTION = { code: "BAD_OPTION", outcome: "not-applied", message: /idempotencyKey/ };
const KEY = { idempotencyKey: "request 1" };
const ONCE = { ...KEY, request: "charge" };
const LONG = "r".repeat(200);

const mails = queue({ name: "mails", job: typed() });
const users = table({ name: "users", record: typed(), key: "id" });
const accounts = room({
  name: "accounts",
  state: { charges: 0 },
  methods: {
    charge: (c) => ++c.state.charges,
    forward: (c) => c.room(accounts).at("bob", KEY).charge(),
    forwardByHandle: (c) => c.room(accounts, KEY).at("bob").charge(),
    mailByHandle: (c) => c.queue(mails, KEY).add("hello"),
    mail: (c) => c.queue(mails).add("hello", KEY),
  },
});
const app = { accounts, mails, users };
const digestOf = (data) => createHash("sha256").update(data).digest("hex");

test("the stored form of a key never changes", () => {
  for (const key of ["1", LONG, "\0é😀"]) assert.equal(storedKeyOf(key), key);
  for (const key of [12, 12n]) assert.equal(storedKeyOf(key), "12");
  assert.equal(storedKeyOf(`${LONG}x`), `\0quorate.sha256:${digestOf(`"${LONG}x"`)}`);
  assert.equal(
    storedKeyOf({ b: [1n, null, true], a: new Date(5), c: Buffer.of(1, 2) }),
    `\0quorate.sha256:${digestOf('{"a":date(5),"b":[1,null,true],"c":bytes(1,2)}')}`,
  );
});

test("each key protects its own call, and no other", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  const texts = [
    LONG,
    `${LONG}a`,
    `${LONG}b`,
    storedKeyOf(`${LONG}a`),
    "x".repeat(20_000),
    "\ud800",
    "\ud801",
    "[1]",
    requestKeyOf(LONG),
    "a",
    requestKeyOf("a"),
  ];
  const keys = [...texts, 7, 12345n, 10n ** 300n, [1], ["1"], { id: 1 }, Uint8Array.of(1), new Date(1)];
  let runs = 0;
  for (let round = 0; round < 2; round++)
    for (const [index, idempotencyKey] of keys.entries()) {
      assert.equal(await q.room(accounts).at("ann", { idempotencyKey }).charge(), index + 1);
      assert.equal(await q.transact(() => ++runs, { idempotencyKey, request: "count" }), index + 1);
    }
});

test("a room refuses a key with another argument", async (t) => {
  const ann = (await startApp(t, app, ALONE)).q.room(accounts).at("ann", KEY);
  await ann.charge(1);
  await assert.rejects(ann.charge(2), { code: "REFUSED", outcome: "not-applied", reason: "key-reused" });
});

test("a key that identifies no request fails a call, but not a read", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  const cyclic = [];
  cyclic.push(cyclic);
  const empty = ["", [], {}, new Uint8Array(0), NaN, new Date(NaN), ["ann", undefined]];
  for (const idempotencyKey of [...empty, true, Symbol("a"), () => 1, new Map(), Promise.resolve("a"), cyclic]) {
    const ann = q.room(accounts).at("ann", { idempotencyKey });
    await assert.rejects(ann.charge(), BAD_OPTION);
    await assert.rejects(q.transact(assert.fail, { idempotencyKey, request: "fail" }), BAD_OPTION);
    assert.deepEqual(await ann.read(), { charges: 0 });
  }
  assert.throws(() => q.room(accounts).at("ann", { idempotency_key: "1" }), BAD_OPTION);
  assert.equal(await q.room(accounts).at("ann", { idempotencyKey: null }).charge(), 1);
});

test("transact refuses a key without a request, and a key that another request has used", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  const balances = q.keyspace("balances");
  const book = (cents, request) =>
    q.transact((tx) => (tx.in(balances).increment("ann", cents), cents), { ...KEY, request });
  const cyclic = [];
  cyclic.push(cyclic);
  for (const request of [undefined, null, "", () => 1, new URL("http://a"), cyclic])
    await assert.rejects(book(-500, request), { ...BAD_OPTION, message: /\brequest\b.*"refund"/ });
  assert.equal(await book(-500, { kind: "pay", cents: 500 }), -500);
  assert.equal(await book(-1, { cents: 500, kind: "pay" }), -500);
  for (const request of [{ kind: "refund", cents: 500 }, { kind: "pay", cents: "500" }, "pay"])
    await assert.rejects(book(500, request), {
      code: "REFUSED",
      outcome: "not-applied",
      reason: "key-reused",
      message: /another request/,
    });
  assert.equal((await balances.get("ann")).text, "-500");
});

test("transact shares its results with clients that know no request", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  const results = q.keyspace("quorate.once");
  await results.put("old", encodeCbor("first"));
  for (const request of ["pay", "refund"])
    assert.equal(await q.transact(assert.fail, { idempotencyKey: "old", request }), "first");
  await q.transact(() => "second", { idempotencyKey: "new", request: "pay" });
  assert.equal(decodeCbor(new Uint8Array((await results.get("new")).value)), "second");
});

test("a write that cannot obey a key fails, and changes nothing", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  const keys = q.keyspace("keys");
  const replica = await q.replicate("events", { open: () => "", apply: (entries) => entries });
  const limiter = rateLimiter(q, "a", { limit: 1, periodMs: 1_000 });
  const writes = [
    ...[q.kv, keys].flatMap((store) => [
      () => store.put("a", "1", KEY),
      () => store.touch("a", KEY),
      () => store.compareAndSet("a", null, "1", KEY),
      () => store.increment("a", 1, KEY),
      () => store.append("a", "1", KEY),
      () => store.transaction().do(operation.put("a", "1")).commit(KEY),
      () => store.put("a", "1", { ttlMs: 60_000 }, KEY),
      async () => store.transaction(KEY).do(operation.put("a", "1")).commit(),
      async () =>
        store
          .transaction()
          .do(operation.increment("a", 1, KEY))
          .commit(),
    ]),
    () => oncePer(q, "a", 60_000, assert.fail, KEY),
    () => q.schedule("a", { cron: "* * * * *", timeZone: "UTC", ...KEY }, assert.fail),
    () => announce(q, "web", "a:1", KEY),
    () => limiter.acquire(KEY),
    async () => limiter.tryAcquire(KEY),
    () => q.queue(mails).retryFailed(KEY),
    () => q.client.call("kv", new Uint8Array(1), KEY),
    () => q.atomic().do(keys, operation.put("a", "1")).commit(KEY),
    () => replica.call(1, KEY),
    () => q.queue(mails).add("hello", KEY),
    () => q.table(users).at("t", KEY).insert({ id: 1 }),
    () => q.table(users).at("t", KEY).nextNumber(),
    () => q.table(users).at("t").put({ id: 1 }, KEY),
    () => q.table(users).at("t").update(1, {}, KEY),
    () => q.transact((tx) => tx.room(accounts).at("ann", KEY).charge()),
    () => q.transact((tx) => tx.room(accounts).at("ann", KEY).charge(), { ...ONCE, idempotencyKey: "another" }),
    () => q.transact((tx) => tx.table(users).at("t", KEY).insert({ id: 1 })),
    () => q.transact((tx) => tx.queue(mails).add("hello", KEY)),
    () => q.transact((tx) => tx.in(keys).increment("a", 1, KEY)),
    () => q.transact((tx) => void tx.in(q.log("events")).append(1, KEY)),
    () => q.transact((tx) => tx.in(q.log("events")).appendAtCommit(1, KEY)),
  ];
  for (const write of writes) await assert.rejects(async () => write(), BAD_OPTION, String(write));
  for (const method of ["forward", "mail"])
    await assert.rejects(q.room(accounts).at("ann")[method](), { ...BAD_OPTION, code: "REFUSED" });
  await replica.close();
  for (const store of [q.kv, keys]) assert.equal(await store.get("a"), null);
  assert.equal(await q.table(users).at("t").get(1), null);
  assert.deepEqual((await q.lock.list()).locks, []);
  assert.deepEqual(await q.log("events").read(), []);
  assert.deepEqual(await q.transact((tx) => tx.room(accounts).at("ann").read()), { charges: 0 });
  await assert.rejects(async () => q.log("events").append(KEY), BAD_OPTION);
  await q.log("events").append(KEY, {});
});

test("deletes and locks refuse a key, and change nothing", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  const [keys, records, log] = [q.keyspace("keys"), q.table(users).at("t"), q.log("events")];
  for (const store of [q.kv, keys]) await store.put("a", "1");
  await records.insert({ id: 1 });
  await q.queue(mails).add("hello", { key: "greeting" });
  for (const entry of ["a", "b"]) await log.append(entry);
  const held = await q.lock.acquire("held");
  const calls = [
    ...[q.kv, keys].flatMap((store) => [
      () => store.delete("a", KEY),
      () => store.deleteRange({ prefix: "a" }, KEY),
      () => store.transaction().do(operation.delete("a", KEY)).commit(),
    ]),
    () => q.kv.compact(1, KEY),
    () => q.transact((tx) => tx.in(keys).delete("a", KEY)),
    () => records.delete(1, KEY),
    () => q.table(users).at("t", KEY).delete(1),
    () => q.transact((tx) => tx.table(users).at("t", KEY).delete(1)),
    () => q.table(users).deleteTenant("t", KEY),
    () => q.table(users).dropIndex("name", KEY),
    () => q.queue(mails).cancel("greeting", KEY),
    () => log.trim(2, KEY),
    () => q.lock.withLock("a", assert.fail, KEY),
    () => q.lock.acquire("a", KEY),
    () => q.lock.tryAcquire("a", KEY),
    () => held.release(KEY),
    () => q.lock.forceRelease("held", { token: held.token, reason: "stuck", ...KEY }),
    () => election("b", q.client, q.lock).campaign(new Uint8Array(1), KEY),
    () => whileLeader(q, "c", assert.fail, KEY),
  ];
  for (const call of calls) await assert.rejects(async () => call(), BAD_OPTION, String(call));
  await assert.rejects(q.lock.withLock("a", assert.fail, KEY), /within q\.transact/);
  await assert.rejects(q.queue(mails).cancel("greeting", KEY), /a key of its own/);
  for (const store of [q.kv, keys]) assert.equal((await store.get("a")).text, "1");
  assert.deepEqual(await records.get(1), { id: 1 });
  assert.equal((await log.read()).length, 2);
  assert.ok(await q.queue(mails).cancel("greeting"));
  const { locks } = await q.lock.list();
  assert.deepEqual([locks.map(({ name }) => name), held.state], [["held"], "held"]);
});

test("a delete within transact obeys its key", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  const keys = q.keyspace("keys");
  const found = [];
  for (const cart of ["old", "new"]) {
    await keys.put("cart", cart);
    await q.transact((tx) => tx.in(keys).delete("cart"), { ...KEY, request: "empty the cart" });
    found.push((await keys.get("cart"))?.text);
  }
  assert.deepEqual(found, [undefined, "new"]);
});

test("in a group that is not upgraded, a call with a key fails, and a transaction obeys it", async (t) => {
  const beforeOpen = (options) => {
    options.machine.machines[0] = { name: "session", versionMin: 1, versionMax: 6 };
    return options;
  };
  const { q } = await startApp(t, app, { ...ALONE, perNode: () => ({ hooks: { beforeOpen } }) });
  const notActive = { code: "NOT_ACTIVE", outcome: "not-applied", message: /quorate upgrade status/ };
  await assert.rejects(q.room(accounts).at("ann", KEY).charge(), notActive);
  for (let round = 0; round < 2; round++) await q.transact((tx) => tx.room(accounts).at("ann").charge(), ONCE);
  assert.deepEqual(await q.room(accounts).at("ann").read(), { charges: 1 });
});

test("a handle that cannot obey a key refuses it at once", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply: (sum, by) => [sum + by, null] });
  const [counters, actors] = [keyed(counter), actor({ name: "actors", initial: 0, handle: () => [0, 0] })];
  for (const make of [
    () => q.keyspace("keys", KEY),
    () => q.tenants("t", KEY),
    () => q.tenants("t").at("a", KEY),
    () => q.machine(counter, KEY),
    () => q.keyed(counters, KEY),
    () => q.keyed(counters).at("a", KEY),
    () => q.actor(actors, KEY).at("a").call(1),
    () => q.actor(actors).at("a", KEY).call(1),
    () => q.log("log", KEY),
    () => q.replicate("store", { open: () => "", apply: (all) => all }, KEY),
    () => q.queue(mails, KEY),
    () => jobQueue(q, "jobs", KEY),
    () => rateLimiter(q, "rate", { limit: 1, periodMs: 1, ...KEY }),
    () => q.table(users, KEY),
    () => q.room(accounts, KEY),
    () => q.atomic(KEY),
    () => q.transact((tx) => tx.in(q.keyspace("keys"), KEY), ONCE),
    () => q.transact((tx) => tx.room(accounts, KEY), ONCE),
    () => q.transact((tx) => tx.room(accounts).at("ann", KEY), ONCE),
    () => q.transact((tx) => tx.table(users, KEY), ONCE),
    () => q.transact((tx) => tx.queue(mails, KEY), ONCE),
  ])
    await assert.rejects(async () => make(), BAD_OPTION, String(make));
  for (const method of ["forwardByHandle", "mailByHandle"])
    await assert.rejects(q.room(accounts).at("ann")[method](), { code: "REFUSED", message: /idempotencyKey/ });
});
