import assert from "node:assert/strict";
import { test } from "node:test";
import { oncePer, whileLeader } from "../../../packages/sdk/src/recipes/index.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

const HOLD_MS_MAX = 20_000;
const RECIPES = {
  whileLeader: (q, work, options) => whileLeader(q, "job", work, options),
  oncePer: (q, work, options) => oncePer(q, "job", 3_600_000, work, options),
  schedule: (q, work, options) => q.schedule("job", { cron: "* * * * *", timeZone: "UTC", ...options }, work),
};

for (const [name, start] of Object.entries(RECIPES))
  test(`${name} aborts a function that hangs beyond holdMsMax, and another process takes over`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, groups: 1 });
    const { world } = cluster;
    const hung = await new Promise<AbortSignal>((resolve, reject) => {
      const hang = (signal) => new Promise(() => resolve(signal));
      start(cluster.connect(), hang, { holdMsMax: HOLD_MS_MAX }).catch(reject);
    });
    await world.sleep(HOLD_MS_MAX - 1_000);
    assert.ok(!hung.aborted);
    await world.sleep(3_000);
    assert.equal(hung.reason.reason, "lock-held-too-long");

    const stop = new AbortController();
    const rival = start(cluster.connect(), () => stop.abort(), { signal: stop.signal });
    await world.until(() => stop.signal.aborted, 1_000);
    await rival;
  });
