/** What operators do to a whole cluster, on purpose or by mistake. */
import { raiseRevisions } from "@quorate/cluster";
import { MemoryDisk } from "@quorate/log";
import { restoreFolders } from "@quorate/server/portable";
import { openBackup, saveBackup } from "../../sim/src/campaign/clients/backup-file.ts";
import type { NodeOptions, VirtualCluster } from "./virtual-cluster.ts";

const LIMIT = { timeoutMs: 20_000 };

export async function startEmpty({ nodes }: VirtualCluster, options: Partial<NodeOptions> = {}): Promise<void> {
  for (const node of nodes) node.wipe();
  await Promise.all(nodes.map((node) => node.start(options)));
}

/** Like `quorate lock raise-tokens`. */
export async function raiseTokens(cluster: VirtualCluster, above?: number): Promise<void> {
  const operator = cluster.connect();
  const wallMs = Math.floor(operator.process.clock.wallMs());
  await raiseRevisions(operator, above ?? 1000 * wallMs, wallMs, LIMIT);
  await operator.close();
}

/** Returns a function that replaces the cluster by this backup. Its folders are made at `wallMs`, by default now. */
export async function backUp(cluster: VirtualCluster): Promise<(name?: string, wallMs?: number) => Promise<void>> {
  const operator = cluster.connect();
  const { clock } = operator.process;
  const read = await openBackup(await saveBackup(operator, clock, cluster.endpoints, LIMIT.timeoutMs, false), clock);
  await operator.close();
  const groupCount = cluster.groups.length - 1;
  return async (name = cluster.name, wallMs?: number) => {
    const { nodes, time, world } = cluster;
    for (const node of nodes) node.wipe();
    await world.sleep(100);
    const nowMs = Math.floor(wallMs ?? clock.wallMs());
    const members = nodes.map(({ id }) => ({ node: id, incarnation: nowMs + id }));
    const disks = nodes.map(() => new MemoryDisk({ runLater: (run) => time.after(0, run) }));
    await restoreFolders({ cluster: name, members, groupCount, nowMs, diskOf: (id) => disks[id - 1]!, read });
    for (const node of nodes) node.disk.replaceBy(disks[node.id - 1]!);
    await Promise.all(nodes.map((node) => node.start({ cluster: name })));
  };
}

/** Copies the folders of all nodes at one moment. Returns a function that starts the nodes on these copies. */
export function copyFolders({ nodes }: VirtualCluster): () => Promise<void> {
  const copies = nodes.map(({ disk }) => disk.memory.copy());
  return async () => {
    for (const node of nodes) node.wipe();
    for (const node of nodes) node.disk.replaceBy(copies[node.id - 1]!.copy());
    await Promise.all(nodes.map((node) => node.start()));
  };
}
