import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "../virtual-cluster.ts";

test("writes do not wait for the disk of a leader whose followers are much faster", async (t) => {
  const cluster = await startCluster(t);
  const { kv } = cluster.connect();
  await kv.put("count", "0");
  const resume = (await cluster.leader()).disk.stall();
  for (let count = 0; count < 10; count++) await kv.increment("count", 1, { timeoutMs: 80 });
  for (const node of cluster.nodes) node.losePower();
  resume();
  await cluster.start();
  assert.equal((await kv.get("count"))?.text, "10");
});
