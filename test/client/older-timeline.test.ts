import assert from "node:assert/strict";
import { test } from "node:test";
import { endpointOf, NO_BYTES, scriptedClient, track } from "./scripted-nodes.ts";

const timeline = (number, clusterId = 5) => ({ kind: "timeline", clusterId, number });

/** Node 1 leads in timeline 0. The client has a session there, and is connected to node 2 as well. */
async function beforeFailover() {
  const world = scriptedClient();
  const [old, next] = [await world.connect(1), await world.connect(2)];
  for (const connection of [old, next]) connection.tell(timeline(0)).report({ 1: 1 });
  void world.client.session();
  old.grantSession();
  const announce = async (connection) => {
    connection.tell(timeline(1)).report({ 1: 2 });
    await world.clock.settle();
  };
  return { ...world, old, next, announce };
}

/** Node 1 runs the failover, and node 2 has named the new timeline first. */
async function duringFailover(timeoutMs = 60_000) {
  const world = await beforeFailover();
  const failover = track(world.client.askNode(endpointOf(1), "failover", NO_BYTES, { timeoutMs }));
  await world.clock.settle();
  await world.announce(world.next);
  return { ...world, failover };
}

const requestsAt = ({ frames }) => frames.filter(({ kind }) => kind !== "ping" && kind !== "cancel").length;

test("a client leaves a node of an older timeline, and sends its open call to a node of the new one", async () => {
  const { client, old, next, announce } = await beforeFailover();
  track(client.call("kv", NO_BYTES));
  await announce(next);
  assert.ok(old.isClosed);
  assert.equal(next.last("call").number, old.last("call").number);
  assert.equal(client.endpoints()[0]!.why, "a failover has left it behind");
});

test("the timelines of a restored cluster are not compared with those of the original", async () => {
  const { clock, old, next } = await beforeFailover();
  next.tell(timeline(3, 6)).report({ 1: 2 });
  await clock.settle();
  assert.deepEqual([old.isClosed, next.isClosed], [false, false]);
});

test("while a failover awaits its answer, no new request goes to its node of the older timeline", async () => {
  const { clock, client, old, next, failover } = await duringFailover();
  const before = requestsAt(old);
  // Neither a pong nor another report of the old timeline makes the node usable again.
  await clock.pass(1500);
  old.tell(timeline(0)).report({ 1: 1 });
  await clock.pass(1500);
  track(client.call("kv", NO_BYTES));
  track(client.read("kv", NO_BYTES, { level: "stale" }));
  track(
    client
      .watch("kv", () => NO_BYTES)
      [Symbol.asyncIterator]()
      .next(),
  );
  track(client.askNode(null, "load", NO_BYTES));
  track(client.read("kv", NO_BYTES, { level: "stale", at: 1 }));
  track(client.status(endpointOf(1)));
  await clock.settle();
  next.refuse(next.last("call"), "NO_LEADER", { leader: 1 });
  await clock.pass(100);
  assert.equal(requestsAt(old), before);
  assert.deepEqual(
    ["call", "read", "watch", "node-request"].map((kind) => next.sent(kind).length),
    [2, 1, 1, 1],
  );
  old.reply(old.last("node-request"), Uint8Array.of(9));
  await clock.pass(1000);
  assert.deepEqual(failover.value, Uint8Array.of(9));
  assert.ok(old.isClosed);
  assert.equal(requestsAt(old), before);
});

test("while a failover awaits its answer, the old primary's reply to an earlier call is ignored", async () => {
  const { clock, client, old, next, announce } = await beforeFailover();
  track(client.askNode(endpointOf(1), "failover", NO_BYTES));
  const call = track(client.call("kv", NO_BYTES));
  await clock.settle();
  await announce(next);
  old.reply(old.last("call"), Uint8Array.of(1));
  next.reply(next.last("call"), Uint8Array.of(2));
  await clock.settle();
  assert.deepEqual([old.isClosed, call.value.bytes], [false, Uint8Array.of(2)]);
});

test("the node that runs a failover gets requests again once it names the new timeline", async () => {
  const { client, old, next, announce } = await duringFailover();
  track(client.read("kv", NO_BYTES, { level: "stale", at: 1 }));
  await announce(old);
  next.end();
  track(client.call("kv", NO_BYTES));
  assert.deepEqual([old.isClosed, old.sent("read").length, old.sent("call").length], [false, 1, 1]);
});

test("the client leaves the node of an older timeline once nobody waits for the failover's answer", async () => {
  const { clock, old, failover } = await duringFailover(500);
  await clock.pass(1500);
  assert.deepEqual([failover.state, old.isClosed], ["DEADLINE unknown", true]);
});

test("only a request that may change something at a named node keeps a connection to an older timeline", async () => {
  for (const ask of [(client) => client.status(endpointOf(1)), (client) => client.askNode(null, "load", NO_BYTES)]) {
    const { clock, client, old, next, announce } = await beforeFailover();
    track(ask(client));
    await clock.settle();
    await announce(next);
    assert.ok(old.isClosed);
  }
});
