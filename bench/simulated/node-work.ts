import { LargeCluster } from "./large-cluster.ts";
import { type Part, type Work, WorkCounter } from "./work-counter.ts";

/** Options of {@link measureNodeWork}. */
export interface NodeWorkOptions {
  readonly sizes: readonly number[];
  readonly groupsPerNode: number;
  /** Calls a second for each node. */
  readonly rate: number;
  /** Virtual seconds without load. They should span a few rounds of the controllers. */
  readonly idleSeconds: number;
  readonly loadSeconds: number;
}

const VALUE = "x".repeat(256);
const ROOMS_PER_GROUP = 16;
const MAIN_PUTS = 10;
/** Covers the first round of the controllers, in which they compete for their lock. */
const SETTLE_MS = 6_000;

/** Counts the work of the busiest node, in simulated clusters with the same groups and load for each node. */
export async function measureNodeWork(options: NodeWorkOptions): Promise<object> {
  const rows = [];
  for (const nodes of options.sizes) rows.push(...(await measureSize(options, nodes)));
  const { groupsPerNode, rate } = options;
  return {
    note: "A simulation. All figures are per virtual second.",
    groupsPerNode,
    callsPerNode: rate,
    busiest: rows,
  };
}

async function measureSize(options: NodeWorkOptions, nodes: number): Promise<readonly object[]> {
  const { groupsPerNode, rate, idleSeconds, loadSeconds } = options;
  using cluster = new LargeCluster({ groups: nodes * groupsPerNode });
  const { world } = cluster;
  await cluster.startWith(nodes);
  await scatter(cluster);
  const counter = new WorkCounter(cluster);
  await world.sleep(SETTLE_MS);
  const idle = await counter.count(() => world.sleep(idleSeconds * 1_000));
  const rooms = cluster.keyedGroups.length * ROOMS_PER_GROUP;
  const load = async (seconds: number): Promise<void> => {
    const calls: Promise<unknown>[] = [];
    while (calls.length < seconds * rate * nodes) {
      calls.push(cluster.write(`room-${calls.length % rooms}`, VALUE));
      await world.sleep(1_000 / rate / nodes);
    }
    await Promise.all(calls);
  };
  // Opens the connections and the sessions.
  await load(loadSeconds / 4);
  const loaded = await counter.count(() => load(loadSeconds));
  const puts = await counter.count(async () => {
    for (let put = 0; put < MAIN_PUTS; put++)
      await Promise.all([cluster.client.kv.put("key", VALUE), world.sleep(1_000 / MAIN_PUTS)]);
  });
  const row = (part: string, all: readonly Work[]): object => {
    const highest = (name: keyof Work): number => Number(Math.max(...all.map((work) => work[name])).toPrecision(3));
    return { nodes, part, messages: highest("messages"), bytes: highest("bytes"), steps: highest("steps") };
  };
  return [
    row(
      "node under load",
      loaded.map((work, index) => withMeanUpkeep(work, idle[index]!)),
    ),
    row(
      "idle node",
      idle.map(({ node }) => node),
    ),
    row(
      "idle main group",
      idle.map(({ mainGroup }) => mainGroup),
    ),
    row(
      `main group with ${MAIN_PUTS} puts`,
      puts.map(({ mainGroup }) => mainGroup),
    ),
    row(
      "controller",
      idle.map(({ controller }) => controller),
    ),
  ];
}

/** The load is too short to span the rounds of the controllers. So their traffic is taken from the idle time. */
function withMeanUpkeep(loaded: Readonly<Record<Part, Work>>, idle: Readonly<Record<Part, Work>>): Work {
  const sum = (name: keyof Work): number =>
    loaded.node[name] - loaded.mainGroup[name] - loaded.controller[name] + idle.mainGroup[name] + idle.controller[name];
  return { messages: sum("messages"), bytes: sum("bytes"), steps: loaded.node.steps };
}

/**
 * Gives all nodes equally many replicas and leaders, and lets each share its groups with as many others as possible,
 * which costs the most heartbeats. The controller would need minutes for that.
 */
async function scatter(cluster: LargeCluster): Promise<void> {
  const { nodes, keyedGroups } = cluster;
  const isPlaced = (group: number, index: number): boolean => {
    const lap = Math.floor(index / nodes.length);
    const offsets = new Set([0, 4 ** lap, 3 * 4 ** lap, 1, 2].map((offset) => offset % nodes.length));
    const voters = [...offsets].slice(0, 3).map((offset) => nodes[(index + offset) % nodes.length]!);
    if (!cluster.askForMembers(group, voters, [])) return false;
    const leader = cluster.leaderOf(group)!;
    if (leader !== voters[0]) leader.replicaOf(group)!.transferTo(voters[0]!.id, () => undefined);
    return leader === voters[0];
  };
  await cluster.until("the places of the groups", () => keyedGroups.map(isPlaced).every(Boolean));
}
