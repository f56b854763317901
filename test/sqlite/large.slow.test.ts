import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import * as fc from "fast-check";
import { sqlCommand } from "quorate/sqlite";
import { splitCall } from "../../packages/sqlite/src/commands/parts.ts";
import { readRecords, RecordWriter } from "../../packages/sqlite/src/commands/records.ts";
import { storesOf } from "./stores.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const SCHEMA = "CREATE TABLE files (name UNIQUE, content)";
const INSERT = "INSERT INTO files VALUES (?, ?)";
const SIZE = "SELECT total(length(content)) FROM files";
const STAGED = "SELECT count(*) - 1 FROM quorate_position";
const NODES = {
  limits: { segmentBytes: 8 << 20, unitBytesMax: 2 << 20, batchBytesMax: 1 << 20, commandBytesMax: 1 << 20 },
};
const MB = new Uint8Array(1_000_000).map((_, index) => index % 251);

/** Returns three parts, and the entry that runs them. */
function entriesOf(name: string, options = {}) {
  const { parts, last } = splitCall(
    sqlCommand(
      [
        [INSERT, [name, MB]],
        [INSERT, [null, MB.subarray(500_000)]],
      ],
      options,
    ),
  );
  return [...parts.map((part) => ({ ...part, dateMs: last.dateMs })), last];
}

test("records are read back, wherever their chunks end", async () => {
  const property = fc.property(fc.array(fc.string()), fc.array(fc.nat(100)), (values, cuts) => {
    const writer = new RecordWriter();
    for (const value of values) writer.add(value);
    const bytes = Buffer.concat(writer.chunks);
    const starts = [0, ...cuts.toSorted((a, b) => a - b)];
    const chunks = starts.map((start, index) => bytes.subarray(start, starts[index + 1]));
    assert.deepEqual([...readRecords(chunks)], values);
  });
  await fc.assert(property, { seed: 1 });
});

test("parts are invisible, and outlast other writes, restarts, snapshots and a VACUUM", async (t) => {
  const open = storesOf(t);
  let store = open("first.db");
  store.script(SCHEMA);
  const digest = await store.digest();
  for (const [index, entry] of entriesOf("a").entries()) {
    assert.equal(await store.digest(), digest);
    assert.equal(store.batch(entry)[0].error, undefined);
    store.call("DELETE FROM files WHERE 0");
    store.call("no SQL");
    const copy = open(`${index}.db`);
    await copy.load(store.save());
    copy.close();
    if (index === 1) {
      const backup = new DatabaseSync(copy.file);
      backup.exec("VACUUM");
      backup.close();
      rmSync(`${copy.file}.checksum`);
    }
    store = open(`${index}.db`);
  }
  assert.deepEqual(store.column("SELECT content FROM files WHERE name = 'a'"), [MB]);
  assert.deepEqual(store.column(STAGED), [0]);
});

test("a command changes nothing unless it has all its parts, and none stay behind", (t) => {
  const store = storesOf(t)("a.db");
  store.script(`${SCHEMA}; INSERT INTO files VALUES ('taken', NULL)`);
  const [first, second, third, last] = entriesOf("a");
  const other = entriesOf("b");
  const tomorrow = { ...sqlCommand([]), dateMs: last.dateMs + 86_400_000 };
  for (const { what, entries, error = /lost some of its parts/u } of [
    { what: "no first part", entries: [second, third, last] },
    { what: "a gap", entries: [first, third, last] },
    { what: "no last part", entries: [first, second, last] },
    { what: "displaced", entries: [first, other[0], second, third, last, other[3]] },
    { what: "expired", entries: [first, second, third, tomorrow, last] },
    {
      what: "cut short",
      entries: [first, second, { ...third, bytes: new Uint8Array() }, last],
      error: /within a record/u,
    },
    { what: "malformed", entries: [{ ...first, bytes: "text" }], error: /the command is not/u },
    { what: "a constraint", entries: entriesOf("taken"), error: /UNIQUE/u },
  ]) {
    assert.match(store.batch(...entries).at(-1).error, error, what);
    assert.deepEqual(store.column(SIZE), [0], what);
    assert.deepEqual(store.column(STAGED), [0], what);
  }
  const once = { idempotencyKey: "k" };
  const result = store.batch(first, ...entriesOf("c", once)).at(-1);
  assert.deepEqual(store.batch(...entriesOf("c", once)).at(-1), result);
  assert.match(store.batch(...entriesOf("d", once)).at(-1).error, /used for another call/u);
  assert.deepEqual(store.column(SIZE), [1_500_000]);
});

