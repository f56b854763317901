import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { queue, room, table, typed } from "@quorate/app";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { operation } from "@quorate/kv";
import { election } from "@quorate/lock";
import { fromReducer, keyed } from "@quorate/machine";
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
    await assert.rejects(book(500, request), { code: "REFUSED", outcome: "not-applied", message: /another request/ });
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
  t.mock.method(process, "emitWarning", () => undefined);
  const { q } = await startApp(t, app, ALONE);
  const keys = q.keyspace("keys");
  const replica = await q.replicate("events", { open: () => null, apply: (entries) => entries });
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
  for (const write of writes) await assert.rejects(write, BAD_OPTION, String(write));
  for (const method of ["forward", "mail"])
    await assert.rejects(q.room(accounts).at("ann")[method](), { ...BAD_OPTION, code: "REFUSED" });
  await replica.close();
  for (const store of [q.kv, keys]) assert.equal(await store.get("a", KEY), null);
  assert.equal(await q.table(users).at("t", KEY).get(1), null);
  assert.deepEqual((await q.lock.list(KEY)).locks, []);
  assert.deepEqual(await q.log("events").read(), []);
  assert.deepEqual(await q.transact((tx) => tx.room(accounts).at("ann", KEY).read()), { charges: 0 });
  await q.log("events").append(KEY);
});

test("locks and deletes take effect with a key, and warn of it", async (t) => {
  const { mock } = t.mock.method(process, "emitWarning", () => undefined);
  const { q } = await startApp(t, app, ALONE);
  const [keys, records, log] = [q.keyspace("keys"), q.table(users).at("t"), q.log("events")];
  for (const store of [q.kv, keys]) {
    for (const key of ["a", "b", "c"]) await store.put(key, "1");
    await store.delete("a", KEY);
    await store.deleteRange({ prefix: "b" }, KEY);
    await store.transaction().do(operation.delete("c", KEY)).commit();
    for (const key of ["a", "b", "c"]) assert.equal(await store.get(key), null);
  }
  await q.kv.compact(1, KEY);
  await q.transact((tx) => tx.in(keys).delete("a", KEY));
  const deletes = [
    () => records.delete(1, KEY),
    () => q.table(users).at("t", KEY).delete(1),
    () => q.transact((tx) => tx.table(users).at("t", KEY).delete(1)),
    () => q.table(users).deleteTenant("t", KEY),
  ];
  for (const remove of deletes) {
    await records.insert({ id: 1 });
    await q.table(users).dropIndex("name", KEY);
    await remove();
    assert.equal(await records.get(1), null, String(remove));
  }
  await q.queue(mails).add("hello", { key: "greeting" });
  assert.ok(await q.queue(mails).cancel("greeting", KEY));
  await log.append("a");
  await log.trim(await log.append("b"), KEY);
  assert.equal((await log.read()).length, 1);

  assert.equal(await q.lock.withLock("a", () => "ran", KEY), "ran");
  await (await q.lock.acquire("a", KEY)).release(KEY);
  assert.ok(await q.lock.tryAcquire("a", KEY));
  await q.lock.forceRelease("a", { reason: "stuck", ...KEY });
  await election("b", q.client, q.lock).campaign(new Uint8Array(1), KEY);
  const stop = new AbortController();
  await whileLeader(q, "c", () => stop.abort(), { signal: stop.signal, ...KEY });
  const warnings = mock.calls.map((call) => String(call.arguments[0])).join("\n");
  for (const method of ["kv.delete", "deleteTenant", "trim", "withLock", "campaign"])
    assert.match(warnings, new RegExp(`${method}\\b.*idempotencyKey`, "u"));
});

test("a room may be given the key of its transaction", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  for (let round = 0; round < 2; round++) await q.transact((tx) => tx.room(accounts).at("ann", KEY).charge(), ONCE);
  assert.deepEqual(await q.room(accounts).at("ann").read(), { charges: 1 });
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

test("the writes of a handle that was given a key obey it or fail, and its reads and deletes work", async (t) => {
  const { q } = await startApp(t, app, ALONE);
  t.mock.method(process, "emitWarning", () => undefined);
  const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply: (sum, by) => [sum + by, null] });
  const [counters, actors] = [keyed(counter), actor({ name: "actors", initial: 0, handle: () => [0, 0] })];
  const keys = q.keyspace("keys", KEY);
  for (const write of [
    () => keys.put("a", "1"),
    () => keys.touch("a"),
    () => keys.append("a", "1"),
    () => keys.compareAndSet("a", null, "1"),
    async () => keys.transaction(),
    () => q.tenants("t", KEY).at("a").increment("n"),
    () => q.tenants("t").at("a", KEY).increment("n"),
    () => q.machine(counter, KEY).call(1),
    () => q.keyed(counters, KEY).at("a").call(1),
    () => q.keyed(counters).at("a", KEY).call(1),
    () => q.actor(actors, KEY).at("a").call(1),
    () => q.actor(actors).at("a", KEY).call(1),
    () => q.log("log", KEY).append(1),
    () => q.replicate("store", { open: () => "", apply: (all) => all }, KEY),
    () => q.queue(mails, KEY).add("hello"),
    () => jobQueue(q, "jobs", KEY).add(1),
    () => rateLimiter(q, "rate", { limit: 1, periodMs: 1, ...KEY }).acquire(),
    async () => q.table(users, KEY).at("t").insert({ id: 1 }),
    async () => q.atomic(KEY),
    async () => q.atomic().do(keys, operation.increment("n")),
  ])
    await assert.rejects(write, BAD_OPTION, String(write));
  for (const method of ["forwardByHandle", "mailByHandle"])
    await assert.rejects(q.room(accounts).at("ann")[method](), { code: "REFUSED", message: /idempotencyKey/ });

  for (const write of [
    (tx, key) => tx.in(q.keyspace("keys", key)).increment("n"),
    (tx, key) => tx.in(q.keyspace("keys"), key).increment("n"),
    (tx, key) => tx.in(q.log("log", key)).appendAtCommit(1),
    (tx, key) => tx.room(accounts, key).at("bob").charge(),
    (tx, key) => tx.table(users, key).at("t").insert({ id: 1 }),
    (tx, key) => tx.queue(mails, key).add("hello"),
  ]) {
    const key = { idempotencyKey: String(write) };
    const run = (tx) => write(tx, key);
    await assert.rejects(q.transact(run), BAD_OPTION, String(write));
    for (let round = 0; round < 2; round++) await q.transact(run, { ...key, request: "write" });
  }
  for (let round = 0; round < 2; round++) assert.equal(await q.room(accounts, KEY).at("ann").charge(), 1);
  assert.equal((await keys.get("n")).text, "2");
  assert.ok((await keys.delete("n")).deleted);
  await q.keyspace("keys").put("a", "1");
  await q.atomic().do(keys, operation.get("a"), operation.delete("a")).commit();
  assert.equal(await keys.get("a"), null);
});
