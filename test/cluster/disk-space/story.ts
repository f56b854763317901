/** An application fills the disks of a simulated cluster, and goes on for a while. Then an operator follows the status. */
import assert from "node:assert/strict";
import { hasClass, PersistentMap } from "@quorate/base";
import { fromReducer, keyed } from "@quorate/machine";
import { hostLimitsOf } from "../../../sim/src/world/node-options.ts";
import { type VirtualClient, VirtualCluster, type VirtualNode, VirtualWorld } from "../virtual-cluster.ts";

export const KIB = 1024;
const SEGMENT_BYTES = 256 * KIB;
/** Each takes a block of the log, so together they fill more than the three segments of a full node. */
const EVENTS = 240;
/** The heartbeats of a whole day would take over an hour of CPU time, so all clocks skip the rest of a longer pause. */
const SIMULATED_PAUSE_MS_MAX = 2_000;
const RESUME_MS = 60_000;

const notes = keyed(
  fromReducer({ name: "notes", version: 1, initial: "", apply: (_state, text) => [text ?? undefined, null] }),
);

/** Its state is twice as large as its commands. */
const archive = fromReducer({
  name: "archive",
  version: 1,
  initial: PersistentMap.empty<string, string>(),
  apply: (state, [key, half]) => [half === null ? state.without(key) : state.with(key, half + half), null],
});

/** Each stores `text`, or deletes the key if that is null. */
export const DATA = {
  kv: (q, key, text) => (text === null ? q.kv.delete(key) : q.kv.put(key, text)),
  keyspace: (q, key, text) => (text === null ? q.keyspace("files").delete(key) : q.keyspace("files").put(key, text)),
  rooms: (q, key, text) => q.keyed(notes).at(key).call(text),
  reducer: (q, key, text) => q.machine(archive).call([key, text?.slice(text.length / 2) ?? null]),
} satisfies Record<string, (q: VirtualClient, key: string, text: string | null) => Promise<unknown>>;

/** What happens on the full disks. Expiries are prepared before. */
export const TRAFFIC = {
  expiries: async () => undefined,
  absentDeletes: ({ q }) => q.kv.delete("absent"),
  async shortLivedClients({ cluster }) {
    const q = cluster.connect();
    await isAccepted(q.kv.put("visitor", "1"));
    await q.close();
    q.process.end();
  },
  async elections({ cluster }, event) {
    if (event % 40 === 20) await (await cluster.leader()).restart();
  },
  async powerCuts({ cluster }, event) {
    if (event % 80 !== 30) return;
    for (const node of cluster.nodes) node.losePower();
    await Promise.all(cluster.nodes.map((node) => node.start()));
  },
  moreData: (application, event) => (event % 10 === 0 ? application.add() : Promise.resolve()),
} satisfies Record<string, (application: Application, event: number) => Promise<unknown>>;

export interface Story {
  readonly seed: number;
  /** One for each node. */
  readonly diskBytes: readonly number[];
  readonly groups: number;
  readonly isCold: boolean;
  readonly kinds: readonly (keyof typeof DATA)[];
  readonly valueBytes: number;
  readonly writers: number;
  readonly traffic: readonly (keyof typeof TRAFFIC)[];
  readonly waitMs: number;
}

export function isAccepted(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    (error) => (hasClass(error, "full") ? false : Promise.reject(error)),
  );
}

class Application {
  readonly cluster: VirtualCluster;
  readonly q: VirtualClient;
  /** The numbers of the values that are stored. */
  readonly stored: number[] = [];
  readonly #story: Story;
  #count = 0;

  constructor(cluster: VirtualCluster, story: Story) {
    this.cluster = cluster;
    this.q = cluster.connect();
    this.#story = story;
  }

  write(q: VirtualClient, number: number, text: string | null): Promise<unknown> {
    const { kinds } = this.#story;
    return DATA[kinds[number % kinds.length]!](q, `value ${number}`, text);
  }

