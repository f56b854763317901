/** Backups that never end. */
import { QuorateError } from "@quorate/base";
import { FREEZE_TOPIC, freezeCodec } from "@quorate/cluster";
import type { VirtualCluster } from "../virtual-cluster.ts";

/** Whether the process of the backup ends after its first part, or stays connected. */
export const BACKUP_ENDS = ["vanishes", "hangs"] as const;
export type BackupEnd = (typeof BACKUP_ENDS)[number];

/** Freezes each group on each node, and reads the beginning of the main group. */
export async function abandonBackup(cluster: VirtualCluster, end: BackupEnd): Promise<void> {
  const { client, process } = cluster.connect();
  const begin = async (endpoint: string, group: number): Promise<void> => {
    const slot = freezeCodec.decode(await client.askNode(endpoint, FREEZE_TOPIC, freezeCodec.encode(group)));
    if (group === 1) await client.snapshotPart(endpoint, { group, slot, position: 0, minRevision: 0 });
  };
  const begun = cluster.nodes.flatMap(({ replicas }, index) =>
    replicas.map(({ group }) => begin(cluster.endpoints[index]!, group)),
  );
  // A backup may fail during a shortage.
  for (const result of await Promise.allSettled(begun))
    if (result.status === "rejected" && !(result.reason instanceof QuorateError)) throw result.reason;
  if (end === "vanishes") process.end();
}
