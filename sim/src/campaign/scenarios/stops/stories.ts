/** Orders of events that random faults seldom give. Each begins with equal replicas and a diary that runs, and no fault strikes. */
import type { PeerMessage } from "@quorate/log";
import { NO_KEEPER } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { NodeOptions } from "../../../world/node-options.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Source } from "./diary.ts";
import type { Stage } from "./stage.ts";

type Story = (stage: Stage, client: VirtualClient) => Promise<void>;

const WRITES_FOR_CHECKPOINT = 20;
/** Under low limits, a checkpoint may follow every seal. */
const TRIES_WITHOUT_CHECKPOINT = 4;
/** Long enough for the voters to tell the leader their claims. */
const CLAIMS_MS = 2_000;

/** Stop rule 4. */
const repairFollower: Story = async (stage, client) => {
  const { run, cluster, checker, writers } = stage;
  const { group, leader } = await writeAndSeal(stage, client);
  // A former leader may count as having answered until the next audit.
  const { answerer } = checker.groups.get(group)!;
  const followers = listVoters(stage, group).filter((node) => node !== leader && node.id !== answerer);
  const follower = run.random("follower").pick(followers);
  const stopCount = checker.stops.length;
  await writers.write(client, "answer", follower.id, PATIENT);
  await stage.awaitEquality();
  if ((await cluster.leader(group)) === leader && checker.stops.length > stopCount)
    run.fail("D11", `only node ${follower.id} has differed, and it has answered nobody, but the diary is stopped`);
};

/** Stop rules 4 and 6: the new leader agrees with the majority, and only the old one knows what a caller was told. */
const objectAfterHandover: Story = async (stage, client) => {
  const { run, cluster, checker, writers } = stage;
  const { group, leader } = await writeAndSeal(stage, client);
  const next = listVoters(stage, group).find((node) => node !== leader)!;
  const { ranAt } = checker.groups.get(group)!;
  checker.areAllReachable = run.world.hasDefaultLimits;
  // The first write uses up the audit that may be due, and which would share its batch with the second.
  for (const source of ["nothing", leader.id] as const) await writers.write(client, "answer", source, PATIENT);
  if (checker.groups.get(group)!.ranAt > ranAt) cluster.groups[group - MAIN_GROUP]!.operator.transferTo(next.id);
  await stage.awaitEquality();
  checker.areAllReachable = false;
};

/** Stop rule 7: the keeper dies as soon as all other voters have paused to fetch its state. */
const loseKeeper: Story = async (stage, client) => {
  const { run, cluster, checker, writers } = stage;
  const { group } = await writeAndSeal(stage, client);
  const voters = listVoters(stage, group);
  let keeper: VirtualNode | undefined;
  const paused = new Set<VirtualNode>();
  const isLastToPause = (message: PeerMessage, node: VirtualNode): boolean =>
    message.kind === "progress" && message.divergedAt > 0 && paused.add(node).size === voters.length - 1;
  cluster.whenSends(group, isLastToPause, () =>
    run.world.time.after(0, () => (keeper = voters.find((node) => !paused.has(node))!).kill()),
  );
  await writers.write(client, "answer", "node id", PATIENT);
  await eventually(run.world, "D11", () =>
    keeper === undefined ? "a voter does not ask for the state of the keeper" : "",
  );
  await eventually(
    run.world,
    "D17",
    async () => {
      await stage.checkService(client);
      return checker.groups.get(group)!.keeper === null ? "" : "the dispute waits for a keeper that is gone";
    },
    { pollMs: 1_500 },
  );
  keeper!.supervisor.start();
};

/** Stop rule 8: the nodes replay their logs with changed code, serve for a while, and get the old code back. */
const changeCode: Story = async (stage, client) => {
  const { run, checker } = stage;
  // No checkpoint may cover the word, and the changed code must want one.
  await restartAll(stage, 0, { checkpointEntries: 1_000 });
  let group = MAIN_GROUP;
  let wordSlot = 0;
  const doAllReplay = (): boolean =>
    listVoters(stage, group).every((node) => (node.replicaOf(group)?.state().checkpointTo ?? Infinity) < wordSlot);
  for (let left = TRIES_WITHOUT_CHECKPOINT; left > 0 && !doAllReplay(); left--) {
    ({ group } = await writeAndSeal(stage, client, "edition"));
    wordSlot = checker.groups.get(group)!.ranAt;
  }
  const stopCount = checker.stops.length;
  await restartAll(stage, 1, { checkpointEntries: WRITES_FOR_CHECKPOINT });
  // A replica whose checkpoint has the word does not replay it, and repairs the others.
  if (doAllReplay()) {
    const log = checker.groups.get(group)!;
    await eventually(run.world, "D11", () => (log.stop === null ? "no replay is right, but nothing is stopped" : ""));
    await run.world.sleep(CLAIMS_MS);
    if (log.keeper !== NO_KEEPER)
      run.fail("D14", `all replicas of group ${group} are refuted, but one became the keeper`);
    run.hit("all replicas refuted");
    await stage.checkService(client);
    for (let count = 0; count < WRITES_FOR_CHECKPOINT; count++)
      await (group === MAIN_GROUP ? client.kv : client.keyspace("probes")).put("probe", "", PATIENT);
  }
  await restartAll(stage, 0);
  await eventually(run.world, "D14", () =>
    checker.groups.get(group)!.keeper === null ? "" : "the old code is back, but the dispute stays open",
  );
  // Nothing may be lost, so these stops excuse nothing.
  checker.stops.length = stopCount;
};

export const STORIES: Readonly<Record<string, Story>> = {
  "follower repaired without a stop": repairFollower,
  "old leader objected": objectAfterHandover,
  "keeper lost": loseKeeper,
  "code changed and taken back": changeCode,
};

/** Writes a word on which all replicas agree, and waits until the log has sealed it. Returns its group, and the leader of that. */
async function writeAndSeal(
  stage: Stage,
  client: VirtualClient,
  source: Source = "nothing",
): Promise<{ group: number; leader: VirtualNode }> {
  const { run, cluster, checker, writers } = stage;
  const before = new Map(checker.groups.entries().map(([id, { ranAt }]) => [id, ranAt]));
  await eventually(run.world, "D11", () => writers.write(client, "answer", source, PATIENT));
  const [group, log] = [...checker.groups].findLast(([id, { ranAt }]) => ranAt > (before.get(id) ?? 0))!;
  await eventually(run.world, "D11", () => (log.sealedTo >= log.ranAt ? "" : `group ${group} seals no audit`));
  return { group, leader: await cluster.leader(group) };
}

function listVoters({ cluster }: Stage, group: number): VirtualNode[] {
  return cluster.groups[group - MAIN_GROUP]!.operator.targetVoterIds().map((id) => cluster.node(id));
}

/** `limits` apply to this one start. */
async function restartAll(stage: Stage, edition: number, limits: NodeOptions["limits"] = {}): Promise<void> {
  const { cluster } = stage;
  stage.edition = edition;
  for (const node of cluster.nodes) node.kill();
  let once: NodeOptions = { limits };
  for (const node of cluster.nodes) {
    node.configure(() => once);
    node.supervisor.start();
  }
  once = {};
  await awaitRecovery(cluster);
}
