import assert from "node:assert/strict";
import { test } from "node:test";
import { refuseDamaged, saveBackup } from "../../../sim/src/clients/backup-file.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

test("only a fault in the snapshot that a backup has copied excuses damage in the backup", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const [{ disk }, q] = [cluster.node(1), cluster.connect()];
  const { clock } = q.process;
  await q.kv.put("key", "value");
  const saved = await saveBackup(q, clock, cluster.endpoints, 10_000);
  const damaged = saved.with(100, saved[100]! ^ 1);
  disk.damage.flipBit("identity", 30, 0);
  await refuseDamaged(damaged, clock, cluster.nodes);
  disk.damage.flipBit(
    disk.memory.paths().findLast((path) => path.endsWith(".snap"))!,
    100,
    0,
  );
  await assert.rejects(refuseDamaged(damaged, clock, cluster.nodes), { code: "LOG_CORRUPT" });
});
