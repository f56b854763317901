import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "./virtual-cluster.ts";

test("a write waits for held messages, and for the delay of its links", async (t) => {
  const cluster = await startCluster(t);
  const { world } = cluster;
  const quorate = cluster.connect();
  await quorate.kv.put("a", "0");
  const leader = await cluster.leader();
  const held = world.hold((packet) => packet.kind === "peer" && packet.to === leader);
  const answeredMs = quorate.kv.put("a", "1").then(() => world.nowMs);
  await world.until(() => held.packets.length >= 2);
  await world.sleep(100);
  const releasedMs = world.nowMs;
  held.end();
  assert.ok((await answeredMs) >= releasedMs);
  world.delay(quorate, cluster.nodes, 40);
  const sentMs = world.nowMs;
  await quorate.kv.put("a", "2");
  assert.ok(world.nowMs - sentMs >= 80);
});

test("a node reaches another cluster of its world", async (t) => {
  const east = await startCluster(t, { cluster: "east", nodes: 1 });
  const names: string[] = [];
  const events = { opened: ({ cluster }) => names.push(cluster), received() {}, closed() {} };
  await startCluster(t, {
    cluster: "west",
    nodes: 1,
    world: east.world,
    perNode: ({ createDial }) => {
      createDial()(east.node(1).endpoint, events);
      return {};
    },
  });
  assert.deepEqual(names, ["east"]);
});

test("a condition that never holds fails, and names itself", async (t) => {
  const { world } = await startCluster(t, { nodes: 1 });
  await assert.rejects(
    world.until(() => world.nowMs < 0, 500),
    /not true within 500 virtual ms.*nowMs < 0/u,
  );
});
