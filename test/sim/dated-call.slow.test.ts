import assert from "node:assert/strict";
import { test } from "node:test";
import { errorWithReason } from "@quorate/base";
import { attemptDated } from "../../sim/src/campaign/scenarios/workloads/dated-call.ts";
import { startCluster } from "../cluster/virtual-cluster.ts";

test("a missing date is excused only while the clocks disagree, and shortly after", async (t) => {
  const cluster = await startCluster(t, { nodes: 2 });
  const missing = errorWithReason("date-unknown", "the date is not known yet");
  const call = () => attemptDated(cluster, () => Promise.reject(missing));
  await assert.rejects(call(), missing);
  cluster.node(2).clocks.jumpWallClock(3_000);
  assert.equal((await call()).outcome, "not-applied");
  await cluster.world.sleep(10_000);
  cluster.node(2).clocks.jumpWallClock(-3_000);
  await cluster.world.sleep(1_000);
  assert.equal((await call()).outcome, "not-applied");
  await cluster.world.sleep(5_000);
  await assert.rejects(call(), missing);
});
