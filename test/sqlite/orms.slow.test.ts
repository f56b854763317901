import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { connect, startTestCluster } from "quorate";
import { replicateSqlite, sqliteStore } from "quorate/sqlite";
import { sampleRows } from "../abridged.ts";
import { exampleFolder } from "../docs/run-examples.ts";
import { finished } from "../quorate/command.ts";

const SHOPS = fileURLToPath(new URL("shops", import.meta.url));

async function succeed(program: string, ...args: string[]) {
  const { code, stdout, stderr } = await finished(spawn(program, args));
  assert.equal(code, 0, stdout + stderr);
}

for (const orm of sampleRows(["drizzle", "kysely"])) {
  test(`a shop on ${orm} moves from a plain file to three processes that start together`, async () => {
    await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
    await using folder = exampleFolder();
    await using q = connect(cluster.endpoints);
    const runShop = (...args) => succeed(process.execPath, join(SHOPS, orm, "main.ts"), ...args);
    const files = ["a.db", "b.db", "c.db"].map((name) => join(folder.path, name));
    await runShop("1", files[0]);
    await q.seed("shop", sqliteStore(files[0]));
    await Promise.all(files.map((file) => runShop("2", file, cluster.endpoints[0])));
    for (const file of files) {
      await using db = await replicateSqlite(q, "shop", file);
      const { rows } = await db.read("SELECT price, stock, count(*) AS orders, sum(paid) AS paid FROM items, orders");
      assert.deepEqual(rows, [{ price: 500, stock: 60, orders: 40, paid: 10 * 5 + 30 * 500 }]);
    }
  });
}

test("both shops pass the type check of a new application", async () => {
  await using folder = exampleFolder();
  writeFileSync(
    join(folder.path, "tsconfig.json"),
    JSON.stringify({ extends: "../template/tsconfig.json", include: [SHOPS] }),
  );
  await succeed("npx", "tsc", "-p", folder.path);
});
