import assert from "node:assert/strict";
import { test } from "node:test";
import { connectFrom } from "@quorate/sdk";
import { startCluster } from "../cluster/virtual-cluster.ts";

const tokenOf = (app: string): string => `quorate_${"x".repeat(43)}.${app}`;

test("a transaction finds its idempotency key under any later token", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  let token = tokenOf("shop");
  const end = cluster.connect();
  // The virtual nodes take no tokens.
  const createDial = () => cluster.world.createDial(end, end.process);
  const q = connectFrom(
    { clock: end.process.clock, createDial, seed: 7, owner: "", staysAtOneNode: false },
    { endpoints: cluster.endpoints, token: async () => token, onWarning: () => undefined },
  );
  assert.equal(await q.transact(() => "first", { idempotencyKey: "k", request: "r" }), "first");
  assert.notEqual(await q.keyspace("quorate.once.shop").get("k"), null);
  token = tokenOf("blog");
  cluster.world.resetConnections(end);
  await q.kv.put("a", "1");
  assert.equal(await q.transact(() => "second", { idempotencyKey: "k", request: "r" }), "first");
});
