import assert from "node:assert/strict";
import { test } from "node:test";
import { upgrade } from "../../../sim/src/faults/rolling-restart.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

test("a rolling restart that has ended early starts no node later", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const node = cluster.node(1);
  const fault = { kind: "upgrade", gapMs: 0, forMs: 1_000, node: 0, peer: 0, randomBits: 0 };
  const end = upgrade.strike({ cluster, fault });
  await cluster.world.sleep(1);
  assert.ok(node.process === null, "the fault has killed the node");
  end();
  assert.ok(node.process !== null, "its end starts the node");
  node.losePower();
  await cluster.world.sleep(fault.forMs);
  assert.ok(node.process === null, "the node stays down");
});
