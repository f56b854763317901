import assert from "node:assert/strict";
import { test } from "node:test";
import { guardOptionsOf } from "../../sim/src/world/tokens-file.ts";
import { createCluster } from "../cluster/virtual-cluster.ts";

test("a client that every node refuses learns that from a keyspace too, and not only from kv", async (t) => {
  const cluster = createCluster(t, { perNode: (process) => guardOptionsOf(cluster, process, []) });
  await cluster.start();
  const q = cluster.connect({ token: "unknown" });
  for (const store of [q.kv, q.keyspace("orders")])
    await assert.rejects(store.get("a"), ({ code, detail }) => code === "DENIED" && detail.refused === "client");
});
