import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS, lastRaiseCodec } from "@quorate/client";
import {
  clientWithSession,
  endpointOf,
  NO_BYTES,
  scriptedClient,
  type ScriptedConnection,
  track,
} from "./scripted-nodes.ts";

const [OWN, OTHER] = [0xa, 0xb];
const RESTORED_REVISION = 1.8e15;
const [TUNNEL, REPORTED] = [1, 2];

/** No cluster has had a raise. Each cluster but the client's own was restored. */
function answerRequests(connection: ScriptedConnection, clusterId: number): void {
  const revision = clusterId === OWN ? 1 : RESTORED_REVISION;
  for (const frame of connection.sent("read")) connection.reply(frame, Uint8Array.of(clusterId), revision);
  for (const frame of connection.sent("node-request")) connection.reply(frame, lastRaiseCodec.encode([0, 0]));
}

/** The client's tunnel has broken. Each connection reaches the cluster that `clusters` has for its address, or is refused. */
async function breakTunnel() {
  const warnings: string[] = [];
  const { nodes, clock, client } = scriptedClient({ onWarning: (message) => warnings.push(message) });
  const clusters = new Map([[TUNNEL, OWN]]);
  const seen = new Set();
  /** Returns how the read ends, and who has answered it. */
  async function read(): Promise<string> {
    const result = track(client.read("kv", NO_BYTES, { timeoutMs: 2 * CLIENT_LIMITS.silenceMs }));
    while (result.state === "pending") {
      await clock.pass(20);
      for (const connection of nodes.connections.filter(({ isClosed }) => !isClosed)) {
        const clusterId = clusters.get(connection.node);
        if (clusterId === undefined) connection.end();
        else if (seen.has(connection)) answerRequests(connection, clusterId);
        else {
          seen.add(connection);
          connection.answersPings = true;
          connection.open([REPORTED]).tell({ kind: "cluster", clusterId }).report({ 1: connection.node });
        }
      }
    }
    return result.value?.bytes[0].toString(16) ?? result.state;
  }
  assert.equal(await read(), "a");
  clusters.delete(TUNNEL);
  clusters.set(REPORTED, OTHER);
  return { clusters, read, warnings };
}

test("another cluster at a reported address counts as no answer, until the client's own is back", async () => {
  const { clusters, read, warnings } = await breakTunnel();
  assert.match(await read(), /^(?:NO_REPLICA|DEADLINE) not-applied$/u);
  clusters.set(TUNNEL, OWN);
  assert.equal(await read(), "a");
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]!, new RegExp(`refuses cluster b at ${endpointOf(REPORTED)}.*not one of the endpoints`, "u"));
});

for (const { what, clusterId } of [
  { what: "it has first met at a reported address", clusterId: OTHER },
  { what: "differs from the one at a reported address", clusterId: 0xc },
]) {
  test(`at its endpoint, a client accepts a restored cluster that ${what}`, async () => {
    const { clusters, read } = await breakTunnel();
    await read();
    clusters.set(TUNNEL, clusterId);
    assert.equal(await read(), clusterId.toString(16));
  });
}

test("a new client whose tunnel breaks after the hello waits for its own cluster", async () => {
  const { nodes, clock, client } = scriptedClient();
  const read = track(client.read("kv", NO_BYTES, { timeoutMs: 0 }));
  await clock.settle();
  nodes.at(TUNNEL).open([REPORTED]).end();
  await clock.pass(20);
  const other = nodes.at(REPORTED).open([REPORTED]).tell({ kind: "cluster", clusterId: OTHER }).report({ 1: REPORTED });
  other.answersPings = true;
  await clock.pass(3 * CLIENT_LIMITS.hedgeMs);
  for (const frame of other.sent("read")) other.reply(frame, Uint8Array.of(OTHER));
  const own = nodes.at(TUNNEL).open([REPORTED]).tell({ kind: "cluster", clusterId: OWN }).report({ 1: TUNNEL });
  await clock.pass(20);
  own.reply(own.last("read"), Uint8Array.of(OWN));
  await clock.settle();
  assert.equal(read.value.bytes[0], OWN);
});

test("a session is not opened at a node that has not named its cluster yet", async () => {
  const { nodes, clock, client } = scriptedClient();
  track(client.read("kv", NO_BYTES));
  await clock.settle();
  const own = nodes.at(TUNNEL).open([REPORTED]).tell({ kind: "cluster", clusterId: OWN }).report({ 1: TUNNEL });
  await clock.settle();
  own.end();
  track(client.call("kv", NO_BYTES));
  await clock.pass(300);
  const other = nodes.at(REPORTED).open([REPORTED]);
  await clock.settle();
  assert.deepEqual([...other.sent("open"), ...other.sent("read")], []);
});

test("after a break, a call waits for proof that nothing was rolled back, and a probe that a node keeps is repeated", async () => {
  const { clock, call, reconnect, node: first } = await clientWithSession({}, OWN);
  first.report({ 1: 1 });
  const node = (await reconnect()).tell({ kind: "cluster", clusterId: OWN }).report({ 1: 1 });
  call();
  await clock.until(() => node.sent("read").length === 2);
  assert.deepEqual(node.sent("call"), []);
  node.reply(node.last("read"));
  await clock.settle();
  assert.equal(node.sent("call").length, 1);
});
