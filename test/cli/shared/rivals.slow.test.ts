import assert from "node:assert/strict";
import { test } from "node:test";
import { explainRivalClusters } from "../../../packages/cluster/src/admin/rivals.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

test("status tells a cluster from one that an emptied node has formed under the same name", async (t) => {
  const cluster = await startCluster(t, { nodes: 3 });
  const explain = () =>
    explainRivalClusters([
      ...cluster.nodes.map(({ endpoint, assembled }) => ({ endpoint, ...assembled.status() })),
      { endpoint: "ws://unreachable:7401", node: 4 },
    ]);
  assert.equal(explain(), "");
  const emptied = cluster.node(3);
  emptied.wipe();
  cluster.world.isolate(emptied);
  await emptied.start({ initialNodes: [3] });
  assert.match(explain(), /2 clusters .* at ws:..test-1:7401, ws:..test-2:7401; id \w+ at ws:..test-3:7401\./);
});
