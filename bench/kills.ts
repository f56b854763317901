import { connect, type Quorate, startTestCluster, type TestCluster } from "quorate";
import { pause } from "../packages/cli/src/tools/bench/load.ts";
import { waitForCatchUp } from "./keyed-groups.ts";
import { KEYED_VALUES_FILE } from "./keyed-values.ts";
import { KeyedWriter } from "./keyed-writer.ts";

/** What clients notice while nodes are killed again and again. */
export interface KillsUnderLoad {
  readonly groups: number;
  readonly keys: number;
  /** The cluster answers this many calls per second if it gets as many as possible. */
  readonly callsPerSecondMost: number;
  /** Calls per second while nodes were killed. The clients send a part of `callsPerSecondMost`. */
  readonly callsPerSecond: number;
  readonly kills: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Duration of the slowest call: for so long, a key could not be written. */
  readonly longestMs: number;
  readonly failed: number;
  /** Number of keys that lack their last acknowledged value at the end. */
  readonly lostKeys: number;
}

const KILL_INTERVAL_MS = 5_000;
/** Duration of the measurement of `callsPerSecondMost`. */
const FULL_LOAD_SECONDS = 8;

/**
 * Writes to many keys for `seconds`, in a cluster of three separate processes. Every five seconds, a
 * random one of them is killed, and starts again. Three nodes can only compensate for the failure of
 * one. So if the replicas of this node need longer to catch up, the next node is killed later.
 *
 * @param loadShare - the part of the highest possible rate that the clients send, from 0 to 1.
 */
export async function measureKills(
  folder: string,
  groups: number,
  keys: number,
  valueBytes: number,
  loadShare: number,
  seconds: number,
): Promise<KillsUnderLoad> {
  await using cluster = await startTestCluster({ folder, groups, machines: [KEYED_VALUES_FILE] });
  await using quorate = connect(cluster.endpoints);
  await using writer = new KeyedWriter(cluster.endpoints, keys, valueBytes);
  await writer.writeAll(1);
  const callsPerSecondMost = await writer.measureHighestRate(Math.min(seconds, FULL_LOAD_SECONDS));
  const load = writer.start(callsPerSecondMost * loadShare);
  let kills = 0;
  const killed = killNodes(cluster, quorate, groups, performance.now() + seconds * 1_000, () => (kills += 1));
  const measured = await load.measure(killed);
  await load.stop();
  const lostKeys = await writer.countLost();
  return {
    groups,
    keys: writer.keys,
    callsPerSecondMost,
    callsPerSecond: Math.round(measured.count / measured.seconds),
    kills,
    p50Ms: measured.percentileMs(50),
    p99Ms: measured.percentileMs(99),
    longestMs: measured.percentileMs(100),
    failed: measured.failed,
    lostKeys,
  };
}

async function killNodes(
  cluster: TestCluster,
  quorate: Quorate,
  groups: number,
  endMs: number,
  onKill: () => void,
): Promise<void> {
  while (performance.now() < endMs) {
    const startedMs = performance.now();
    const node = cluster.nodes[Math.floor(Math.random() * cluster.nodes.length)]!;
    onKill();
    await cluster.kill(node);
    await cluster.start(node);
    await waitForCatchUp(quorate, node, groups);
    await pause(Math.max(0, startedMs + KILL_INTERVAL_MS - performance.now()));
  }
}
