/**
 * One part of a cluster with default limits is slow or stands still, while a client keeps calling.
 *
 * 1. The runs take turns with the stories in `stories.ts`, which judge the reports and the moves of leaders.
 * 2. Random faults follow, while the nodes still remember the story. Only the invariants of the log apply then.
 */
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { runDensePhase } from "../dense.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { Scenario } from "../scenario.ts";
import { CLUSTER_OPTIONS, Stage } from "./stage.ts";
import { STORIES } from "./stories.ts";

const FAULTS_MS = 1_500;

export const health: Scenario = {
  name: "health",
  steps: STEPS_BY_PROTOCOL.log,
  // Every name starts with this, so all limits keep their defaults.
  keeps: [""],
  gapMs: 200,
  events: Object.keys(STORIES),
  async run(run) {
    const cluster = await run.startCluster(CLUSTER_OPTIONS);
    await runDensePhase(run, cluster);
    const stories = Object.entries(STORIES);
    const [name, tell] = stories[run.plan.turn % stories.length]!;
    const stage = new Stage(run, cluster);
    await stage.open();
    await tell(stage);
    run.hit(name);
    await run.disturb({ ms: FAULTS_MS, clusters: [cluster] });
    stage.close();
    await awaitRecovery(cluster);
  },
};
