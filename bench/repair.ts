import { connect } from "quorate";
import { GrowingCluster } from "./growing-cluster.ts";
import { areWhole, bytesByNode, type KeyedGroups, nodesOf, waitForGroups } from "./keyed-groups.ts";
import { KeyedWriter } from "./keyed-writer.ts";
import { secondsSince } from "./seconds-since.ts";

/** How a cluster under load replaces the replicas of a dead node. */
export interface Repair {
  readonly groups: number;
  readonly callsPerSecond: number;
  /** Size of the values that the dead node had. */
  readonly lostMiB: number;
  /** The others wait for the dead node for this time. */
  readonly repairAfterSeconds: number;
  /** From then on, until every group has three replicas with all data again. */
  readonly repairSeconds: number;
  /** By node: its part of the bytes that were copied, in percent. */
  readonly receivedPercent: Readonly<Record<number, number>>;
  /** Duration of 99 % of the calls: before the failure, during the wait, and during the repair. */
  readonly p99MsBefore: number;
  readonly p99MsWaiting: number;
  readonly p99MsRepairing: number;
  readonly failed: number;
  /** Number of keys that lack their last acknowledged value at the end. */
  readonly lostKeys: number;
}

const NODES = 5;
const MIB = 1024 * 1024;

/**
 * Kills one of five nodes for good. Each of them is a process of its own.
 *
 * @param loadShare - the part of the highest possible rate that the clients send, from 0 to 1.
 */
export async function measureRepair(
  folder: string,
  groups: number,
  keys: number,
  valueBytes: number,
  loadShare: number,
  repairAfterSeconds: number,
  seconds: number,
): Promise<Repair> {
  await using cluster = await GrowingCluster.start({ folder, nodes: NODES, groups, repairAfterSeconds });
  await using writer = new KeyedWriter(cluster.endpoints, keys, valueBytes);
  await using quorate = connect(cluster.endpoints);
  await writer.writeAll(1);
  const load = writer.start((await writer.measureHighestRate(seconds)) * loadShare);
  const before = await load.measure(seconds * 1_000);
  const healthy = await waitForGroups(quorate, (keyed) => areWhole(keyed, groups));
  await cluster.kill(NODES);
  const waiting = await load.measure(repairAfterSeconds * 1_000);
  const startedMs = performance.now();
  const repaired = waitForGroups(
    quorate,
    (keyed) => areWhole(keyed, groups) && keyed.groups.every((group) => !nodesOf(group).includes(NODES)),
  );
  const repairing = await load.measure(repaired);
  const repairSeconds = secondsSince(startedMs);
  await load.stop();
  const sizes = writer.bytesByGroup(groups);
  return {
    groups,
    callsPerSecond: Math.round(before.count / before.seconds),
    lostMiB: Math.round((bytesByNode(healthy, sizes).get(NODES) ?? 0) / MIB),
    repairAfterSeconds,
    repairSeconds,
    receivedPercent: findReceived(healthy, await repaired, sizes),
    p99MsBefore: before.percentileMs(99),
    p99MsWaiting: waiting.percentileMs(99),
    p99MsRepairing: repairing.percentileMs(99),
    failed: repairing.failed,
    lostKeys: await writer.countLost(),
  };
}

/** Returns which part of the copied bytes each node has got, in percent. */
function findReceived(
  before: KeyedGroups,
  after: KeyedGroups,
  sizes: ReadonlyMap<number, number>,
): Readonly<Record<number, number>> {
  const received = new Map<number, number>();
  let total = 0;
  for (const group of after.groups) {
    const former = nodesOf(before.groups.find((each) => each.group === group.group)!);
    for (const node of nodesOf(group).filter((each) => !former.includes(each))) {
      const bytes = sizes.get(group.group) ?? 0;
      received.set(node, (received.get(node) ?? 0) + bytes);
      total += bytes;
    }
  }
  return Object.fromEntries([...received].map(([node, bytes]) => [node, Math.round((100 * bytes) / total)]));
}
