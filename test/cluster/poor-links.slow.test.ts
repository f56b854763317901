import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster, type VirtualNode } from "./virtual-cluster.ts";

const VALUE = new Uint8Array(60_000).fill(1);
const appliedTo = (node: VirtualNode): number => node.replica()?.status().appliedTo ?? 0;

test("a client that loses the leader keeps its lock, calls and watches through a follower, and returns", async (t) => {
  const cluster = await startCluster(t);
  const { world } = cluster;
  const client = cluster.connect();
  const held = await client.lock.acquire("lock");
  const watch = client.kv.watch({ key: "count" });
  await watch.started();
  const leader = await cluster.leader();
  const heal = world.cut(client, leader);
  await client.kv.increment("count", 1, { timeoutMs: 2_000 });
  assert.equal((await watch[Symbol.asyncIterator]().next()).done, false);
  await world.sleep(15_000);
  assert.equal(held.signal.aborted, false);
  heal();
  await world.sleep(15_000);
  const calls = world.record(
    (packet) => packet.kind === "request" && packet.from === client && packet.frame.kind === "call",
  );
  await client.kv.increment("count");
  assert.ok(calls.packets.at(-1)!.to === leader, "the call goes to the leader");
  assert.equal((await client.kv.get("count"))?.text, "2");
});

for (const staysAtOneNode of [false, true]) {
  test(`new clients that reach only one of five nodes can write (staysAtOneNode: ${staysAtOneNode})`, async (t) => {
    const cluster = await startCluster(t, { nodes: 5 });
    for (const reached of cluster.nodes) {
      const client = cluster.connect({ staysAtOneNode });
      cluster.world.cut(client, cluster.others(reached));
      await client.kv.increment("count", 1, { timeoutMs: 3_000 });
    }
    assert.equal((await cluster.connect().kv.get("count"))?.text, "5");
  });
}

test("when a client returns to the leader, its calls do not overtake the relayed ones", async (t) => {
  const cluster = await startCluster(t);
  const { world } = cluster;
  const client = cluster.connect();
  const leader = await cluster.leader();
  await client.kv.put("key", "direct");
  world.delay(leader, cluster.others(leader), 60);
  const heal = world.cut(client, leader);
  await client.kv.put("key", "relayed");
  heal();
  const calls = world.record(({ kind, from, frame }) => kind === "request" && from === client && frame.kind === "call");
  const puts = [];
  for (; puts.length < 150; await world.sleep(20)) puts.push(client.kv.put("key", "next"));
  const revisions = (await Promise.all(puts)).map(({ revision }) => revision);
  assert.ok(
    revisions.every((revision, index) => index === 0 || revision > revisions[index - 1]),
    "in order",
  );
  assert.ok(calls.packets[0].to !== leader, "the first call is relayed");
  assert.ok(calls.packets.at(-1).to === leader, "the last one is not");
});

test("the death of the leader is no reason for a relay", async (t) => {
  const cluster = await startCluster(t);
  const client = cluster.connect();
  await client.kv.put("key", "before");
  const relayed = cluster.world.record(({ from, frame }) => from === client && frame.passOn === true);
  (await cluster.leader()).kill();
  await client.kv.put("key", "after");
  assert.equal(relayed.packets.length, 0);
});

test("a client finds the one follower that reaches the leader", async (t) => {
  const cluster = await startCluster(t);
  const leader = await cluster.leader();
  const [cutOff] = cluster.others(leader);
  const client = cluster.connect({ endpoints: [cutOff.endpoint] });
  cluster.world.cut([client, cutOff], leader, { isOneWay: true });
  for (let count = 0; count < 3; count++) await client.kv.increment("count", 1, { timeoutMs: 3_000 });
  assert.equal((await client.kv.get("count"))?.text, "3");
});

test("a value that takes 40 s each way travels once, and its client keeps its lock", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const client = cluster.connect();
  const held = await client.lock.acquire("lock");
  cluster.network.limitBandwidth(client.address, VALUE.length / 40_000);
  await client.kv.put("large", VALUE, { timeoutMs: 42_000 });
  assert.deepEqual((await client.kv.get("large", { timeoutMs: 42_000 }))?.value, VALUE);
  assert.equal(held.signal.aborted, false);
  await cluster.world.until(() => client.sockets.size === 1, 2_000);
});

test("a client that only listens keeps its connection while an event takes 40 s", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const client = cluster.connect();
  const watch = client.kv.watch({ key: "large" });
  await watch.started();
  const [socket] = client.sockets;
  cluster.network.limitBandwidth(client.address, VALUE.length / 40_000);
  await cluster.connect().kv.put("large", VALUE);
  await watch[Symbol.asyncIterator]().next();
  await cluster.world.sleep(1_000);
  assert.ok(client.sockets.has(socket));
});

test("a connection that stops in the middle of a reply is given up", async (t) => {
  const cluster = await startCluster(t);
  const client = cluster.connect();
  await client.kv.put("large", VALUE);
  cluster.network.limitBandwidth(client.address, VALUE.length / 5_000);
  const read = client.kv.get("large");
  await cluster.world.sleep(2_000);
  cluster.world.cut(client, await cluster.leader());
  assert.deepEqual((await read)?.value, VALUE);
});

test("a follower relays and stores a value that takes 6 s on its link to the leader", async (t) => {
  const cluster = await startCluster(t);
  const leader = await cluster.leader();
  const [relay] = cluster.others(leader);
  const client = cluster.connect({ endpoints: [relay.endpoint], staysAtEndpoints: true });
  await client.kv.put("small", "");
  cluster.network.limitDirection(relay.address, leader.address, VALUE.length / 6_000);
  await client.kv.put("large", VALUE, { timeoutMs: 7_000 });
  cluster.network.limitDirection(leader.address, relay.address, VALUE.length / 6_000);
  await cluster.connect().kv.put("second", VALUE);
  const slot = appliedTo(leader);
  await cluster.world.until(() => appliedTo(relay) >= slot, 8_000);
});

for (const { what, roundTripMs, jitterMs, engineLimits, limits = {} } of [
  { what: "300 ms away", roundTripMs: 300, jitterMs: 0, engineLimits: {} },
  {
    what: "whose disk takes one entry at a time",
    roundTripMs: 300,
    jitterMs: 0,
    engineLimits: {},
    limits: { unwrittenBytesMax: 1 },
  },
  { what: "on a link with jitter", roundTripMs: 300, jitterMs: 100, engineLimits: {} },
  {
    what: "600 ms away, with one entry in each message",
    roundTripMs: 600,
    jitterMs: 0,
    engineLimits: { messageEntriesMax: 1 },
  },
]) {
  test(`a follower ${what} fetches 200 entries within 25 round trips`, async (t) => {
    const cluster = await startCluster(t, {
      electionTimeoutMs: 2 * roundTripMs,
      limits: { supplyBytesPerTurn: 1, ...limits },
      engineLimits,
    });
    const leader = await cluster.leader();
    const [far] = cluster.others(leader);
    const client = cluster.connect();
    far.kill();
    for (let count = 0; count < 200; count++) await client.kv.put("key", "missed");
    cluster.world.delay(far, cluster.others(far), roundTripMs / 2);
    const quiet = { loss: 0, duplication: 0, reorderMs: 0, shutFraction: 0, flapIntervalMs: 1, damagedFraction: 0 };
    cluster.network.disturb({ ...quiet, delayMs: jitterMs });
    const slot = appliedTo(leader);
    await far.start();
    await cluster.world.until(() => appliedTo(far) >= slot, 25 * (roundTripMs + jitterMs));
  });
}
