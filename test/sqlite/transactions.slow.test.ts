import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import { StoreOperator } from "@quorate/sdk";
import { sqlCommand } from "../../packages/sqlite/src/index.ts";
import { Executor } from "../../packages/sqlite/src/commands/executor.ts";
import { storesOf } from "./stores.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const BANK = `CREATE TABLE accounts (id INTEGER PRIMARY KEY, cents INTEGER CHECK (cents >= 0)); INSERT INTO accounts VALUES (1, 0);
  CREATE TABLE notes (text UNIQUE, account REFERENCES accounts ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)`;
const ADD = "UPDATE accounts SET cents = cents + 1";
const NOTE = "INSERT INTO notes (text) VALUES (?)";
const REFUSED = { code: "REFUSED", outcome: "not-applied" };
const balance = (target) => firstValue(target, "SELECT cents FROM accounts");
const notes = async (target) => (await target.read("SELECT text FROM notes ORDER BY rowid")).arrays.flat();

async function deposit(tx, meanwhile = async () => undefined) {
  const cents = (await balance(tx)) + 1;
  await meanwhile();
  await tx.run("UPDATE accounts SET cents = ?", [cents]);
  return cents;
}

/** Resolves once a transaction has its turn and has written. Its function never returns. */
function hang(db, options = {}) {
  return new Promise((resolve) => {
    const ended = db
      .transaction(
        async (tx) => {
          await tx.run(ADD);
          await new Promise(() => resolve({ tx, ended }));
        },
        { retry: false, ...options },
      )
      .catch((error) => error);
  });
}

test("a new call is refused unless its transactions and savepoints pair up, and an old one replays", async (t) => {
  const [db] = (await startReplicas(t, BANK)).replicas;
  for (const script of [
    "BEGIN",
    "/* x */ end",
    "ROLLBACK",
    `BEGIN; ${ADD}`,
    `${ADD}; COMMIT`,
    "BEGIN; BEGIN; COMMIT",
    "RELEASE a",
    "SAVEPOINT a; ROLLBACK TO a",
    "SAVEPOINT a; SAVEPOINT a; RELEASE a",
    "BEGIN; SELECT '; COMMIT' -- ; COMMIT",
  ])
    await assert.rejects(db.exec(script), REFUSED, script);
  await assert.rejects(db.run("SAVEPOINT a"), REFUSED);
  await db.exec(`BEGIN; SAVEPOINT a; ${ADD}; END; SAVEPOINT "B"; SAVEPOINT c; RELEASE [b];
    CREATE TRIGGER t AFTER INSERT ON notes BEGIN SELECT CASE WHEN 1 THEN 2 END; SELECT 'begin'; END;`);
  assert.equal(await balance(db), 1);
  assert.equal(storesOf(t)("old.db").script("BEGIN").error, undefined);
});

test("twelve callers on one row all succeed within a few runs", async (t) => {
  const { replicas } = await startReplicas(t, BANK);
  const seen = new Set();
  await Promise.all(
    Array.from({ length: 12 }, async (_, caller) => {
      for (let round = 0; round < 5; round++) {
        let runs = 0;
        seen.add(await replicas[caller % 3].transaction((tx) => deposit(tx, async () => assert.ok(++runs <= 3))));
      }
    }),
  );
  assert.equal(seen.size, 60);
  assert.deepEqual(await Promise.all(replicas.map(balance)), [60, 60, 60]);
});

test("a waiting function hides its rows, stops no write, and commits the values that it has seen", async (t) => {
  const [db, other] = (await startReplicas(t, BANK)).replicas;
  const outside = AsyncLocalStorage.snapshot();
  let runs = 0;
  const seen = await db.transaction(async (tx) => {
    runs += 1;
    await tx.run("INSERT INTO notes (text) VALUES (random() || datetime('subsec'))");
    assert.deepEqual([await notes(db), await notes(other)], [[], []]);
    assert.deepEqual((await db.replica.compare()).differing, []);
    await other.run(ADD);
    await outside(() => db.run("INSERT INTO accounts VALUES (7, 0)"));
    await tx.run("INSERT INTO notes (text) VALUES (last_insert_rowid())");
    return notes(tx);
  });
  assert.deepEqual({ runs, rowid: seen[1], stored: await notes(other) }, { runs: 1, rowid: 1, stored: seen });
});

test("caught errors, savepoints and deferred constraints work as in SQLite", async (t) => {
  const [db, other] = (await startReplicas(t, BANK)).replicas;
  await db.transaction(async (tx) => {
    await tx.run("INSERT INTO notes VALUES ('a', 2)");
    await assert.rejects(tx.run("INSERT INTO notes (text) VALUES ('undone'), ('a')"), /UNIQUE/u);
    await assert.rejects(tx.run("INSERT OR FAIL INTO notes (text) VALUES ('kept'), ('a')"), /UNIQUE/u);
    await assert.rejects(tx.run("SELECT * FROM missing"), REFUSED);
    await tx.exec("SAVEPOINT s; DROP TABLE notes");
    await tx.run("ROLLBACK TO s");
    await tx.run("INSERT INTO accounts VALUES (2, 0)");
  });
  await assert.rejects(
    db.transaction((tx) => tx.run("INSERT INTO notes VALUES ('b', 3)")),
    /FOREIGN KEY/u,
  );
  for (const fatal of [
    "INSERT OR ROLLBACK INTO notes (text) VALUES ('a')",
    "COMMIT",
    "ROLLBACK",
    `BEGIN; ${ADD}; SELECT nothing_; COMMIT`,
    "INSERT INTO accounts VALUES (9223372036854775807, 0), (NULL, 0)",
  ]) {
    const work = (tx) => Promise.allSettled([tx.run(ADD), tx.exec(fatal), tx.run(ADD)]);
    await assert.rejects(db.transaction(work), REFUSED, fatal);
  }
  for (const each of [db, other]) assert.deepEqual([await notes(each), await balance(each)], [["a", "kept"], 0]);
});

test("a function that reads or throws appends nothing, and never sees two states", async (t) => {
  const [db, other] = (await startReplicas(t, BANK)).replicas;
  const end = await db.client.log("db").end();
  const late = await db.transaction(async (tx) => ((await balance(tx)) === 0 ? tx : null));
  await assert.rejects(late.run(ADD), { code: "CLOSED" });
  await assert.rejects(
    db.transaction((tx) => tx.run(ADD).then(() => Promise.reject(new Error("mine")))),
    /mine/u,
  );
  assert.deepEqual(await db.client.log("db").end(), end);
  const pair = await db.transaction(async (tx) => {
    const first = await balance(tx);
    if (first === 0) await other.run(ADD).then(() => db.replica.barrier());
    return [first, await balance(tx).catch(() => "caught")];
  });
  assert.deepEqual(pair, [1, 1]);
  const once = db.transaction((tx) => deposit(tx, () => other.replica.call(sqlCommand([[ADD]]))), { retry: false });
  await assert.rejects(once, { ...REFUSED, detail: { sqliteCode: 517 } });
});

test("all transactions with one idempotency key return the first result", async (t) => {
  const { replicas } = await startReplicas(t, BANK);
  const [[db], key] = [replicas, { idempotencyKey: "k", request: "deposit" }];
  const work = (name) => async (tx) => ({
    name,
    cents: await deposit(tx),
    tables: await firstValue(tx, "SELECT count(*) FROM sqlite_schema"),
  });
  const results = await Promise.all(replicas.map((each) => each.transaction(work(each.name), key)));
  const again = await db.transaction(() => assert.fail("it must not run"), key);
  assert.deepEqual(results, [again, again, again]);
  await assert.rejects(db.run(ADD, [], { idempotencyKey: "k" }), /another call/u);
  await assert.rejects(
    db.transaction((tx) => tx.run(ADD).then(() => tx), { idempotencyKey: "l", request: "deposit" }),
    { code: "BAD_OPTION" },
  );
  assert.equal(await balance(db), 1);
});

test("an idempotency key needs a request, and is refused for another one", async (t) => {
  const { replicas } = await startReplicas(t, BANK);
  const [db] = replicas;
  await assert.rejects(db.transaction(deposit, { idempotencyKey: "k" }), { code: "BAD_OPTION", message: /request/u });
  // They race, so the losers learn of the winner only at their commit.
  const ends = await Promise.allSettled(
    replicas.map((each, cents) => each.transaction(deposit, { idempotencyKey: "k", request: { to: "ann", cents } })),
  );
  const cents = ends.findIndex(({ status }) => status === "fulfilled");
  assert.deepEqual(
    ends.toSpliced(cents, 1).map(({ reason }) => reason?.code),
    ["REFUSED", "REFUSED"],
  );
  const repeat = (request) => db.transaction(() => assert.fail("it must not run"), { idempotencyKey: "k", request });
  assert.equal(await repeat({ cents, to: "ann" }), 1);
  await assert.rejects(repeat("refund"), { ...REFUSED, message: /another request/u });
  assert.equal(await balance(db), 1);

  await db.exec("DROP TABLE quorate_requests");
  assert.equal(await repeat("refund"), 1, "a result that 0.8.0 has stored matches every request");
});

test("a failed transaction leaves its key free, and distinct keys do not conflict", async (t) => {
  const { replicas } = await startReplicas(t, BANK);
  const overdraw = (tx) => tx.run("UPDATE accounts SET cents = -1");
  await assert.rejects(replicas[0].transaction(overdraw, { idempotencyKey: "0", request: "overdraw" }), REFUSED);
  let runs = 0;
  const add = async (tx) => void (await tx.run(ADD), (runs += 1));
  await Promise.all(replicas.map((db, index) => db.transaction(add, { idempotencyKey: `${index}`, request: "add" })));
  assert.deepEqual([runs, await balance(replicas[0])], [3, 3]);
});

test("plain writes neither starve a slow transaction, nor make a long one quadratic", async (t) => {
  const { replicas, world } = await startReplicas(t, BANK);
  let [isDone, writes] = [false, 0];
  const writers = replicas.map(async (db) => {
    for (; !isDone; writes++) await db.run(ADD);
  });
  await replicas[0].transaction((tx) => deposit(tx, () => world.sleep(50)));
  const extend = t.mock.method(Executor.prototype, "extend");
  await replicas[0].transaction(async (tx) => {
    for (let note = 0; note < 500; note++) await tx.run(NOTE, [note]).then(() => world.sleep(5));
  });
  isDone = true;
  await Promise.all(writers);
  assert.ok(extend.mock.calls[0].arguments[0].replayedCount < 3000);
  assert.equal(await balance(replicas[1]), writes + 1);
});

test("a holder that hangs, is aborted, closes or is cut off lets the others go on", async (t) => {
  const {
    replicas: [db, other, third],
    world,
    open,
    warnings,
  } = await startReplicas(t, BANK);
  const hanging = await hang(db, { timeoutMs: 20_000 });
  const patient = other.run(NOTE, ["patient"], { timeoutMs: 30_000 });
  const locked = { code: "DEADLINE", outcome: "not-applied", detail: { sqliteCode: 5 } };
  await assert.rejects(other.run(NOTE, ["hasty"], { timeoutMs: 500 }), locked);
  await patient;
  assert.deepEqual(await notes(other), ["patient"]);
  assert.equal(await other.transaction(deposit), 1);
  assert.partialDeepStrictEqual({ ...(await hanging.ended) }, { code: "DEADLINE", outcome: "not-applied" });
  await assert.rejects(hanging.tx.run(ADD), { code: "DEADLINE" });

  const controller = new AbortController();
  const aborted = await hang(db, { signal: controller.signal });
  controller.abort();
  assert.equal((await aborted.ended).code, "ABORTED");

  const closing = await hang(db);
  await world.sleep(2000);
  await db.close();
  assert.equal((await closing.ended).code, "CLOSED");
  assert.equal(await other.transaction(deposit, { timeoutMs: 500 }), 2);
  assert.equal(await balance(await open(db.name)), 2);
  assert.deepEqual(warnings, []);

  await hang(third);
  world.isolate(third.client);
  assert.equal(await other.transaction(deposit, { timeoutMs: 5000 }), 3);
});

test("each migration runs once and entirely, and keeps foreign keys whole", async (t) => {
  const { replicas } = await startReplicas(t, `${BANK}; INSERT INTO notes VALUES ('a', 1)`);
  const [db] = replicas;
  const rebuild = `PRAGMA foreign_keys = OFF; BEGIN; CREATE TABLE next (id INTEGER PRIMARY KEY, cents); INSERT INTO next SELECT id, cents * 100 FROM accounts;
    DROP TABLE accounts; ALTER TABLE next RENAME TO accounts; COMMIT; PRAGMA foreign_keys = ON`;
  const list = [
    { name: "deposit", up: deposit },
    { name: "rebuild", up: rebuild },
  ];
  const applied = await Promise.all(replicas.map((each) => each.migrate(list)));
  assert.deepEqual(applied.flat().sort(), ["deposit", "rebuild"]);
  await assert.rejects(db.migrate([{ name: "next", up: `${ADD}; SELECT nothing_` }]), /"next" has failed/u);
  await assert.rejects(
    db.migrate([{ name: "next", up: "PRAGMA foreign_keys = OFF; DELETE FROM accounts" }]),
    /from notes to accounts/u,
  );
  await assert.rejects(db.migrate([...list, ...list]), { code: "BAD_OPTION" });
  assert.deepEqual([await balance(db), await notes(db)], [100, ["a"]]);
  assert.deepEqual(await db.migrate([...list, { name: "next", up: "DELETE FROM accounts" }]), ["next"]);
  assert.deepEqual(await notes(db), []);
});

test("a transaction goes on after its replica has loaded a snapshot", async (t) => {
  const {
    replicas: [db, other],
    world,
  } = await startReplicas(t, BANK, {}, { snapshotBytes: 1 });
  const log = other.client.log("db");
  await db.transaction(
    async (tx) => {
      await deposit(tx);
      const heal = world.isolate(db.client);
      const { index } = await log.end();
      while ((await log.read())[0].index <= index + 1)
        await other.run("SELECT ?", ["x".repeat(50_000)]).then(() => world.sleep(5000));
      heal();
      assert.equal(await balance(db), 0);
      await deposit(tx);
    },
    { timeoutMs: 0 },
  );
  assert.deepEqual([await balance(db), await balance(other)], [2, 2]);
});

test("a commit without an answer has an unknown outcome, and its key settles it", async (t) => {
  const {
    replicas: [db, other],
    world,
    cluster,
  } = await startReplicas(t, BANK);
  await db.transaction(deposit);
  const options = { idempotencyKey: "k", request: "deposit", timeoutMs: 1000 };
  const deafen = async () => void world.cut(cluster.nodes, db.client, { isOneWay: true });
  await assert.rejects(
    db.transaction((tx) => deposit(tx, deafen), options),
    { code: "DEADLINE", outcome: "unknown" },
  );
  assert.deepEqual([await other.transaction(deposit, options), await balance(other)], [2, 2]);
});

test("the holder keeps its turn through a stall of all replicas", async (t) => {
  const {
    replicas: [db, other],
    world,
  } = await startReplicas(t, BANK);
  let waiting!: Promise<number>;
  async function stall() {
    waiting = other.transaction(deposit, { retry: false });
    await world.sleep(100);
    for (const { client } of [db, other]) client.process.stop();
    await world.sleep(4000);
    other.client.process.resume();
    await world.sleep(500);
    db.client.process.resume();
  }
  assert.deepEqual([await db.transaction((tx) => deposit(tx, stall), { retry: false }), await waiting], [1, 2]);
});

test("a write through db within its own transaction is refused, and other callers go on", async (t) => {
  const {
    replicas: [db],
    world,
  } = await startReplicas(t, BANK);
  const mistake = { code: "BAD_OPTION", outcome: "not-applied", message: /Write through tx/u };
  for (const helper of [
    () => db.run(ADD),
    () => db.run(NOTE, ["x".repeat(2 << 20)]),
    () => db.exec(ADD),
    () => db.transaction([[ADD]]),
    () => db.transaction(deposit),
    () => db.transaction(deposit, { retry: false }),
    () => db.migrate([{ name: "inner", up: ADD }]),
    () => db.replica.call(sqlCommand([[ADD]])),
  ]) {
    const up = (tx) => helper().then(() => deposit(tx));
    await assert.rejects(db.transaction(up), mistake, String(helper));
    await assert.rejects(db.transaction(up, { retry: false }), mistake, String(helper));
    await assert.rejects(db.migrate([{ name: "outer", up }]), mistake, String(helper));
  }
  assert.equal(await balance(db), 0);

  for (const retry of [true, false]) {
    const unrelated = world.sleep(20).then(() => db.run(NOTE, [`unrelated ${retry}`]));
    let outliving!: Promise<unknown>;
    async function work(tx) {
      assert.equal(await db.transaction(balance, { retry }), await balance(db), "a nested transaction may read");
      await deposit(tx, () => world.sleep(50));
      outliving = world.sleep(500).then(() => db.run(NOTE, [`outliving ${retry}`]));
    }
    await db.transaction(work, { retry });
    await Promise.all([unrelated, outliving]);
  }
  assert.deepEqual([await balance(db), (await notes(db)).length], [2, 4]);
});

test("a statement that relies on an ignored PRAGMA foreign_keys = ON is refused", async (t) => {
  const [db] = (await startReplicas(t, `${BANK}; INSERT INTO notes VALUES ('a', 1)`)).replicas;
  const [on, off] = ["PRAGMA foreign_keys = ON", "PRAGMA foreign_keys = OFF"];
  // It leaves no orphan, but gives the note to another account.
  const replace = "DELETE FROM main.accounts; INSERT INTO accounts VALUES (1, 5)";
  const [remove, withoutKeys] = ["DELETE FROM accounts", { foreignKeys: false }];
  const migrate = (up) => db.migrate([{ name: up, up }]);
  for (const call of [
    () => db.exec(`${on}; ${remove}`, withoutKeys),
    () => db.exec("pragma main.'foreign_keys' == 0x1; DROP TABLE accounts", withoutKeys),
    () => db.transaction([[on], [remove]], withoutKeys),
    async () => sqlCommand([[on], [remove]], withoutKeys),
    () => db.transaction((tx) => tx.run(on).then(() => tx.run(remove)), withoutKeys),
    () => migrate(`${off}; ${on}; ${replace}`),
    () => migrate(`${off}; ${on}; REPLACE INTO "Accounts" VALUES (1, 5)`),
    () => migrate(`COMMIT; ${off}; BEGIN; ${on}; COMMIT; ${replace}`),
  ])
    await assert.rejects(call, { code: "REFUSED", message: /foreign_keys = ON has no effect/u }, String(call));
  await db.exec(`${off}; ${ADD}; ${on}; SELECT 1`, withoutKeys);
  await migrate(`${off}; ${on}; ${ADD}`);
  assert.deepEqual([await balance(db), await notes(db)], [2, ["a"]]);
  await migrate(`${off}; COMMIT; ${on}; BEGIN; ${replace}`);
  assert.deepEqual(await notes(db), []);
});

test("an appended command that fails is reported, and outlasts the replicas in the status", async (t) => {
  const { replicas, warnings } = await startReplicas(t, BANK);
  const [db] = replicas;
  const log = db.client.log("db");
  await assert.rejects(db.run("SELECT * FROM told"), REFUSED);
  await log.append(sqlCommand([[ADD]]));
  await db.client.transact((tx) => tx.in(log).appendAtCommit(sqlCommand([["SELECT * FROM untold"]])));
  const { index } = await log.end();
  for (const each of replicas) await each.replica.barrier().then(each.close);
  assert.deepEqual(
    warnings.map((text) => text.includes("no such table: untold")),
    [true, true, true],
  );
  const { stores } = await new StoreOperator(log, undefined, {}).status();
  assert.deepEqual(stores[0].failed, [{ index, message: "no such table: untold" }]);
});
