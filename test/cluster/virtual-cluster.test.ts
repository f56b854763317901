import assert from "node:assert/strict";
import { test } from "node:test";
import { fromReducer, keyed } from "@quorate/machine";
import { startCluster } from "./virtual-cluster.ts";

const counter = keyed(
  fromReducer<number, number, number>({
    name: "counter",
    version: 1,
    initial: 0,
    apply: (sum, add) => [sum + add, sum + add],
  }),
);

test("a virtual cluster keeps acknowledged writes of all groups through a power loss of all nodes", async (t) => {
  const cluster = await startCluster(t, { machines: [counter], groups: 4 });
  const quorate = cluster.connect();
  await quorate.kv.put("a", "1");
  assert.equal(await quorate.keyed(counter).at("k").call(2), 2);
  for (const node of cluster.nodes) node.losePower();
  await Promise.all(cluster.nodes.map((node) => node.start()));
  assert.equal((await quorate.kv.get("a"))?.text, "1");
  assert.equal(await quorate.keyed(counter).at("k").call(3), 5);
});

test("the other nodes elect a leader while the first is isolated", async (t) => {
  const cluster = await startCluster(t);
  const first = await cluster.leader();
  const heal = cluster.world.isolate(first);
  const second = await cluster.leader(1, cluster.others(first));
  heal();
  await cluster.world.until(() => first.replica()!.state().leader === second.id);
});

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

test("a new node joins, a wiped one joins again, and a stopped one returns with other options", async (t) => {
  const cluster = await startCluster(t);
  await cluster.join();
  cluster.node(2).wipe();
  await cluster.join(cluster.node(2));
  await cluster.node(1).stop();
  await cluster.node(1).start({ zone: "b" });
  await cluster.connect().kv.put("a", "1");
  assert.equal((await cluster.leader()).replica()!.state().membership.members.voters.length, 4);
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
