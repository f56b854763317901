import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster, type VirtualCluster } from "./virtual-cluster.ts";

const killLeader = async (cluster: VirtualCluster) => (await cluster.leader()).kill();
const transfer = async (cluster: VirtualCluster) =>
  cluster.changeMembers("transfer", cluster.others(await cluster.leader())[0]!);

for (const { what, disturb, staysAtOneNode } of [
  { what: "the death of the leader", disturb: killLeader, staysAtOneNode: false },
  { what: "a transfer", disturb: transfer, staysAtOneNode: false },
  { what: "a transfer behind a relay", disturb: transfer, staysAtOneNode: true },
]) {
  test(`writes that are not awaited keep their order through ${what}`, async (t) => {
    const cluster = await startCluster(t);
    const { world } = cluster;
    const quorate = cluster.connect({ staysAtOneNode });
    await quorate.kv.put("a", "");
    // Writes are then on their way at the moment of each refusal, and of the election.
    world.delay(quorate, cluster.nodes, 40);
    world.delay(cluster.node(1), cluster.others(cluster.node(1)), 5);
    const disturbed = world.sleep(50).then(() => disturb(cluster));
    const writes = [];
    for (let count = 0; count < 150; count++) {
      writes.push(quorate.kv.put("a", `${count}`));
      await world.sleep(3);
    }
    await disturbed;
    const revisions = (await Promise.all(writes)).map(({ revision }) => revision);
    assert.equal(new Set(revisions).size, writes.length);
    assert.deepEqual(
      revisions.filter((revision, index) => revision < revisions[index - 1]),
      [],
    );
  });
}
