import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, type ClientOptions, createClient } from "@quorate/client";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

interface World {
  readonly clock: TestClock;
  readonly cluster: FakeCluster;
  readonly client: Client;
  /** Returns the nodes to which the client is connected. */
  readonly listConnected: () => readonly number[];
}

/** Starts a client that has no session and no watch, and is connected to one of three nodes. */
async function startIdleClient(options: Partial<ClientOptions> = {}): Promise<World> {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 3);
  const client = createClient({ endpoints: cluster.endpoints, dial: cluster.dial, clock, seed: 7, ...options });
  await Promise.all([client.read("kv", new Uint8Array(1), { level: "stale" }), clock.pass(1000)]);
  const listConnected = (): readonly number[] =>
    client.endpoints().flatMap(({ state, node }) => (state === "open" ? [node] : []));
  return { clock, cluster, client, listConnected };
}

for (const staysAtOneNode of [false, true]) {
  const where = staysAtOneNode ? " that stays at one node" : "";
  test(`an idle client${where} connects to another node when its node stops, so that it learns new addresses`, async () => {
    const { clock, cluster, listConnected } = await startIdleClient({ staysAtOneNode });
    const [node] = listConnected();
    cluster.stop(node!);
    await clock.pass(3000);
    const connected = listConnected();
    assert.equal(connected.length, 1);
    assert.notEqual(connected[0], node);
  });
}

test("an idle client tries to connect until a node runs again, but this keeps no process alive", async () => {
  const { clock, cluster, client, listConnected } = await startIdleClient();
  for (const node of [1, 2, 3]) cluster.stop(node);
  // The timer for the deadline of the read still runs.
  await clock.pass(10_000);
  assert.ok(!clock.keepsProcessAlive);
  const dialsBefore = cluster.dials;
  await clock.pass(60_000);
  const dials = cluster.dials - dialsBefore;
  assert.ok(dials >= 20 && dials <= 60, `${dials} dials in a minute`);
  assert.ok(!clock.keepsProcessAlive);
  cluster.down.delete(2);
  await clock.pass(10_000);
  assert.deepEqual(listConnected(), [2]);
  cluster.stop(2);
  await clock.pass(10);
  await Promise.all([client.close(), clock.pass(10)]);
  assert.equal(clock.timers, 0);
});
