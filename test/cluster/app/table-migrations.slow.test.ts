import assert from "node:assert/strict";
import { test } from "node:test";
import { table, typed } from "@quorate/app";
import { encodeRecord, LAYOUT_KEY, recordKeyOf } from "@quorate/kv";
import { checkStoredTenant, readStoredTenant } from "@quorate/sdk";
import { startCluster } from "../virtual-cluster.ts";
import { collect } from "./app-cluster.ts";

const indexes = { byMail: { unique: ["mail"] } };
const define = (fields = {}) => table({ name: "users", record: typed(), key: "id", indexes, ...fields });
const lower = (user) => ({ ...user, mail: user.mail.toLowerCase() });
const withMigration = (run) => define({ migrations: { lower: run } });
const times = (length: number, run) => Promise.all(Array.from({ length }, (_, id) => run(id)));

async function start(t, options = {}) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1, ...options });
  const q = cluster.connect();
  const at = (definition, limits?) => q.table(definition).at("t", limits);
  const old = at(define());
  await old.put({ id: 1, mail: "A" });
  await old.put({ id: 2, mail: "B" });
  /** The migration meets a record in the first trial, in the fenced one, and in the conversion. */
  const abandonIn = async (stage: "trial" | "fence" | "conversion") => {
    const stop = new AbortController();
    const stages = ["trial", "fence", "conversion"];
    const dying = withMigration((user) => {
      if (user.id === 1 && stages.shift() === stage) stop.abort();
      return lower(user);
    });
    await assert.rejects(at(dying, { signal: stop.signal }).query("byMail").count(), { code: "ABORTED" });
  };
  const raw = q.tenants("table.users").at("t");
  const putRaw = (row, migration: string) => raw.put(recordKeyOf("id", row.id), encodeRecord({ row, migration }));
  return { cluster, q, at, old, raw, putRaw, abandonIn, stored: () => readStoredTenant(q, "users", "t", {}) };
}

test("a migration that one record cannot pass changes nothing", async (t) => {
  const { q, at, raw } = await start(t);
  const before = await collect(raw.scan({ prefix: "" }));
  for (const { convert, message } of [
    { convert: (user) => user.name.trim(), message: /"lower" has failed/ },
    { convert: () => undefined, message: /must return the record/ },
    { convert: (user) => ({ ...user, id: 9 }), message: /changed its key/ },
    { convert: (user) => ({ ...user, mail: [] }), message: /is in an index/ },
    { convert: (user) => ({ ...user, mail: "A" }), message: /record 1 has the same mail/ },
    { convert: (user) => ({ ...user, more: new Uint8Array(1 << 20) }), message: /bytes, and/ },
  ]) {
    const next = withMigration((user) => (user.id === 2 ? convert(user) : user));
    for (const call of [
      () => at(next).query("byMail").page(),
      () => at(next).insert({ id: 3 }),
      () => q.transact((tx) => tx.table(next).at("t").insert({ id: 3 })),
      () => q.table(next).buildIndexes(),
    ])
      await assert.rejects(call, {
        outcome: "not-applied",
        message: new RegExp(`key 2: .*${message.source}.*not begun`),
      });
    assert.deepEqual(await collect(raw.scan({ prefix: "" })), before);
  }
});

test("an abandoned fence stops writers, until a repair lifts it or a client continues", async (t) => {
  const { q, at, old, putRaw, abandonIn, stored } = await start(t);
  await abandonIn("fence");
  assert.equal((await stored()).onTrial, "lower");
  await assert.rejects(old.put({ id: 3 }), { code: "NOT_ACTIVE", message: /table repair/ });
  for (const migration of ["", "lower"]) await assert.rejects(putRaw({ id: 3 }, migration), { code: "REFUSED" });
  assert.match((await collect(checkStoredTenant(q, "users", "t", true, {}))).join(), /was cancelled/);
  await old.put({ id: 3, mail: "C" });
  await abandonIn("fence");
  assert.equal(await at(withMigration(lower)).count("mail", "c"), 1);
});

