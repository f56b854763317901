import assert from "node:assert/strict";
import { test } from "node:test";
import { describeStandby } from "@quorate/placement";
import { sampleRows } from "../../abridged.ts";
import { VirtualCluster } from "../../../sim/src/world/virtual-cluster.ts";
import { startTwoSites, statusOf } from "./start.ts";

const CASES = [
  { mode: "protection", end: "losePower", rttMs: 150, sizes: [1, 3] },
  { mode: "availability", end: "kill", rttMs: 20, sizes: [3, 1] },
] as const;

for (const { mode, end, rttMs, sizes } of sampleRows(CASES)) {
  test(`with the defaults, locks and calls outlast an automatic failover: ${mode}, ${end}`, async (t) => {
    const sites = await startTwoSites(t, {
      mode,
      hasArbiter: true,
      rttMs,
      sizes,
      groups: 1,
      failoverAfterMs: "default",
    });
    const { world, cluster, east } = sites;
    // The primary ends at another moment between the renewals of each client.
    const holders = [];
    for (let count = 0; count < 8; count++) {
      const client = cluster.connect();
      holders.push({ client, held: await client.lock.acquire(`lock ${count}`) });
      await world.sleep(410);
    }
    for (const node of east) node[end]();
    await Promise.all(holders.flatMap(({ client }) => [client.kv.put("a", ""), client.keyspace("k").put("a", "")]));
    await world.sleep(6_000);
    assert.deepEqual(new Set(holders.map(({ held }) => held.state)), new Set(["held"]));
  });
}

test("only the command that allows automatic failovers sets the default wait, and the status warns of a longer one", async (t) => {
  const sites = await startTwoSites(t, {
    mode: "protection",
    hasArbiter: false,
    sizes: [1, 1],
    groups: 1,
    failoverAfterMs: "default",
  });
  const arbiter = new VirtualCluster(sites.world, { nodes: 1, cluster: "arbiter" });
  await arbiter.start();
  const waitAfter = async (change) => (await sites.operate((operator) => operator.set(change))).failoverAfterMs;
  const advice = async () => {
    await sites.operate((operator) => operator.until("the arbiter", ({ failsOverByItself }) => failsOverByItself));
    return describeStandby(await statusOf(sites)).join("\n");
  };
  assert.equal(await waitAfter({ arbiter: arbiter.endpoints[0] }), 4_000);
  assert.doesNotMatch(await advice(), /--failover-after/);
  assert.equal(await waitAfter({ failoverAfterMs: 10_000 }), 10_000);
  assert.equal(await waitAfter({ mode: "availability" }), 10_000);
  assert.match(await advice(), /may not outlast that wait.* --failover-after 4s/);
  assert.equal(await waitAfter({ failoverAfterMs: 0, mode: "performance" }), 0);
  assert.equal(await waitAfter({ mode: "protection" }), 0);
});
