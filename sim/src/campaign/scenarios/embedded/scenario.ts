/**
 * Each node is embedded in a service, which writes, reads `node.local` and subscribes to it. A run has two or three rounds:
 * 1. Faults strike, while the services work and make one change by `node.members`.
 * 2. The faults end. The change must complete, and the cluster must recover.
 * 3. After one more write, each subscriber must know the whole chain, and `members.list` must be right.
 */
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { runDensePhase } from "../dense.ts";
import { insist } from "../patience.ts";
import type { Random } from "../../../world/facts/random.ts";
import { awaitRecovery, readmit } from "../../../world/recovery.ts";
import type { Scenario } from "../scenario.ts";
import { chain } from "./chain.ts";
import {
  type Change,
  checkList,
  completeChange,
  MEMBER_EVENTS,
  prepareAddition,
  prepareHandOver,
  prepareRemoval,
  prepareReplacement,
  tryUnconfirmedRemoval,
} from "./changes.ts";
import { Fleet, KEYED_GROUPS } from "./fleet.ts";
import { LOCAL_EVENTS } from "./instance.ts";

const ROUND_FAULTS_MS = 2_000;
/** The longest delay between the start of the faults and the start of a change. */
const CHANGE_DELAY_MS = 500;
/** Enough for two checkpoints, if the fleet has its low limits. */
const MISSED_COMMANDS = 20;

const PREPARATIONS = {
  add: prepareAddition,
  replace: prepareReplacement,
  remove: prepareRemoval,
  handOver: prepareHandOver,
} as const;

/**
 * The sequences of changes, which the runs take in turn. Each adds a node before it removes one, so that three voters remain.
 * Only `handOver` lets disks be lost, and `replace` never follows it: in an idle group, the data loss guard never learns that
 * the old members no longer count.
 */
const ORDERS: readonly (readonly Change["method"][])[] = [
  ["add", "remove"],
  ["replace", "handOver"],
  ["add", "replace", "remove"],
  ["add", "handOver", "remove"],
];

export const embedded: Scenario = {
  name: "embedded",
  needsSockets: true,
  steps: [...STEPS_BY_PROTOCOL.log, "members-changed", "call"],
  gapMs: 200,
  events: [...LOCAL_EVENTS, ...MEMBER_EVENTS],
  async run(run) {
    const fleet = new Fleet(run);
    await runDensePhase(run, await fleet.cluster.start());
    await createKeyedGroups(fleet);
    await leaveFollowerBehind(fleet);
    for (const method of ORDERS[run.plan.turn % ORDERS.length]!) {
      const random = run.random(method);
      await changeUnderFaults(fleet, await PREPARATIONS[method](fleet, random), random);
      await append(fleet, 1);
      await checkSubscribers(fleet);
      await checkList(fleet, random);
    }
  },
};

/** Keyed groups must follow each change of members, but exist only after their first use. */
async function createKeyedGroups({ run, cluster }: Fleet): Promise<void> {
  const client = cluster.connect();
  await insist(run, () => client.keyspace("spare").put("key", "value", PATIENT));
  await client.close();
  await run.world.until(
    () => cluster.groups.filter(({ members }) => members.currentMembers !== null).length > KEYED_GROUPS,
  );
}

async function changeUnderFaults(fleet: Fleet, change: Change, random: Random): Promise<void> {
  const { run, cluster } = fleet;
  // The simulated operator readmits a lost disk. That would do the work of an addition, or undo a removal.
  cluster.dataLossGuard.lossesMax = change.method === "handOver" ? Infinity : 0;
  const readmissions: Promise<void>[] = [];
  for (const node of fleet.nodes) node.supervisor.onRejoined = () => readmissions.push(readmit(cluster, node));
  const faults = run.disturb({ ms: ROUND_FAULTS_MS, clusters: [cluster] });
  // A node that starts with `join` does not report that its disk was wiped. A hand-over to it waits for its readmission.
  const readmitAll = (): void => void readmissions.push(...fleet.nodes.map((node) => readmit(cluster, node)));
  const healed = change.method === "handOver" ? faults.then(readmitAll) : faults;
  await run.world.sleep(random.below(CHANGE_DELAY_MS));
  await completeChange(fleet, change, random);
  if (change.method === "remove") {
    await eventually(run.world, "V19", () => fleet.instanceOf(change.node)?.findUntoldRemoval());
    change.node.supervisor.keepsDown = true;
    change.node.supervisor.onRejoined = () => undefined;
    change.node.kill();
    await tryUnconfirmedRemoval(fleet, random);
  }
  await healed;
  readmitAll();
  await awaitRecovery(cluster);
  await Promise.all(readmissions);
}

/** Random outages are seldom so long that a follower needs a snapshot while its service keeps running. */
async function leaveFollowerBehind(fleet: Fleet): Promise<void> {
  const { run, cluster } = fleet;
  await checkSubscribers(fleet);
  const follower = run.random("behind").pick(cluster.others(await cluster.leader()));
  const heal = run.world.cut(follower, cluster.others(follower));
  // An open link would deliver the entries late.
  await run.world.until(() => !cluster.nodes.some((node) => node.hasLinkTo(follower)));
  await append(fleet, MISSED_COMMANDS);
  heal();
  await checkSubscribers(fleet);
}

async function append({ run, cluster, history }: Fleet, count: number): Promise<void> {
  const client = cluster.connect();
  for (let index = 0; index < count; index++) {
    await eventually(run.world, "K1", async () => {
      const isDone = await history.append((id) => client.machine(chain).call(id, PATIENT));
      return isDone ? "" : "no write succeeds";
    });
  }
  history.see("a client", await client.machine(chain).read(null, PATIENT));
  await client.close();
}

async function checkSubscribers(fleet: Fleet): Promise<void> {
  for (const node of fleet.nodes) {
    const findUntold = (): string => fleet.instanceOf(node)?.findUntold() ?? `node ${node.id} does not serve`;
    await eventually(fleet.run.world, "V19", findUntold);
  }
}
