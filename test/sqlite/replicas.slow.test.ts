import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { connect, startTestCluster } from "quorate";
import { replicateSqlite } from "quorate/sqlite";
import { exampleFolder, examplesOf, runExample } from "../docs/run-examples.ts";

test("the manual's programs print what they say, and replicas of a seeded file agree", async () => {
  await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
  await using folder = exampleFolder();
  await using q = connect(cluster.endpoints);
  const warnings: string[] = [];
  const start = (name: string) =>
    replicateSqlite(q, "music", join(folder.path, name), { onWarning: (text) => warnings.push(text) });
  {
    using existing = new DatabaseSync(join(folder.path, "music.db"));
    existing.exec(`CREATE TABLE tracks (name, added DEFAULT CURRENT_TIMESTAMP); INSERT INTO tracks (name) VALUES ('owes 1000');
      CREATE VIRTUAL TABLE titles USING fts5 (name);
      CREATE TRIGGER indexed AFTER INSERT ON tracks BEGIN INSERT INTO titles VALUES (new.name); END`);
  }
  await assert.rejects(start("music.db"), { code: "BAD_OPTION", message: /call seed/u });

  const [first, selling, migrating, seeding] = examplesOf("guide/sqlite.md");
  const [appending] = examplesOf("reference/sqlite.md");
  const [drizzle, kysely] = examplesOf("guide/sqlite-orms.md");
  const both = `import { sqlCommand } from "quorate/sqlite";\n${first}${appending}${selling}${migrating}
    console.log((await db.read("SELECT count(*) FROM seats")).arrays);`;
  for (const [program, expected] of [
    [both, "UNIQUE constraint failed: seats.seat\n[ { seat: 'A1' } ]\n[ 'add prices', 'set prices' ]\n[ [ 3 ] ]\n"],
    [seeding, "[ { tracks: 1 } ]\n"],
    [drizzle, "{ id: 1, name: 'Ann' }\n"],
    [kysely, "[ { name: 'Ann' } ]\n"],
  ]) {
    const { code, stdout, stderr } = await runExample(folder.path, program, cluster.endpoints);
    assert.deepEqual({ code, stdout }, { code: 0, stdout: expected }, stderr);
  }

  const bytes = readFileSync(join(folder.path, "music.db"));
  bytes[bytes.indexOf("1000")] ^= 1;
  writeFileSync(join(folder.path, "music.db"), bytes);
  await using damaged = await start("music.db");
  await using fresh = await start("fresh.db");
  const add = (db) =>
    db.run("INSERT INTO tracks (name) VALUES (?) RETURNING *", ["Now's The Time"], { idempotencyKey: "1" });
  await Promise.all([damaged.replica.barrier(), fresh.replica.barrier()]);
  assert.deepEqual(await add(damaged), await add(fresh));
  assert.deepEqual((await damaged.read("SELECT name FROM tracks")).arrays, [["owes 1000"], ["Now's The Time"]]);
  assert.deepEqual(fresh.readLocal("SELECT rowid FROM titles('time')").rows, [{ rowid: 1 }]);
  const { agreeing, differing } = await damaged.replica.compare();
  assert.deepEqual([agreeing.length, differing.length, warnings.length], [1, 0, 1]);

  await assert.rejects(fresh.run("SELECT nothing_"), {
    code: "REFUSED",
    outcome: "not-applied",
    detail: { sqliteCode: 1 },
  });
  await assert.rejects(fresh.read("DELETE FROM tracks"), { code: "REFUSED", message: /Use run/u });
  await assert.rejects(fresh.run("SELECT ?", 1), { code: "BAD_OPTION" });
  await assert.rejects(fresh.run("SELECT 1", [], { idempotencykey: "1" }), { code: "BAD_OPTION" });
  await fresh.close();
  assert.throws(() => fresh.readLocal("SELECT 1"), { code: "CLOSED" });
});
