import { eventually } from "../../../world/facts/patience.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import type { NodeOptions } from "../../../world/node-options.ts";
import { DENSE_KEY, runDensePhase } from "../dense.ts";
import { checkNoneDiverged } from "../divergence.ts";
import { pickTurns } from "../../../world/facts/random.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { boxes, sweepOften, useBoxes } from "./boxes.ts";
import type { Desk } from "./desk.ts";
import { JOBS } from "./jobs.ts";
import { split } from "./range-jobs.ts";
import { useTwins } from "./twins.ts";

const FAULTS_MS = 2_000;
const JOB_COUNT = 3;
/** The applications stop if a job takes longer than this. */
const JOB_LOAD_MS = 20_000;
/** Sessions outlast every fault, so that no outcome is unknown. */
const CLIENT = { sessionTtlMs: 300_000 };

/** An operator services a cluster, and does each job twice, while applications use the cluster. */
export const service: Scenario = {
  name: "service",
  needsSockets: true,
  steps: [...STEPS_BY_PROTOCOL.log, "reserve", "decide", "resolve"],
  // Its jobs set the clocks themselves, and its applications need every outcome.
  excludes: ["wall-jump", "clock-drift", "time-jump", "session-end", "final-error"],
  // The twins need equal limits, and a release that drops an old version needs the last checkpoint of the one before.
  // Small disks need checkpoints that keep up with the log, and merges that drop replaced rows.
  keeps: [
    "log.closeMsMax",
    "sessions.callTtlMs",
    "kv.",
    "keyspace.",
    "snapshot.chunkBytes",
    "rows.mergeFactor",
    "rows.deadShareMax",
  ],
  gapMs: 200,
  events: Object.keys(JOBS),
  async run(run) {
    const random = run.random("operator");
    const state = { fullNodes: new Set<number>(), version: 1, changes: new Map<number, NodeOptions>() };
    const cluster = await run.startCluster({
      upgradesAutomatically: false,
      repairAfterMs: 1_000,
      ownSessionTtlMs: 3_000,
      limits: { checkpointEntries: random.pick([20, 20, 1000]), logBytesMax: random.pick([1, 2 ** 30]) },
      perNode: ({ id, clock }) => {
        const rooms = boxes(state.version);
        sweepOften(run, clock, rooms.keyMemory!);
        return { machines: [rooms], isMemoryFull: () => state.fullNodes.has(id), ...state.changes.get(id) };
      },
    });
    const desk: Desk = Object.assign(state, { run, cluster, random, admin: cluster.connect(CLIENT) });
    await runDensePhase(run, cluster);
    // The twins must begin with the same keys.
    await desk.admin.kv.delete(DENSE_KEY);
    let isOver = false;
    const load = Promise.all([useTwins, useBoxes].map((use) => use(run, cluster.connect(CLIENT), () => isOver)));
    const hasLoadEnded = watchEnd(run, load);
    await split(desk);
    await run.disturb({ ms: FAULTS_MS, clusters: [cluster] });
    await awaitRecovery(cluster);
    const names = pickTurns(run.plan.turn, random, Object.keys(JOBS), JOB_COUNT);
    for (const name of [...names, ...names]) {
      const beganMs = run.world.nowMs;
      const job = JOBS[name]!(desk).then((problem) => problem && run.fail("V12", `${name}: ${problem}`));
      const isDone = watchEnd(run, job);
      await eventually(
        run.world,
        "V12",
        () => {
          isOver ||= run.world.nowMs - beganMs > JOB_LOAD_MS;
          return isDone() ? "" : `${name} has not ended`;
        },
        { pollMs: 10 },
      );
      run.hit(name);
    }
    isOver = true;
    await eventually(run.world, "K1", () => (hasLoadEnded() ? "" : "the applications do not end"));
    checkNoneDiverged(run, cluster, "V11");
  },
};

/** Lets `work` continue in the background. Returns a function that tells whether it has ended. */
function watchEnd(run: ScenarioRun, work: Promise<unknown>): () => boolean {
  let hasEnded = false;
  run.spawn(work.then(() => (hasEnded = true)));
  return () => hasEnded;
}
