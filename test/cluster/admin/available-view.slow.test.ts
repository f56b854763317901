import assert from "node:assert/strict";
import { test } from "node:test";
import { readAvailableCatalog } from "../../../packages/cluster/src/admin/available-view.ts";
import { startCluster } from "../virtual-cluster.ts";

test("if the leader halts during a read of the catalog, another node answers it", async (t) => {
  const cluster = await startCluster(t, { nodes: 3 });
  const quorate = cluster.connect();
  await quorate.kv.put("a", "1");
  // The nodes register meanwhile.
  await cluster.world.sleep(2_000);
  const leader = await cluster.leader();
  const followers = cluster.others(leader);
  for (const node of followers) node.kill();
  leader.disk.failSync(() => true);

  const warnings = [];
  const [catalog] = await Promise.all([
    readAvailableCatalog(quorate, { timeoutMs: 10_000 }, (text) => warnings.push(text)),
    assert.rejects(quorate.kv.put("a", "2", { timeoutMs: 3_000 })).then(() => followers[0]!.start()),
  ]);
  assert.equal(leader.failures.splice(0)[0]?.code, "LOG_FAILED");
  assert.equal(catalog.nodes.length, 3);
  assert.match(warnings.join(), /may be out of date/);
});