  /** Lets each writer add a value. Returns whether any was accepted. */
  async add(writers: number = this.#story.writers): Promise<boolean> {
    const countBefore = this.stored.length;
    const addOne = async (): Promise<void> => {
      const number = this.#count++;
      if (await isAccepted(this.write(this.q, number, "x".repeat(this.#story.valueBytes)))) this.stored.push(number);
    };
    await Promise.all(Array.from({ length: writers }, addOne));
    for (const node of this.cluster.nodes) assertRewritable(node);
    return this.stored.length > countBefore;
  }
}

/** Rule 65, judged by the sizes of the files and of the disk, without the node's account. */
export function assertRewritable({ id, replicas, disk }: VirtualNode): void {
  const sizes = replicas.map((replica) => replica.state().snapshotBytes);
  const neededBytes = sizes.reduce((sum, bytes) => sum + bytes, Math.max(...sizes) + 3 * SEGMENT_BYTES);
  assert.ok(neededBytes <= disk.memory.bytesMax, `node ${id} could not rewrite its snapshots of ${sizes.join()} bytes`);
}

function describe({ id, running, replicas, disk: { memory } }: VirtualNode): string {
  const files = memory
    .paths()
    .map((path) => `${path.replace(/0{4,}/u, "")} ${Math.round(memory.bytes(path).length / KIB)}`);
  const slots = replicas.map((replica) => `${replica.state().checkpointTo}/${replica.state().appliedTo}`);
  return `node ${id}: ${JSON.stringify(running?.node.host?.status().diskShortage)}; saved/applied: ${slots.join()}; KiB: ${files.join(", ")}`;
}

export async function tell(story: Story): Promise<void> {
  const { seed, diskBytes, groups, traffic, waitMs } = story;
  const world = new VirtualWorld({ seed, limitMs: waitMs + 3_600_000 });
  const hostLimits = { ...hostLimitsOf({}), dataBytesMax: () => (story.isCold ? 128 * KIB : Infinity) };
  const cluster = new VirtualCluster(world, {
    nodes: diskBytes.length,
    groups,
    machines: [notes, archive],
    hostLimits,
  });
  try {
    for (const { id, disk } of cluster.nodes) disk.memory.bytesMax = diskBytes[id - 1]!;
    const application = new Application(await cluster.start(), story);
    const pauseMs = Math.ceil(waitMs / EVENTS);
    const putExpiring = (_: unknown, event: number) =>
      application.q.kv.put(`login ${event}`, "1", { ttlMs: 20_000 + event * pauseMs });
    if (traffic.includes("expiries")) await Promise.all(Array.from({ length: EVENTS }, putExpiring));
    for (let refusals = 0; refusals < 3;) {
      refusals = (await application.add()) ? 0 : refusals + 1;
      if (refusals > 0) await world.sleep(3_000);
    }
    for (let event = 0; event < EVENTS; event++) {
      for (const name of traffic) await TRAFFIC[name](application, event);
      if (pauseMs > SIMULATED_PAUSE_MS_MAX) world.time.skip(pauseMs - SIMULATED_PAUSE_MS_MAX);
      await world.sleep(Math.min(pauseMs, SIMULATED_PAUSE_MS_MAX));
    }
    await operate(application, story);
  } catch (cause) {
    throw new Error([cause.message, ...cluster.nodes.map(describe)].join("\n"), { cause });
  } finally {
    world.close();
  }
}

async function operate(application: Application, { valueBytes, diskBytes }: Story): Promise<void> {
  const { cluster, stored } = application;
  const { world, nodes } = cluster;
  const operator = cluster.connect();
  const reports = nodes.map((node) => node.assembled.status());
  // The others may have outgrown the smallest of three disks.
  const majorityBytes = diskBytes.toSorted((one, other) => one - other)[diskBytes.length >> 1]!;
  for (const { node, diskFull, diskBytesToDelete } of reports)
    if (diskFull === 1 && diskBytes[node - 1]! >= majorityBytes)
      assert.notEqual(diskBytesToDelete, undefined, `node ${node} has filled its own disk, and asks for space`);
  const usableBytes = majorityBytes - 3 * SEGMENT_BYTES;
  assert.ok(stored.length * valueBytes > usableBytes / 4, `only ${stored.length} values were accepted`);

  const askedBytes = Math.max(...reports.map(({ diskBytesToDelete = 0 }) => diskBytesToDelete));
  for (const number of stored.splice(0, Math.ceil(askedBytes / valueBytes)))
    await application.write(operator, number, null);
  await world.until(() => application.add(1), RESUME_MS);

  for (const number of stored.splice(0)) await application.write(operator, number, null);
  const hasCaughtUp = (node: VirtualNode): boolean =>
    nodes.every((other) => node.replica()!.state().appliedTo >= other.replica()!.state().appliedTo);
  // The histories that fit on the larger disks may still be too much for the smallest. That of a keyspace expires.
  await operator.kv.compact((await operator.kv.status()).revision);
  const endMs = world.nowMs + 15 * RESUME_MS;
  while (!nodes.every((node) => !node.isDiskFull && hasCaughtUp(node))) {
    assert.ok(world.nowMs < endMs, "a node has not recovered, although all data is deleted");
    await world.sleep(1_100);
  }
}
