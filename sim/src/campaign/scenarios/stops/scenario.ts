/**
 * A machine of the application reads its node's id, beside keys, locks and deterministic machines (docs/internals/protocol-stops.md).
 * 1. A story takes the cluster through one rare order of events.
 * 2. In each round, the diary differs in another way while faults strike, members change, rooms move and an operator resumes it.
 * 3. After each round, all replicas must become equal, and what callers were told must be in the state or within a stop.
 * 4. At last, the diary reads the id of every node. It must end up stopped, and everything else must serve.
 */
import { eventually } from "../../../world/facts/patience.ts";
import type { Random } from "../../../world/facts/random.ts";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { Load } from "../mix/load.ts";
import { operate } from "../mix/movers.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { WORKLOADS } from "../workloads/index.ts";
import { type NamedStep, roomTarget, type Step, type Workload } from "../workloads/workload.ts";
import { DIARY, type Form, FORMS, PLAIN_ALARM_MS, type Source, type Way, WAYS } from "./diary.ts";
import { CALL, Stage } from "./stage.ts";
import { STOP_EVENTS } from "./stop-checker.ts";
import { STORIES } from "./stories.ts";
import { ROOMS, WRITER_EVENTS } from "./writers.ts";

const NAME = "stops";
const ROUNDS = 2;
const ROUND_MS = 2_000;
/** An operator who resumes the diary during a round pauses for up to this time. */
const RESUME_PAUSE_MS = 1_500;

export const stops: Scenario = {
  name: NAME,
  steps: [...STEPS_BY_PROTOCOL.log, "call", "lock call"],
  gapMs: 200,
  events: [
    ...STOP_EVENTS,
    ...WRITER_EVENTS,
    ...Object.keys(STORIES),
    "all replicas refuted",
    "members changed beside the diary",
  ],
  async run(run) {
    const { turn } = run.plan;
    const random = run.random("layout");
    const form = FORMS[turn % FORMS.length]!;
    const ways = Array.from({ length: ROUNDS }, (_, round) => findWay(form, ROUNDS * turn + round));
    // A holder relies on its lease, which a drifting clock breaks.
    const names = [...(run.config.kinds.includes("clock-drift") ? [] : ["locks"]), random.pick(["counters", "lists"])];
    const kinds = names.map((name) => WORKLOADS[name]!);
    const machines = kinds.flatMap((kind) => kind.machines);
    const nodes = random.pick([3, 3, 3, 3, 3, 3, 4, 5]);
    const stage = new Stage(run, { form, hasEffects: ways.includes("effect"), nodes, machines });
    const cluster = await stage.cluster.start();
    const workloads = kinds.map((kind) => kind.create(run, cluster, (options) => cluster.connect(options)));
    const reader = cluster.connect();
    for (const workload of workloads) await workload.prepare?.(reader);
    await tellStory(stage, reader);
    const newcomer = nodes === 3 && random.below(3) === 0 ? cluster.addMachine({ join: true }) : null;
    await newcomer?.start();
    // The data loss guard does not foresee a change of members.
    if (newcomer === null) cluster.dataLossGuard.lossesMax = random.below(2);
    const hasMoves = form === "rooms" && random.below(2) === 0;
    for (const [round, way] of ways.entries()) {
      const changeMembers = async (): Promise<void> => {
        if (newcomer === null) return;
        await run.world.sleep(random.below(ROUND_MS));
        await (round === 0
          ? stage.changeRole(newcomer, "voters")
          : stage.changeRole(random.pick(cluster.nodes), "nonVoters"));
        run.hit("members changed beside the diary");
      };
      const moveRooms = async (): Promise<void> => {
        const targets = ROOMS.map((room) => roomTarget(DIARY, room));
        if (hasMoves)
          await operate(run, cluster, { ghost: stage.ranges, targets, endMs: run.world.nowMs + ROUND_MS, round });
      };
      await Promise.all([runRound(stage, workloads, way, run.random(`round ${round}`)), changeMembers(), moveRooms()]);
      await awaitRecovery(cluster);
      await stage.checkService(reader);
      await recover(stage, reader);
    }
    await endStopped(stage, reader);
    for (const workload of workloads) await workload.verify(reader);
    await recover(stage, reader);
    await stage.writers.verifySessions(reader);
  },
};

/** The ways take turns. Only a reducer can send effects. */
function findWay(form: Form, count: number): Way {
  const way = WAYS[count % WAYS.length]!;
  return way === "effect" && form === "hand-written" ? "answer" : way;
}

async function tellStory(stage: Stage, reader: VirtualClient): Promise<void> {
  const { run, cluster } = stage;
  const stories = Object.entries(STORIES);
  const [name, story] = stories[run.plan.turn % stories.length]!;
  const client = cluster.connect({ sessionTtlMs: 30_000 });
  await story(stage, client);
  await client.close();
  await recover(stage, reader);
  run.hit(name);
}

async function runRound(stage: Stage, workloads: readonly Workload[], way: Way, random: Random): Promise<void> {
  const { run, cluster, writers, checker } = stage;
  const leader = (await cluster.leader(random.pick([...checker.groups.keys()]))).id;
  const sources: readonly Source[] = ["node id", "node id", leader, leader, random.pick(cluster.nodes).id, "process"];
  writers.flaw = { way, source: random.pick(sources) };
  const useDiary: Step = (...step) => writers.step(...step);
  const steps = [useDiary, useDiary, stage.useMeter, ...workloads.map((each) => each.step.bind(each))];
  const load = new Load(
    run,
    cluster,
    steps.map((step): NamedStep => [NAME, step]),
    { ms: ROUND_MS },
  );
  const faults = run.disturb({ ms: ROUND_MS, clusters: [cluster] });
  await Promise.all([faults.then(() => load.end()), random.below(3) > 0 && resumeNowAndThen(run, stage, random)]);
}

async function resumeNowAndThen({ world }: ScenarioRun, stage: Stage, random: Random): Promise<void> {
  for (const endMs = world.nowMs + ROUND_MS; world.nowMs < endMs; stage.resume())
    await world.sleep(random.below(RESUME_PAUSE_MS));
}

async function recover(stage: Stage, reader: VirtualClient): Promise<void> {
  await awaitRecovery(stage.cluster);
  await stage.awaitEquality();
  await stage.resumeForGood();
  await stage.writers.verify(reader);
}

async function endStopped(stage: Stage, reader: VirtualClient): Promise<void> {
  const { run, cluster, writers } = stage;
  const client = cluster.connect();
  await writers.write(client, "timer", "nothing", CALL);
  await eventually(run.world, "D11", async () => {
    const code = await writers.write(client, "answer", "node id", CALL);
    return code === "MACHINE_STOPPED" ? "" : `the diary reads the id of each node, but its calls end with "${code}"`;
  });
  await Promise.all([stage.awaitEquality(), run.world.sleep(PLAIN_ALARM_MS)]);
  // The diary must learn of this end when it resumes.
  await client.close();
  await stage.checkService(reader);
  if (!stage.isStopped) run.fail("D11", "the diary has resumed without an operator");
}
