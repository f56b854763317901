import { LargeCluster, nodesOf } from "./large-cluster.ts";

/** Options of {@link measureRepairTime}. */
export interface RepairTimeOptions {
  readonly sizes: readonly number[];
  readonly groupsPerNode: number;
}

/** A group and the rate at which a node sends snapshots are both 1/1,024 of the defaults, so a copy takes as long. */
const GROUP_BYTES = 256 * 1_024;
const LIMITS = { sendBytesPerSecond: 64 * 1_024, chunkBytes: 4_096 };
const VALUE_BYTES = 4_096;
const REPAIR_AFTER_MS = 10_000;
/** The controller has finished if no group has changed its members or its leader for so long. */
const QUIET_MS = 4_000;

/** Measures how long simulated clusters with the same data for each node need to replace the replicas of a dead node. */
export async function measureRepairTime({ sizes, groupsPerNode }: RepairTimeOptions): Promise<object> {
  const rows = [];
  for (const nodes of sizes) rows.push(await measureSize(nodes, groupsPerNode));
  return { note: "A simulation. The time begins once the node counts as dead.", groupsPerNode, sizes: rows };
}

async function measureSize(nodes: number, groupsPerNode: number): Promise<object> {
  const groups = nodes * groupsPerNode;
  using cluster = new LargeCluster({ groups, limits: LIMITS, repairAfterMs: REPAIR_AFTER_MS });
  const { world, keyedGroups } = cluster;
  await cluster.startWith(nodes);
  await untilPlaced(cluster);
  const rooms = Array.from({ length: (groups * GROUP_BYTES) / VALUE_BYTES }, (_, index) => `room-${index}`);
  while (rooms.length > 0)
    await Promise.all(rooms.splice(0, 256).map((room) => cluster.write(room, "x".repeat(VALUE_BYTES))));
  await untilPlaced(cluster);
  // The controller runs on one of the first nodes. Its loss would add the lifetime of its lock.
  const dead = cluster.nodes.at(-1)!;
  const lacksCopy = (group: number): boolean => {
    const voters = nodesOf(cluster.membersOf(group)?.voters ?? []);
    return voters.filter((node) => node !== dead.id).length < 3;
  };
  const [lost, deadMs] = [keyedGroups.filter(lacksCopy), world.nowMs + REPAIR_AFTER_MS];
  dead.losePower();
  await cluster.until("the new copies", () => !lost.some(lacksCopy));
  return { nodes, lostCopies: lost.length, seconds: Number(((world.nowMs - deadMs) / 1_000).toFixed(1)) };
}

/** Lets the controller spread the groups, as it does after nodes were added. */
async function untilPlaced(cluster: LargeCluster): Promise<void> {
  const { world, keyedGroups } = cluster;
  let [last, changedMs] = ["", 0];
  await cluster.until("the places of the groups", () => {
    const places = JSON.stringify(keyedGroups.map((group) => [cluster.leaderOf(group)?.id, cluster.membersOf(group)]));
    if (places !== last) [last, changedMs] = [places, world.nowMs];
    return world.nowMs - changedMs > QUIET_MS && cluster.nodes.every(({ replicas }) => replicas.length > 1);
  });
}
