import assert from "node:assert/strict";
import { test } from "node:test";
import { sqlCommand } from "../../packages/sqlite/src/index.ts";
import { startReplicas } from "./virtual-replicas.ts";

const SCHEMA = "CREATE TABLE notes (text); CREATE TABLE audit (text)";
/** Its rowid makes it conflict with any other note. */
const NOTE = "INSERT INTO notes VALUES (?)";
const AUDIT = "INSERT INTO audit VALUES (1)";
const notes = async (db) => (await db.read("SELECT text FROM notes ORDER BY rowid")).arrays.flat();
const noteLocked = (db, text, meanwhile?) =>
  db.transaction((tx) => tx.run(NOTE, [text]).then(meanwhile), { retry: false });

/** Resolves once the transaction holds the lock, with a function that commits it. */
function hold(db, text): Promise<() => Promise<void>> {
  return new Promise((resolve) => {
    const end = Promise.withResolvers();
    const ended = noteLocked(db, text, () => {
      resolve(() => {
        end.resolve();
        return ended;
      });
      return end.promise;
    });
  });
}

test("writes that have not seen a claim wait for its holder, and keep their order", async (t) => {
  const {
    replicas: [db, other, third],
    world,
  } = await startReplicas(t, SCHEMA);
  let isDone = false;
  const written = [];
  const plain = (async () => {
    for (; !isDone; await world.sleep(3)) written.push(other.run(NOTE, [written.length]));
  })();
  for (let round = 0; round < 8; round++) {
    const optimistic = third.transaction((tx) => tx.run(NOTE, ["optimistic"]));
    await Promise.all([optimistic, noteLocked(db, "holder", () => world.sleep(10))]);
    await world.sleep(30);
  }
  isDone = true;
  await plain;
  await Promise.all(written);
  assert.deepEqual((await notes(db)).filter(Number.isInteger), [...written.keys()]);
});

test("a plain write is one entry, which no later append overtakes, also after a restart", async (t) => {
  const {
    replicas: [first],
    open,
  } = await startReplicas(t, SCHEMA);
  await noteLocked(first, "holder");
  await first.close();
  const db = await open(first.name);
  await db.replica.barrier();
  const log = db.client.log("db");
  const append = (text) => log.append(sqlCommand([[NOTE, [text]]]));
  const { index } = await log.end();
  await Promise.all([append(1), db.run(NOTE, [2]), append(3), db.run(NOTE, [4]), append(5)]);
  assert.deepEqual(await notes(db), ["holder", 1, 2, 3, 4, 5]);
  assert.equal((await log.end()).index, index + 5);
});

test("a plain write takes one round trip, also after transactions of any replica", async (t) => {
  const {
    replicas: [db, other],
    world,
  } = await startReplicas(t, SCHEMA);
  for (const holder of [null, db, other]) {
    if (holder !== null) await noteLocked(holder, "holder");
    await db.replica.barrier();
    await world.sleep(100);
    const count = (await notes(other)).length;
    const replies = world.traffic.intercept("hold", ({ to }) => to === db.client);
    const written = db.run(NOTE, ["plain"], { timeoutMs: 1000 });
    await world.sleep(100);
    assert.equal((await notes(other)).length, count + 1, "the write has waited for an answer before it left");
    const requests = world.traffic.intercept("hold", ({ from }) => from === db.client);
    replies.end();
    assert.equal((await written).changes, 1);
    requests.end();
  }
});

test("a replica that restarts behind a claim waits for its holder", async (t) => {
  const {
    replicas: [db, other],
    world,
    open,
  } = await startReplicas(t, SCHEMA);
  const commit = await hold(db, "holder");
  await other.replica.barrier();
  await other.close();
  const restarted = await open(other.name);
  const waiting = [restarted.run(NOTE, ["write"]), noteLocked(restarted, "transaction")];
  await world.sleep(1000);
  await Promise.all([commit(), ...waiting]);
  assert.deepEqual(await notes(db), ["holder", "write", "transaction"]);
});

test("the lock outlasts a long election, even if a waiter finds the new leader first", async (t) => {
  const {
    replicas: [db, other],
    world,
    cluster,
  } = await startReplicas(t, SCHEMA, { nodes: 3 });
  const commit = await hold(db, "holder");
  const waiting = noteLocked(other, "waiter");
  await world.sleep(100);
  const heal = world.isolate(db.client);
  for (const node of cluster.nodes) node.losePower();
  await world.sleep(4000);
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await other.replica.barrier();
  await world.sleep(500);
  heal();
  await world.sleep(5000);
  await Promise.all([commit(), waiting]);
  assert.deepEqual(await notes(db), ["holder", "waiter"]);
});

test("a holder that was taken for dead does not pass its successor, and its stale commit fails", async (t) => {
  const {
    replicas: [db, other],
    world,
  } = await startReplicas(t, SCHEMA);
  const commitStale = await hold(db, "stale");
  const behind = noteLocked(db, "behind");
  await world.sleep(100);
  db.client.process.stop();
  const commit = await hold(other, "successor");
  db.client.process.resume();
  const refused = assert.rejects(commitStale(), { outcome: "not-applied", detail: { sqliteCode: 517 } });
  await world.sleep(2000);
  await Promise.all([commit(), refused, behind]);
  assert.deepEqual(await notes(db), ["successor", "behind"]);
});

test("a migration that hangs is reported, and has an unknown outcome once it has committed", async (t) => {
  const {
    replicas: [db],
    warnings,
  } = await startReplicas(t, SCHEMA);
  const up = (tx) => tx.exec(`${AUDIT}; COMMIT; BEGIN`).then(() => new Promise(() => undefined));
  await assert.rejects(db.migrate([{ name: "hangs", up }], { timeoutMs: 61_000 }), {
    code: "DEADLINE",
    outcome: "unknown",
  });
  assert.match(warnings.join(), /held the write lock/u);
  await db.run(AUDIT, [], { timeoutMs: 500 });
});
