/** An application fills the disks of a simulated cluster, and goes on for a while. Then an operator follows the status. */
import { type Composite, DATE_MACHINE } from "@quorate/machine";
import { withLogVersion } from "../../machine/begun.ts";
import assert from "node:assert/strict";
import { hostLimitsOf } from "../../../sim/src/world/node-options.ts";
import { VirtualCluster, type VirtualNode, VirtualWorld } from "../virtual-cluster.ts";
import { Application, isAccepted, KIB, type Kind, machinesFor, SEGMENT_BYTES } from "./application.ts";
import { abandonBackup, type BackupEnd } from "./backups.ts";
import { budgetOf, majorityBytesOf, setBudget } from "./disks.ts";
import { cleanUp, followStatus, type Remedy } from "./operator.ts";

/** Each takes a block of the log, so together they fill more than the three segments of a full node. */
const EVENTS = 240;
/** The heartbeats of a whole day would take over an hour of CPU time, so all clocks skip the rest of a longer pause. */
const SIMULATED_PAUSE_MS_MAX = 2_000;
/** What each of the small keys of the traffic takes. */
const LOGIN_BYTES = 100;
/** With large values, they write more than most disks hold. */
const OVERWRITES = 120;
/** The overwrites, rounds of writers, or events between two backups. */
const BACKUP_EVERY = 40;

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
  moreData: (application, event, { writers }) => (event % 10 === 0 ? application.add(writers) : Promise.resolve()),
} satisfies Record<string, (application: Application, event: number, story: Story) => Promise<unknown>>;

export interface Story {
  readonly seed: number;
  /** One for each node. */
  readonly diskBytes: readonly number[];
  readonly groups: number;
  readonly isCold: boolean;
  readonly kinds: readonly Kind[];
  readonly valueBytes: number;
  readonly writers: number;
  readonly traffic: readonly (keyof typeof TRAFFIC)[];
  readonly waitMs: number;
  /** Whether the first values are written again and again before the disks fill. */
  readonly overwrites?: boolean;
  /** How fast each file of a snapshot is written. */
  readonly checkpointBytesPerMs?: number | undefined;
  /** Whether writes must meet their deadline even if that speed is too low for the size of the disks. */
  readonly isPunctual?: boolean;
  /** Keeps the logs as 0.9.0 has them. Any further entry, such as that of the date, gives a pinned story another run. */
  readonly hasOldLogs?: boolean;
  readonly remedy?: Remedy;
  /** Whether `diskBytes` are budgets on large disks. */
  readonly hasBudgets?: boolean;
  /** How the backups end that begin while the disks fill, and are full. */
  readonly backups?: BackupEnd | undefined;
}

function describe({ id, running, replicas, disk: { memory } }: VirtualNode): string {
  const files = memory
    .paths()
    .map((path) => `${path.replace(/0{4,}/u, "")} ${Math.round(memory.bytes(path).length / KIB)}`);
  const slots = replicas.map((replica) => `${replica.state().checkpointTo}/${replica.state().appliedTo}`);
  return `node ${id}: ${JSON.stringify(running?.node.host?.status().diskShortage)}; saved/applied: ${slots.join()}; KiB: ${files.join(", ")}`;
}

function keepOldLog<Options extends { readonly machine: Composite }>(options: Options): Options {
  withLogVersion(options.machine, 11);
  Object.assign(
    options.machine.machines,
    options.machine.machines.splice(0).filter(({ name }) => name !== DATE_MACHINE),
  );
  return options;
}

export async function tell(story: Story): Promise<void> {
  const { seed, diskBytes, groups, kinds, traffic, waitMs, checkpointBytesPerMs = Infinity } = story;
  const world = new VirtualWorld({ seed, limitMs: waitMs + 3_600_000 });
  const hostLimits = { ...hostLimitsOf({}), dataBytesMax: () => (story.isCold ? 128 * KIB : Infinity) };
  const cluster = new VirtualCluster(world, {
    nodes: diskBytes.length,
    groups,
    machines: machinesFor(kinds),
    hostLimits,
    perNode: ({ id }) => ({
      diskBudgetBytes: budgetOf(cluster.node(id)),
      ...(story.hasOldLogs && { hooks: { beforeOpen: keepOldLog } }),
    }),
  });
  let excess = "";
  try {
    for (const node of cluster.nodes) {
      const { id, disk } = node;
      if (story.hasBudgets) setBudget(node, diskBytes[id - 1]!, (words) => (excess ||= words));
      else disk.memory.bytesMax = diskBytes[id - 1]!;
      disk.limitWrites(checkpointBytesPerMs, "snapshot/");
    }
    await cluster.start();
    const application = new Application(cluster, kinds, story.valueBytes);
    if (!story.isPunctual) application.checkpointBytesPerMs = checkpointBytesPerMs;
    const pauseMs = Math.ceil(waitMs / EVENTS);
    const putExpiring = (_: unknown, event: number) =>
      application.q.kv.put(`login ${event}`, "1", { ttlMs: 20_000 + event * pauseMs });
    if (traffic.includes("expiries")) {
      await Promise.all(Array.from({ length: EVENTS }, putExpiring));
      application.otherBytes = EVENTS * LOGIN_BYTES;
    }
    await fill(application, story);
    for (let event = 0; event < EVENTS; event++) {
      await backUpIfDue(cluster, story, event);
      for (const name of traffic) await TRAFFIC[name](application, event, story);
      if (pauseMs > SIMULATED_PAUSE_MS_MAX) world.time.skip(pauseMs - SIMULATED_PAUSE_MS_MAX);
      await world.sleep(Math.min(pauseMs, SIMULATED_PAUSE_MS_MAX));
    }
    const storedBytes = [...application.values].reduce((sum, { bytes }) => sum + bytes, 0);
    const usableBytes = majorityBytesOf(cluster) - 3 * SEGMENT_BYTES;
    // A store also keeps its log and its snapshots.
    if (!kinds.includes("store")) assert.ok(storedBytes > usableBytes / 4, `only ${storedBytes} bytes were accepted`);
    await followStatus(application, story.remedy ?? "delete");
    await cleanUp(application);
    assert.equal(excess, "", excess);
  } catch (cause) {
    throw new Error([cause.message, ...cluster.nodes.map(describe)].join("\n"), { cause });
  } finally {
    world.close();
  }
}

async function backUpIfDue(cluster: VirtualCluster, { backups }: Story, count: number): Promise<void> {
  if (backups !== undefined && count % BACKUP_EVERY === BACKUP_EVERY / 2) await abandonBackup(cluster, backups);
}

async function fill(application: Application, story: Story): Promise<void> {
  const { writers, overwrites = false } = story;
  const { cluster, values } = application;
  if (overwrites) {
    await application.add(writers);
    const targets = [...values].filter(({ kind }) => kind !== "jobs");
    for (let count = 0; count < OVERWRITES && targets.length > 0; count++) {
      await backUpIfDue(cluster, story, count);
      await application.put(targets[count % targets.length]!);
    }
  }
  for (let refusals = 0, round = 0; refusals < 3; round++) {
    await backUpIfDue(cluster, story, round);
    refusals = (await application.add(writers)) ? 0 : refusals + 1;
    if (refusals > 0) await cluster.world.sleep(3_000);
  }
}
