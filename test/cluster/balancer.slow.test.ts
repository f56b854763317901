import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleRows } from "../abridged.ts";
import { startCluster, type VirtualCluster, type VirtualNode } from "./virtual-cluster.ts";

const HOLDERS = 30;
/** The holders begin within one interval of renewals, so that the failure meets them in every phase. */
const RENEWAL_MS = 3_300;
/** Longer than a session lives. */
const OUTAGE_MS = 14_000;

const vanish = (_: VirtualCluster, node: VirtualNode): void => node.losePower();
const cutOff = (cluster: VirtualCluster, node: VirtualNode): void => void cluster.world.cut(node, cluster.others(node));

for (const { what, isLeader, fail } of sampleRows(
  [
    { what: "a follower's machine vanishes", isLeader: false, fail: vanish },
    { what: "the leader's machine vanishes", isLeader: true, fail: vanish },
    { what: "a follower is cut off from its peers", isLeader: false, fail: cutOff },
  ],
  2,
)) {
  test(`clients behind a balancer keep their locks when ${what}`, async (t) => {
    const cluster = await startCluster(t);
    const { world } = cluster;
    const balancer = world.addBalancer(cluster.nodes, { checkMs: 5_000 });
    const signals: AbortSignal[] = [];
    for (let index = 0; index < HOLDERS; index++) {
      const client = cluster.connect({ endpoints: [balancer.endpoint], staysAtEndpoints: true });
      signals.push((await client.lock.acquire(`lock ${index}`)).signal);
      await world.sleep(RENEWAL_MS / HOLDERS);
    }
    const leader = await cluster.leader();
    const failed = isLeader ? leader : cluster.others(leader)[0]!;
    fail(cluster, failed);
    await world.sleep(OUTAGE_MS);
    assert.equal(signals.filter(({ aborted }) => aborted).length, 0, "lost locks");
  });
}

test("a balancer gives a vanished machine its share until three checks have failed, and takes it back later", async (t) => {
  const cluster = await startCluster(t);
  const { world } = cluster;
  await world.until(() => cluster.nodes.every((node) => node.replica()!.state().leader !== 0));
  const balancer = world.addBalancer(cluster.nodes, { checkMs: 1_000 });
  const vanished = cluster.others(await cluster.leader())[0]!;
  const getsShare = (): boolean => cluster.nodes.map(() => balancer.choose(balancer)).includes(vanished);
  vanished.losePower();
  await world.sleep(2_500);
  assert.equal(getsShare(), true);
  await world.sleep(1_000);
  assert.equal(getsShare(), false);
  await vanished.start();
  await world.until(getsShare);
});
