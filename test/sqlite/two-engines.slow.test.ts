/**
 * Two real versions of SQLite, as during an upgrade. One replica is of 0.9.0, and runs on `QUORATE_OLD_SQLITE_NODE`: a
 * Node 24 from 24.10 on whose SQLite is older than 3.52.
 */
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { TENTH_RELEASE, useRelease, withoutHistory } from "../compat/releases.ts";
import { exampleFolder } from "../docs/run-examples.ts";

const OLD_NODE = process.env["QUORATE_OLD_SQLITE_NODE"];
const skip = OLD_NODE === undefined ? "needs QUORATE_OLD_SQLITE_NODE" : withoutHistory(TENTH_RELEASE);

const REPLICA = `import { connect } from "quorate";
  import { replicateSqlite } from "quorate/sqlite";
  const q = connect({ endpoints: JSON.parse(process.argv[2]), defaultTimeoutMs: 120_000 });
  const state = { loads: 0, warnings: [] };
  const replicate = (log, store, options) => q.replicate(log, { ...store, load: (stream) => (state.loads++, store.load(stream)) }, options);
  const db = await replicateSqlite({ ...q, replicate }, "db", process.argv[3], { onWarning: (text) => state.warnings.push(text) });
  const methods = { ...db, compare: db.replica.compare, state: () => db.replica.barrier().then(() => state) };
  process.on("message", ([method, ...values]) => methods[method](...values).then((value) => process.send({ value }), ({ message }) => process.send({ message })));`;
const SCHEMA = `CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, price REAL, doc TEXT);
  CREATE TABLE keyless (line TEXT); CREATE VIRTUAL TABLE search USING fts5 (words);
  INSERT INTO items VALUES (1, 'tea', 9.99, '{"views":1}'), (2, 'jam', 4.5, '{}')`;
const HARMLESS = [
  "INSERT INTO keyless SELECT json_object('price', price) FROM items",
  "INSERT INTO keyless SELECT printf('%.2f', price / 7) FROM items",
  "INSERT INTO keyless SELECT value FROM json_each('[1, 19.5]')",
  "INSERT INTO search SELECT name FROM items",
  "UPDATE items SET doc = json_set(doc, '$.views', (doc ->> 'views') + 1)",
  "DELETE FROM items WHERE name LIKE 'j%'",
  "ALTER TABLE items ADD stock; UPDATE items SET stock = random(); ALTER TABLE items DROP stock",
];

test("replicas with two versions load a snapshot exactly where a call stores other data", { skip }, async () => {
  await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
  await using folder = exampleFolder();
  const oldProject = join(folder.path, "old");
  useRelease(TENTH_RELEASE, oldProject);
  // Without a manifest of its own, the name "quorate" could refer to the package around the project.
  writeFileSync(join(oldProject, "package.json"), "{}");
  function start(execPath: string, project: string) {
    const program = join(project, "replica.mjs");
    writeFileSync(program, REPLICA);
    const child = fork(program, [JSON.stringify(cluster.endpoints), join(project, "shop.db")], {
      execPath,
      execArgv: ["--no-warnings"],
    });
    const exited = once(child, "exit");
    async function ask(...request) {
      child.send(request);
      const [{ value, message }] = await Promise.race([
        once(child, "message"),
        exited.then(() => assert.fail("it has exited")),
      ]);
      if (message !== undefined) throw new Error(message);
      return value;
    }
    async function kill() {
      child.kill("SIGKILL");
      await exited;
    }
    return Object.assign(ask, { kill, [Symbol.asyncDispose]: kill });
  }
  await using old = start(OLD_NODE, oldProject);
  await old("state");
  await using fresh = start(process.execPath, folder.path);
  await fresh("exec", SCHEMA);
  for (const sql of HARMLESS) for (const caller of [fresh, old]) await caller("exec", sql);
  await assert.rejects(old("run", "UPDATE items SET doc = json_array_insert('[]', '$[0]', 1)"), /no such function/u);
  for (const replica of [old, fresh]) assert.deepEqual(await replica("state"), { loads: 0, warnings: [] });

  for (const [caller, other, line] of [
    [old, fresh, "0.3"],
    [fresh, old, "0.30000000000000004"],
  ]) {
    await caller("run", "UPDATE keyless SET line = 0.1 + 0.2");
    assert.deepEqual((await other("read", "SELECT DISTINCT line FROM keyless")).rows, [{ line }]);
    assert.equal((await other("state")).loads, 1);
  }
  await fresh("run", "UPDATE keyless SET line = 'Ann' || char(0) || 'Lee'");
  assert.deepEqual((await fresh("read", "SELECT DISTINCT line FROM keyless")).rows, [{ line: "Ann\0Lee" }]);
  assert.equal((await old("compare")).agreeing.length, 1);

  await assert.rejects(fresh("run", "UPDTE items SET price = 2"), /syntax error/u);
  await fresh.kill();
  assert.equal((await old("state")).loads, 1, "a typo stops nobody, even if it ends its process");
});
