import assert from "node:assert/strict";
import { test } from "node:test";
import { promiseOf } from "@quorate/cluster";
import { openSalvage, type SalvagedFolder } from "@quorate/log";
import { planSalvage } from "@quorate/server/portable";
import { writeBackup } from "../../../sim/src/campaign/clients/backup-file.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

test("an incomplete group is also rescued from a folder that `openSalvage` did not make", async (t) => {
  const cluster = await startCluster(t, { nodes: 3 });
  await cluster.connect().kv.put("key", "value");
  const disk = cluster.node(1).disk.memory.copy((run) => cluster.world.time.after(0, run));
  disk.kill();
  const opened = await promiseOf<SalvagedFolder>((done) => openSalvage(disk, done));
  const save = async (folder: SalvagedFolder) => {
    const { snapshots, incompleteGroups } = await planSalvage([folder], { machines: [], savedAt: "" });
    return { file: await writeBackup(snapshots), incompleteGroups };
  };
  const saved = await save({ ...opened });
  assert.deepEqual(saved.incompleteGroups, [1]);
  assert.deepEqual(saved, await save(opened));
});