test("no writer adds a duplicate after a client has abandoned its migration", async (t) => {
  const { at, putRaw, abandonIn, stored } = await start(t);
  await abandonIn("conversion");
  const duplicate = { id: 3, mail: "a" };
  await assert.rejects(putRaw(duplicate, "lower"), { code: "REFUSED", message: /cannot be checked/ });
  await assert.rejects(at((await stored()).definition("id")).put(duplicate), { message: /Add --app FILE/ });
  await assert.rejects(at(define({ indexes: {}, migrations: { lower } })).put(duplicate), { reason: "not-unique" });
  await assert.rejects(putRaw(duplicate, "lower"), { reason: "not-unique" });
});

test("a log of version 6 does not guard an index, as the nodes of that version do not", async (t) => {
  const beforeOpen = (options) => {
    options.machine.machines[0] = { name: "session", versionMin: 1, versionMax: 6 };
    return options;
  };
  const { at, putRaw, abandonIn } = await start(t, { perNode: () => ({ hooks: { beforeOpen } }) });
  await abandonIn("conversion");
  await putRaw({ id: 3, mail: "c" }, "lower");
  assert.equal(await at(withMigration(lower)).query("byMail").count(), 3);
});

test("an index that cannot be built does not restrict the older definition", async (t) => {
  const { at, old } = await start(t);
  await old.update(1, { tags: ["a"] });
  await assert.rejects(at(define({ indexes: { byTags: ["tags"] } })).count("tags", "a"), {
    message: /key 1: .*not added/,
  });
  await old.update(2, { tags: ["b"] });
});

test("parallel calls share a trial, but not the signal of the call that runs it", async (t) => {
  const { at } = await start(t);
  let runs = 0;
  const failing = at(withMigration(() => assert.fail(`run ${++runs}`)));
  await times(30, () => assert.rejects(failing.query("byMail").count(), { reason: "bad-record" }));
  assert.ok(runs <= 4, `${runs} trials`);
  const stop = new AbortController();
  const next = withMigration((user) => {
    stop.abort();
    return lower(user);
  });
  const aborted = assert.rejects(at(next, { signal: stop.signal }).count("mail", "a"), { code: "ABORTED" });
  assert.deepEqual(await times(2, () => at(next).count("mail", "a")), [1, 1]);
  await aborted;
});

test("parallel first writes do not run one by one", async (t) => {
  const { cluster, q } = await start(t);
  const users = define();
  const writers = {
    plain: (tenant, user) => q.table(users).at(tenant).insert(user),
    transactions: (tenant, user) => q.transact((tx) => tx.table(users).at(tenant).insert(user)),
  };
  for (const [tenant, write] of Object.entries(writers)) {
    const virtualMsOf = async (first: number, count: number) => {
      const beganMs = cluster.world.nowMs;
      await times(count, (id) => write(tenant, { id: first + id, mail: first + id }));
      return cluster.world.nowMs - beganMs;
    };
    const [parallelMs, singleMs] = [await virtualMsOf(0, 100), await virtualMsOf(100, 1)];
    assert.ok(parallelMs < 20 * singleMs, `${tenant}: ${parallelMs} ms for all, ${singleMs} ms for one`);
    assert.equal(await q.table(users).at(tenant).query("byMail").count(), 101);
  }
});

test("a transaction that writes the first named index does not wait for its own claim", async (t) => {
  const { q, old } = await start(t);
  const users = define();
  const claimMs = 1_000;
  let runs = 0;
  const createTenant = async (tx) => {
    const user = await tx.table(users).at("t").get(1);
    // After this conflict, the transaction claims its keys.
    if (++runs === 1) await old.update(1, { mail: "C" });
    tx.table(users).at("new").insert(user);
  };
  await q.transact(createTenant, { timeoutMs: claimMs });
  assert.equal(await q.table(users).at("new").count("mail", "C"), 1);
});

test("a client gives up if others keep lifting its fence", async (t) => {
  const { at, old, raw } = await start(t);
  const unfenced = (await raw.get(LAYOUT_KEY)).value;
  const lifts = [];
  const next = withMigration((user) => {
    assert.ok(lifts.length < 30, "the trials do not end");
    if (user.id === 1) lifts.push(raw.put(LAYOUT_KEY, unfenced));
    return lower(user);
  });
  await assert.rejects(at(next).put({ id: 3 }), { code: "NOT_ACTIVE", message: /keep cancelling/ });
  await Promise.all(lifts);
  await old.put({ id: 3, mail: "C" });
});
