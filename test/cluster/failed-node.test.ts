import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "./virtual-cluster.ts";

test("a node whose log has failed leaves the event loop free, and serves again after a restart", async (t) => {
  const cluster = await startCluster(t);
  const quorate = cluster.connect();
  await cluster.world.sleep(2000);
  const node = await cluster.leader();
  node.disk.failSync(() => true);
  await quorate.kv.put("a", "1");
  await cluster.world.sleep(2000);
  assert.equal(node.failures.splice(0)[0]?.code, "LOG_FAILED");
  await node.restart();
  assert.equal((await node.assembled.connectInProcess().kv.get("a"))?.text, "1");
});
