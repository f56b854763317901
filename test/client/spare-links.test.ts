import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { clientWithSession, NO_BYTES, scriptedClient, track } from "./scripted-nodes.ts";

const { pingMs, hedgeMs, overdueMs, silenceMs } = CLIENT_LIMITS;
const BEHIND_BALANCER = { staysAtEndpoints: true, staysAtOneNode: true };

test("while an endpoint does not answer a dial, it is dialled again, and the first answer ends the other spares", async () => {
  const { nodes, clock, client } = scriptedClient(BEHIND_BALANCER);
  const read = track(client.read("kv", NO_BYTES));
  await clock.pass(pingMs - 1);
  assert.equal(nodes.connections.length, 1, "a distant node gets time for its handshake");
  await clock.pass(2 * hedgeMs + 1);
  const [, second, third, fourth] = nodes.connections;
  assert.equal(client.endpoints().length, 1, "the spares get no rows of their own");
  third.open().report({ 1: 1 });
  await clock.settle();
  third.reply(third.last("read"));
  await clock.settle();
  assert.deepEqual([read.state, second.isClosed, fourth.isClosed], ["done", true, true]);
  await clock.pass(pingMs);
  assert.equal(nodes.connections.length, 4);
});

test("a call leaves a silent connection for a further one to the same endpoint, long before the first is closed", async () => {
  const { nodes, clock, node, call } = await clientWithSession(BEHIND_BALANCER);
  node.answersPings = false;
  const result = call();
  await clock.pass(pingMs + 2 * overdueMs);
  const spare = nodes.connections[1].open().report({ 1: 1 });
  await clock.settle();
  spare.reply(spare.last("call"));
  await clock.settle();
  assert.deepEqual([result.state, node.isClosed], ["done", false]);
});

test("the spares are limited, and are forgotten when their connections end", async () => {
  const { nodes, clock, client } = scriptedClient(BEHIND_BALANCER);
  const controller = new AbortController();
  track(client.read("kv", NO_BYTES, { timeoutMs: 0, signal: controller.signal }));
  await clock.pass(20_000);
  assert.equal(nodes.connections.length, 9);
  controller.abort();
  for (const connection of nodes.connections) connection.end();
  await clock.settle();
  assert.ok(client.endpoints().length <= 2);
});

for (const { what, options, addresses } of [
  { what: "an address that a node reports as its own", options: {}, addresses: [1, 2] },
  { what: "a cluster of one node", options: BEHIND_BALANCER, addresses: [3] },
]) {
  test(`${what} gets no spares`, async () => {
    const { nodes, clock, client } = scriptedClient(options);
    track(client.read("kv", NO_BYTES));
    await clock.settle();
    nodes.at(1).open(addresses).report({ 1: 1 });
    await clock.pass(silenceMs - overdueMs);
    assert.equal(nodes.dialled.filter((node) => node === 1).length, 1);
  });
}
