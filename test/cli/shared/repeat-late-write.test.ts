import assert from "node:assert/strict";
import { test } from "node:test";
import { repeatLateWrite } from "../../../packages/cli/src/shared/repeat-late-write.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

test("a late write is repeated only if the cluster answers, and its first copy cannot follow a later write", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const q = cluster.connect();
  const orders = q.keyspace("orders");
  await orders.put("key", "");
  let tries = 0;
  const write = (value: string) =>
    repeatLateWrite(q, 500, () => (tries++, orders.put("key", value, { timeoutMs: 500 })));
  const late = cluster.world.hold(
    (packet) => packet.kind === "request" && packet.frame.kind === "call" && late.packets.length === 0,
  );
  await write("first");
  await write("second");
  late.end();
  await cluster.world.sleep(100);
  assert.deepEqual({ tries, text: (await orders.get("key"))?.text }, { tries: 3, text: "second" });

  tries = 0;
  cluster.node(1).losePower();
  await assert.rejects(write("third"), { code: "DEADLINE", outcome: "unknown" });
  assert.equal(tries, 1);
});
