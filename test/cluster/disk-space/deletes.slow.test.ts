/** `DISK_FULL` means that the data does not fit, so it ends with the deletes, not with the checkpoint that follows them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleRows } from "../../abridged.ts";
import { startCluster } from "../virtual-cluster.ts";
import { Application, KIB, machinesFor } from "./application.ts";

for (const kind of sampleRows(["kv", "jobs", "keyspace", "rooms", "reducer"] as const, 2))
  test(`once the data in ${kind} is deleted, a write waits for the space instead of failing`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, groups: 1, machines: machinesFor([kind]), limitMs: 600_000 });
    const { disk } = cluster.nodes[0]!;
    disk.memory.bytesMax = 2_500 * KIB;
    const application = new Application(cluster, [kind], 16 * KIB);
    while (await application.add(4));
    disk.limitWrites(100, "snapshot/");
    await application.delete([...application.values]);
    assert.ok(await application.add(1));
  });
