import assert from "node:assert/strict";
import { test } from "node:test";
import { operation } from "@quorate/kv";
import { startCluster } from "./virtual-cluster.ts";

/** Returns the holder of a lock, whose session is evicted without its knowledge, and the grant that a waiter will get. */
async function evictHolder(t) {
  const cluster = await startCluster(t, { sessionLimits: { unreleasedBytesTotalMax: 2_000 } });
  const [holder, waiter] = [cluster.connect(), cluster.connect()];
  await waiter.kv.put("large", "v".repeat(5_000));
  const held = await holder.lock.acquire("lock");
  const granted = waiter.lock.acquire("lock", { timeoutMs: 0 });
  await cluster.world.sleep(100);
  await holder.kv.transaction().do(operation.increment("count"), operation.get("large")).commit();
  await waiter.kv.put("small", "1");
  await cluster.world.sleep(100);
  for (const { warnings } of cluster.nodes) assert.match(warnings.join(), /^sessions-evicted: group 1 has evicted/u);
  held.assertHeld();
  return { cluster, holder, held, granted };
}

test("the lock of an evicted session is handed on only after its holder has given it up", async (t) => {
  const { held, granted } = await evictHolder(t);
  await granted;
  assert.throws(() => held.assertHeld(), { code: "LOCK_LOST" });
});

test("the client of an evicted session can still close it, which frees its lock", async (t) => {
  const { cluster, holder, granted } = await evictHolder(t);
  const closedMs = cluster.world.nowMs;
  await holder.close();
  await granted;
  assert.ok(cluster.world.nowMs - closedMs < 2_000);
});
