import { join } from "node:path";
import { test } from "node:test";
import { storeSuite } from "quorate/machine/suite";
import { sqlCommand, sqliteStore } from "quorate/sqlite";
import { IS_ABRIDGED } from "../abridged.ts";

const CREATE =
  "CREATE TABLE IF NOT EXISTS t (key UNIQUE, at DEFAULT CURRENT_TIMESTAMP, noise DEFAULT (randomblob(4000)))";

function command(random: () => number) {
  const key = Math.floor(random() * 1000);
  const sql = random() < 0.8 ? "INSERT INTO t (key) VALUES (?) RETURNING at" : "DELETE FROM t WHERE key = ?";
  return sqlCommand([[CREATE], [sql, [key]]], random() < 0.3 ? { idempotencyKey: `${key % 9}` } : {});
}

for (const { name, run } of storeSuite((folder) => sqliteStore(join(folder, "a.db")), {
  command,
  runs: IS_ABRIDGED ? 1 : 2,
}))
  test(name, run);