test("large calls and transactions of several processes all commit, once, and in the order of each caller", async (t) => {
  const { replicas, open } = await startReplicas(t, SCHEMA, NODES, { snapshotBytes: 2_000_000 });
  async function importOnce(tx) {
    for (const name of ["x", "y"]) await tx.run(INSERT, [name, MB]);
    return firstValue(tx, "SELECT random()");
  }
  async function write(db) {
    const renaming = "UPDATE files SET name = upper(name) WHERE name = ?";
    const [, { changes }] = await Promise.all([db.run(INSERT, [db.name, MB]), db.run(renaming, [db.name])]);
    assert.equal(changes, 1);
    return db.transaction(importOnce, { idempotencyKey: "import", request: "files" });
  }
  assert.equal(new Set(await Promise.all(replicas.map(write))).size, 1);
  for (const db of [...replicas, await open("late")]) assert.equal(await firstValue(db, SIZE), 5_000_000);
});

test("a caller that is cut off between its parts has certainly not committed", async (t) => {
  const {
    replicas: [other],
    open,
    world,
  } = await startReplicas(t, SCHEMA, NODES);
  const db = await open("cut", (store) => ({
    ...store,
    apply(entries) {
      if (entries[0].value.part === 0) world.isolate(db.client);
      return store.apply(entries);
    },
  }));
  const insert = (tx) => tx.run(INSERT, ["a", MB]);
  await assert.rejects(db.transaction(insert, { timeoutMs: 5000 }), { code: "DEADLINE", outcome: "not-applied" });
  assert.equal(await firstValue(other, SIZE), 0);
  await other.transaction(insert);
  assert.equal(await firstValue(other, SIZE), 1_000_000);
  assert.equal(await firstValue(other, STAGED), 0);
});

test("the statement that crosses 64 MiB fails, and so does its transaction", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const TOO_LARGE = { code: "TOO_LARGE", outcome: "not-applied" };
  const measure = ["INSERT INTO files (content) VALUES (length(?))", [MB]];
  let count = 0;
  async function fill(tx) {
    for (; count < 70; count++) await tx.run(...measure);
  }
  await assert.rejects(
    db.transaction((tx) => assert.rejects(fill(tx), TOO_LARGE)),
    TOO_LARGE,
  );
  assert.equal(count, 67);
  await assert.rejects(db.transaction(Array(68).fill(measure)), TOO_LARGE);
  assert.equal(await firstValue(db, SIZE), 0);
});

test("half a surrogate pair is refused, with advice that works", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const insert = (name: string) => db.transaction((tx) => tx.run(INSERT, [name, null]));
  const cut = "😀😀".slice(0, 3);
  await assert.rejects(insert(cut), { code: "BAD_OPTION", message: /toWellFormed/u });
  await insert(cut.toWellFormed());
  assert.equal(await firstValue(db, "SELECT name FROM files"), "😀\uFFFD");
});

test("a large transaction that depends on page numbers is refused, and not repeated", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA, NODES)).replicas;
  const listing = (columns: string) => async (tx) => {
    await tx.run("CREATE TABLE copy AS SELECT ?", [MB]);
    await tx.read(`SELECT ${columns} FROM sqlite_schema`);
  };
  await assert.rejects(db.transaction(listing("*")), /rootpage/u);
  await db.transaction(listing("name, sql"));
});

test("large writes that are not awaited keep their order", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA, NODES)).replicas;
  await Promise.all([db.run(INSERT, ["a", MB]), db.run(INSERT, ["b", MB]), db.run(INSERT, ["c", null])]);
  assert.deepEqual((await db.read("SELECT name FROM files ORDER BY rowid")).arrays.flat(), ["a", "b", "c"]);
});

test("a write that has lost the lock during its upload does not pass its successor", async (t) => {
  const {
    replicas: [db, other],
    world,
  } = await startReplicas(t, SCHEMA, NODES);
  await other.replica.barrier();
  const large = db.transaction(
    [
      [INSERT, ["x", MB]],
      [INSERT, ["y", MB]],
    ],
    { timeoutMs: 0 },
  );
  await world.until(() => other.readLocal("SELECT 1 FROM quorate_position").rows.length > 1);
  db.client.process.stop();
  async function insertSlowly(tx) {
    await tx.run(INSERT, ["successor", null]);
    db.client.process.resume();
    await world.sleep(2000);
  }
  await other.transaction(insertSlowly, { retry: false });
  await large;
  assert.deepEqual(
    (await db.read("SELECT * FROM files ORDER BY rowid")).arrays.map(([name]) => name),
    ["successor", "x", "y"],
  );
});
