import { connect } from "quorate";
import { GrowingCluster } from "./growing-cluster.ts";
import { waitForCatchUp } from "./keyed-groups.ts";
import { KeyedWriter } from "./keyed-writer.ts";

/** What clients notice while all nodes are drained and restarted, one after the other. */
export interface Drains {
  readonly groups: number;
  readonly callsPerSecond: number;
  /** The longest time that `quorate node drain` took. */
  readonly drainSeconds: number;
  /** Duration of the slowest call while a node was drained. */
  readonly longestMsDraining: number;
  /** Duration of the slowest call while a drained node was restarted. */
  readonly longestMsRestarting: number;
  readonly failed: number;
  /** Number of keys that lack their last acknowledged value at the end. */
  readonly lostKeys: number;
}

const NODES = 3;

/**
 * Drains and restarts each of three nodes. Each node is a process of its own.
 *
 * @param loadShare - the part of the highest possible rate that the clients send, from 0 to 1.
 */
export async function measureDrains(
  folder: string,
  groups: number,
  keys: number,
  valueBytes: number,
  loadShare: number,
  repairAfterSeconds: number,
  seconds: number,
): Promise<Drains> {
  await using cluster = await GrowingCluster.start({ folder, nodes: NODES, groups, repairAfterSeconds });
  await using writer = new KeyedWriter(cluster.endpoints, keys, valueBytes);
  await using quorate = connect(cluster.endpoints);
  await writer.writeAll(1);
  const load = writer.start((await writer.measureHighestRate(seconds)) * loadShare);
  const drains: { readonly seconds: number; readonly longestMs: number }[] = [];
  const restarts: number[] = [];
  const before = await load.measure(seconds * 1_000);
  for (const node of cluster.nodes) {
    const drained = await load.measure(cluster.run("node", "drain", String(node), "--json"));
    drains.push({ seconds: drained.seconds, longestMs: drained.percentileMs(100) });
    const restarted = cluster.restart(node).then(() => waitForCatchUp(quorate, node, groups));
    restarts.push((await load.measure(restarted)).percentileMs(100));
  }
  const { failed } = await load.measure(seconds * 1_000);
  await load.stop();
  return {
    groups,
    callsPerSecond: Math.round(before.count / before.seconds),
    drainSeconds: Math.round(10 * Math.max(...drains.map((drain) => drain.seconds))) / 10,
    longestMsDraining: Math.max(...drains.map((drain) => drain.longestMs)),
    longestMsRestarting: Math.max(...restarts),
    failed,
    lostKeys: await writer.countLost(),
  };
}
