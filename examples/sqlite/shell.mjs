// node shell.mjs FILE: runs one replica, and answers each line of SQL with a line of JSON.
import { createInterface } from "node:readline";
import { connect } from "quorate";
import { sqliteStore } from "./store.mjs";

const { QUORATE_ENDPOINTS, SNAPSHOT_BYTES = 64 << 20 } = process.env;
await using q = connect(QUORATE_ENDPOINTS?.split(","));
const store = sqliteStore(process.argv[2] ?? "shop.db");
await using replica = await q.replicate("shop", store, { snapshotBytes: Number(SNAPSHOT_BYTES) });

async function answer(sql) {
  if (!/^\s*SELECT\b/iu.test(sql)) return replica.call([[sql]]);
  await replica.barrier();
  return { rows: store.query(sql) };
}

for await (const sql of createInterface({ input: process.stdin })) {
  if (sql.trim() === "") continue;
  const result = await answer(sql).catch(({ message, code, outcome }) => ({ error: message, code, outcome }));
  console.log(JSON.stringify(result));
}
if (replica.ended.aborted) process.exitCode = 1;
