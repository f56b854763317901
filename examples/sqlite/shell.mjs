// node shell.mjs FILE: runs one replica, and answers each line of SQL with a line of JSON.
import { createInterface } from "node:readline";
import { connect } from "quorate";
import { replicateSqlite } from "quorate/sqlite";

const { QUORATE_ENDPOINTS, SNAPSHOT_BYTES = 64 << 20 } = process.env;
await using q = connect(QUORATE_ENDPOINTS?.split(","));
const options = { snapshotBytes: Number(SNAPSHOT_BYTES) };
await using db = await replicateSqlite(q, "shop", process.argv[2] ?? "shop.db", options);

async function answer(sql) {
  // Any statement may go through the log, but a read is cheaper.
  const { rows } = await (/^\s*SELECT\b/iu.test(sql) ? db.read(sql) : db.run(sql));
  return { rows };
}

for await (const sql of createInterface({ input: process.stdin })) {
  if (sql.trim() === "") continue;
  const result = await answer(sql).catch(({ message, code, outcome }) => ({ error: message, code, outcome }));
  console.log(JSON.stringify(result, (_, value) => (typeof value === "bigint" ? JSON.rawJSON(value) : value)));
}
if (db.replica.ended.aborted) process.exitCode = 1;
