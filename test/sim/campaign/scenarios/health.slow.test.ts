import assert from "node:assert/strict";
import { test } from "node:test";
import { caseOf, namedPlanOf } from "../../../../sim/src/campaign/scenarios/draw.ts";
import { CLUSTER_OPTIONS, Stage } from "../../../../sim/src/campaign/scenarios/health/stage.ts";
import { STORIES } from "../../../../sim/src/campaign/scenarios/health/stories.ts";
import { runScenario } from "../../../../sim/src/campaign/scenarios/scenario.ts";

for (const [seed, story] of Object.keys(STORIES).entries())
  test(`reports and leaders follow the progress of the nodes, with ${story}`, async () => {
    const { config } = caseOf(seed, namedPlanOf("health", seed));
    const tell = async (run) => {
      const stage = new Stage(run, await run.startCluster(CLUSTER_OPTIONS));
      await stage.open();
      await STORIES[story](stage);
    };
    const { violation } = await runScenario({ run: tell }, { ...config, wire: false }, seed, []);
    assert.equal(violation, null);
  });
