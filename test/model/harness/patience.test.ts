import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { Patience } from "./patience.ts";
import type { Run } from "./run.ts";
import { classOfError } from "./time-bounds.ts";

test("time is not calm while a connection waits for a retransmission, but it is afterwards", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const { world } = cluster;
  const client = cluster.connect();
  await client.kv.put("key", "first");
  const failures: string[] = [];
  const spawn = (work: Promise<unknown>) =>
    void work.catch((error) => failures.push(`${classOfError(error)}: ${error.message}`));
  const run = { world, cluster, callers: [{ client }], startCount: 1, troubledUntilMs: -Infinity, spawn };
  const patience = new Patience(run as unknown as Run);

  const heal = world.cut(client, cluster.nodes, { isOneWay: true });
  let isAnswered = false;
  const writing = client.kv.put("key", "second").then(() => (isAnswered = true));
  await world.sleep(1_500);
  heal();
  patience.expect(client, "the write is answered", () => isAnswered);
  await world.sleep(1_000);
  assert.equal(isAnswered, false, "the retransmission is still due");
  await writing;
  assert.deepEqual(failures, []);

  patience.expect(client, "the impossible happens", () => false);
  await world.sleep(600);
  assert.match(failures.join(), /^time: .*the impossible happens/u);
});
