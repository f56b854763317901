import assert from "node:assert/strict";
import { test } from "node:test";
import { readAvailableCatalog } from "../../../packages/cluster/src/admin/available-view.ts";
import { startCluster } from "../virtual-cluster.ts";

/** Begins a read without a time limit, which the only node that runs refuses when its disk fails. */
async function readWhileLeaderHalts(t) {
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
  const read = Promise.allSettled([readAvailableCatalog(quorate, { timeoutMs: 0 }, (text) => warnings.push(text))]);
  await assert.rejects(quorate.kv.put("a", "2", { timeoutMs: 2_500 }));
  assert.equal(leader.failures.splice(0)[0]?.code, "LOG_FAILED");
  return { read, followers, warnings };
}

test("if the leader halts during a read of the catalog, another node answers it", async (t) => {
  const { read, followers, warnings } = await readWhileLeaderHalts(t);
  await followers[0]!.start();
  const [{ value, reason }] = await read;
  assert.ifError(reason);
  assert.equal(value.nodes.length, 3);
  assert.match(warnings.join(), /may be out of date/);
});

test("if no other node answers either, the read ends with the reason of the halt", async (t) => {
  const { read, warnings } = await readWhileLeaderHalts(t);
  const [{ reason }] = await read;
  assert.deepEqual([reason.code, warnings], ["LOG_FAILED", []]);
});
