/** Histories must not keep a node short of space, or make it wait for checkpoints that regain nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "../virtual-cluster.ts";

async function start(t) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1, limitMs: 120_000 });
  const files = cluster.connect().keyspace("files");
  let count = 1_000;
  const putMany = (text: string) => Promise.all(Array.from({ length: 100 }, () => files.put(`${count++}`, text)));
  await putMany("x");
  const node = cluster.nodes[0]!;
  return { world: cluster.world, node, replica: node.replicas.at(-1)!, putMany };
}

test("a checkpoint leaves nothing unsaved, although a history of small values is larger in memory than on disk", async (t) => {
  const { world, replica } = await start(t);
  const slot = replica.appliedTo;
  replica.requestCheckpoint(slot, "disk-full");
  await world.until(() => replica.state().checkpointTo === slot);
  assert.ok(replica.histories[0]!.bytes > 0);
  assert.ok(replica.store.unsavedBytes <= 0, `${replica.store.unsavedBytes} bytes count as unsaved`);
});
