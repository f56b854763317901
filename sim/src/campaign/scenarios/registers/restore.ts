import { MemoryDisk } from "@quorate/log";
import { restoreFolders } from "@quorate/server/portable";
import { type Backup, openBackup, saveBackup } from "../../clients/backup-file.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";

/** Saves a backup of a cluster without keyed groups. */
export async function backUp(cluster: VirtualCluster): Promise<Backup> {
  const client = cluster.connect();
  const { clock } = client.process;
  try {
    return await openBackup(await saveBackup(client, clock, cluster.endpoints, 10_000), clock);
  } finally {
    await client.close();
  }
}

/** Replaces a cluster of one node by a backup, as `quorate snapshot restore --unsafe-replace` does. */
export async function restore(cluster: VirtualCluster, read: Backup): Promise<void> {
  const node = cluster.node(1);
  node.wipe();
  const nowMs = Math.floor(node.clocks.wallMs());
  const members = [{ node: 1, incarnation: nowMs }];
  const disk = new MemoryDisk({ runLater: (run) => cluster.world.time.after(0, run) });
  await restoreFolders({ cluster: cluster.name, members, groupCount: 0, nowMs, diskOf: () => disk, read });
  node.disk.replaceBy(disk);
  await node.start();
}
