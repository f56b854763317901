import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk } from "@quorate/log";
import { restoreFolders } from "@quorate/server/portable";
import { openBackup, saveBackup } from "../../sim/src/campaign/clients/backup-file.ts";
import { startCluster } from "./virtual-cluster.ts";

/** `save` makes a backup. It returns a function that puts the backup in the place of the cluster. */
async function start(t) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const node = cluster.node(1);
  async function save() {
    const saver = cluster.connect();
    const { clock } = saver.process;
    const read = await openBackup(await saveBackup(saver, clock, cluster.endpoints, 10_000, false), clock);
    await saver.close();
    return async () => {
      node.kill();
      const disk = new MemoryDisk({ runLater: (run) => cluster.world.time.after(0, run) });
      const nowMs = Math.floor(node.clocks.wallMs());
      const members = [{ node: 1, incarnation: nowMs }];
      await restoreFolders({ cluster: cluster.name, members, groupCount: 1, nowMs, diskOf: () => disk, read });
      node.disk.replaceBy(disk);
      await node.start();
    };
  }
  return { cluster, save };
}

test("a backup has the writes that were acknowledged after the last snapshot of each group", async (t) => {
  const { cluster, save } = await start(t);
  const writer = cluster.connect();
  const storesOf = (q) => [q.kv, q.keyspace("keys")];
  for (const store of storesOf(writer)) await store.put("a", "old");
  await save();
  for (const store of storesOf(writer)) await store.put("a", "new");
  await writer.close();
  const restore = await save();
  await restore();
  for (const store of storesOf(cluster.connect())) assert.equal((await store.get("a"))?.text, "new");
});

test("fencing tokens grow across restores that lose grants, also of the same backup", async (t) => {
  const { cluster, save } = await start(t);
  const restore = await save();
  let lastToken = 0;
  async function takeTurns(): Promise<void> {
    const q = cluster.connect();
    for (let turn = 0; turn < 10; turn++) {
      const token = await q.lock.withLock("printer", (held) => held.token);
      assert.ok(token > lastToken, `token ${token} follows ${lastToken}`);
      lastToken = token;
    }
    await q.close();
  }

  await takeTurns();
  for (let round = 0; round < 2; round++) {
    await restore();
    await takeTurns();
  }
});
