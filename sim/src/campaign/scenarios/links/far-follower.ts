import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { ClusterOptions, VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { ScenarioRun } from "../scenario.ts";

/** Each message has one entry, as with large values, which would make the run expensive. */
export const FAR_OPTIONS: ClusterOptions = { electionTimeoutMs: 1_200, limits: { supplyBytesPerTurn: 1 } };
const MISSED_ENTRIES = 300;
/** The window reaches its size in eight. The others are for the connection, and a margin. */
const ROUND_TRIPS_MAX = 25;

/** A far follower misses entries, and must fetch them while the writes go on (K18). */
export async function catchUpFromAfar(run: ScenarioRun, cluster: VirtualCluster): Promise<void> {
  const { world } = run;
  const roundTripMs = run.random("far follower").pick([150, 300, 600]);
  const client = cluster.connect();
  const leader = await cluster.leader();
  const far = cluster.others(leader)[0]!;
  const appliedTo = (node: VirtualNode): number => node.replica()?.status().appliedTo ?? 0;
  far.kill();
  const comeNear = world.delay(far, cluster.others(far), roundTripMs / 2);
  for (let count = 0; count < MISSED_ENTRIES; count++) await client.kv.put("key", "missed", PATIENT);
  await far.start();
  const within = { ms: ROUND_TRIPS_MAX * roundTripMs, promise: "the window doubles with each round trip" };
  const findLag = async (): Promise<string> => {
    await client.kv.put("key", "live", PATIENT);
    const lag = appliedTo(leader) - appliedTo(far);
    return lag < 10 ? "" : `node ${far.id}, ${roundTripMs} ms away, lacks ${lag} entries`;
  };
  await eventually(world, "K18", findLag, { within });
  comeNear();
}
