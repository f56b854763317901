import { nodeReportCodec, TOPICS } from "@quorate/placement";
import { type ConnectOptions, connect, type Quorate, startTestCluster, type TestCluster } from "quorate";
import { pause } from "../packages/cli/src/load.ts";
import { waitForCatchUp } from "./keyed-groups.ts";
import { KEYED_VALUES_FILE, keyedValues } from "./keyed-values.ts";

/** How long the calls of one kind of client take when the leader of their group falls silent. */
export interface SilentLeaderCalls {
  readonly group: "main" | "keyed";
  readonly client: string;
  /** From the silence until another node leads, in the round of `ratioMost`. */
  readonly newLeaderMs: number;
  /** The slowest call in the same round. */
  readonly slowestMs: number;
  /** `slowestMs / newLeaderMs`: the median and the highest of all rounds. */
  readonly ratioMedian: number;
  readonly ratioMost: number;
}

const GROUPS = 8;
/** With five nodes, some have no replica of a keyed group. */
const NODES = 5;
const KEY = "key";
const VALUE = "value";
const LIMIT = { timeoutMs: 30_000 };
const POLL_MS = 5;

type Write = (quorate: Quorate) => Promise<unknown>;

const WRITES: Readonly<Record<SilentLeaderCalls["group"], Write>> = {
  main: (quorate) => quorate.kv.put(KEY, VALUE, LIMIT),
  keyed: (quorate) => quorate.keyed(keyedValues).at(KEY).call(VALUE, LIMIT),
};

/**
 * Freezes the leader of a group with SIGSTOP while clients write, in `rounds` new clusters. Its
 * connections stay open, as if its machine had lost the network.
 */
export async function measureSilentLeader(folder: string, rounds: number): Promise<readonly SilentLeaderCalls[]> {
  const results: SilentLeaderCalls[] = [];
  for (const group of ["main", "keyed"] as const) {
    const measured: Round[] = [];
    // After a silence, nodes lengthen their election timeout. That would flatter later rounds.
    for (let round = 0; round < rounds; round++) measured.push(await measureRound(folder, group));
    for (const client of measured[0]!.slowestMs.keys()) {
      const sorted = measured
        .map(({ newLeaderMs, slowestMs }) => ({ newLeaderMs, slowestMs: slowestMs.get(client)! }))
        .map((round) => ({ ...round, ratio: Number((round.slowestMs / round.newLeaderMs).toFixed(2)) }))
        .sort((one, other) => one.ratio - other.ratio);
      const { ratio: ratioMost, ...worst } = sorted.at(-1)!;
      results.push({ group, client, ...worst, ratioMedian: sorted[rounds >> 1]!.ratio, ratioMost });
    }
  }
  return results;
}

interface Round {
  readonly newLeaderMs: number;
  /** By the kind of client. */
  readonly slowestMs: ReadonlyMap<string, number>;
}

async function measureRound(folder: string, kind: SilentLeaderCalls["group"]): Promise<Round> {
  await using cluster = await startTestCluster({ folder, nodes: NODES, groups: GROUPS, machines: [KEYED_VALUES_FILE] });
  await using observer = connect(cluster.endpoints);
  const write = WRITES[kind];
  await write(observer);
  for (const node of cluster.nodes) await waitForCatchUp(observer, node, GROUPS);
  const leader =
    kind === "main"
      ? (await observer.client.status(cluster.endpoints[0]!)).leader!
      : (await observer.client.groups.locate(keyedValues.name, KEY)).leader;
  const others = cluster.nodes.filter((node) => node !== leader);
  const direct = new Writer({ endpoints: cluster.endpoints }, write);
  const atLeader = new Writer(stayAt(cluster, leader), write);
  const relayed = others.map((node) => new Writer(stayAt(cluster, node), write));
  const probes = others.map((node) => connect(stayAt(cluster, node)));
  await Promise.all(probes.map(write));
  await pause(1_000 + Math.random() * 1_000);
  for (const writer of [direct, atLeader, ...relayed]) writer.slowestMs = 0;
  process.kill(cluster.pid(leader), "SIGSTOP");
  try {
    const silentMs = performance.now();
    await untilServed(probes, kind === "main" ? 1 : (await observer.client.groups.locate(keyedValues.name, KEY)).group);
    const newLeaderMs = Math.round(performance.now() - silentMs);
    const slowest = await Promise.all([direct, atLeader, ...relayed].map((writer) => writer.stop()));
    const slowestMs = new Map([
      ["chooses its nodes", slowest[0]!],
      ["stays at the leader", slowest[1]!],
      ["stays at a relaying node", Math.max(...slowest.slice(2))],
    ]);
    return { newLeaderMs, slowestMs };
  } finally {
    await Promise.all(probes.map((probe) => probe.close()));
    for (const node of cluster.nodes) await cluster.kill(node);
  }
}

function stayAt({ endpoints }: TestCluster, node: number): ConnectOptions {
  return { endpoints: [endpoints[node - 1]!], staysAtOneNode: true };
}

/** Polls the reports of the nodes, because a call would measure the client as well as the election. */
async function untilServed(probes: readonly Quorate[], group: number): Promise<void> {
  for (;;) {
    const reports = await Promise.all(
      probes.map(async ({ client }) =>
        nodeReportCodec.decode(await client.askNode(null, TOPICS.report, new Uint8Array(0))),
      ),
    );
    if (reports.some(({ groups }) => groups.some((each) => each.group === group && each.role === "leader"))) return;
    await pause(POLL_MS);
  }
}

/** A client that makes one call after the other. */
class Writer {
  slowestMs = 0;
  #isStopped = false;
  readonly #done: Promise<void>;

  constructor(options: ConnectOptions, write: Write) {
    this.#done = this.#run(connect(options), write);
  }

  /** Waits for the open call, and returns the duration of the slowest one. */
  async stop(): Promise<number> {
    this.#isStopped = true;
    await this.#done;
    return Math.round(this.slowestMs);
  }

  async #run(quorate: Quorate, write: Write): Promise<void> {
    while (!this.#isStopped) {
      const startedMs = performance.now();
      await write(quorate);
      this.slowestMs = Math.max(this.slowestMs, performance.now() - startedMs);
      await pause(POLL_MS);
    }
    await quorate.close();
  }
}
