import assert from "node:assert/strict";
import { test } from "node:test";
import type { Client, ClientOptions } from "@quorate/client";
import { kv } from "@quorate/kv";
import { keyedClient } from "../../packages/sdk/src/keyed-client.ts";
import { KeyedCluster, rooms } from "./keyed-cluster.ts";

function silence(world: KeyedCluster, node: number): void {
  world.dark.add(node);
  world.cluster.isolate(node);
}

function write(world: KeyedCluster, client: Client, group: number): Promise<unknown> {
  if (group === 1) return kv(client).put("key", "value");
  return keyedClient(client, rooms).at(world.keyIn(group)).call("word");
}

const at = (node: number): Partial<ClientOptions> => ({ endpoints: [`ws://node-${node}`], staysAtOneNode: true });

/** Node 4 has no replica of a keyed group. */
const ROUTES: Record<string, (leader: number) => Partial<ClientOptions>> = {
  "that chooses its nodes": () => ({}),
  "that stays at the leader": at,
  "that stays at a follower": (leader) => at((leader % 3) + 1),
  "that stays at the fourth node": () => at(4),
};

for (const group of [1, 2]) {
  test(`if the leader of group ${group} falls silent, a call takes at most twice as long as the election`, async () => {
    for (const seed of [1, 2, 3]) {
      const world = new KeyedCluster({ seed });
      const { time } = world.cluster;
      world.startWithLeaders();
      const leader = world.leaderOf(group);
      const clients = Object.entries(ROUTES).map(([name, route]) => ({ name, client: world.client(route(leader)) }));
      for (const { client } of clients) await world.done(write(world, client, group));
      await world.run(333 * seed);
      silence(world, leader);
      const silentMs = time.nowMs;
      const calls = clients.map(({ client }) => write(world, client, group).then(() => time.nowMs - silentMs));
      const leads = (id: number) =>
        (group === 1 ? world.cluster.node(id).replica : world.replica(id, group))?.state().openBallot;
      await world.run(5_000, () => [1, 2, 3, 4].some((id) => id !== leader && (leads(id) ?? 0) !== 0));
      const electionMs = time.nowMs - silentMs;
      for (const [index, callMs] of (await world.done(Promise.all(calls))).entries())
        assert.ok(
          callMs <= 2 * electionMs,
          `a client ${clients[index]!.name}: ${callMs} ms, election: ${electionMs} ms`,
        );
    }
  });
}

test("if a node that only relays falls silent, calls and watches go on at another one, and each call counts once", async () => {
  const world = new KeyedCluster();
  const { time } = world.cluster;
  world.startWithLeaders();
  if (world.leaderOf(1) === 4) world.cluster.node(4).replica!.transferTo(1, (error) => assert.equal(error, null));
  await world.run(1_500);
  const client = world.client(at(4));
  const watch = kv(client).watch({ key: "count" });
  await world.done(watch.started());
  await world.done(write(world, client, 1));
  const added = kv(client).increment("count");
  // The leader applies the call, but its reply is lost.
  await world.run(0.9);
  world.dark.add(4);
  const silentMs = time.nowMs;
  await world.done(added);
  await world.done(watch[Symbol.asyncIterator]().next());
  assert.ok(time.nowMs - silentMs < 300, `${time.nowMs - silentMs} ms`);
  assert.equal((await world.done(kv(client).get("count")))?.text, "1");
});

test("a call stays for a second at a silent leader that the other nodes still hear, and is then relayed", async () => {
  const world = new KeyedCluster();
  world.startWithLeaders();
  const leader = world.leaderOf(2);
  const client = world.client({ endpoints: [`ws://node-${leader}`] });
  await world.done(write(world, client, 2));
  world.dark.add(leader);
  const written = write(world, client, 2);
  await world.run(950);
  assert.equal(world.counter("requests-passed-on"), 0);
  await world.done(written);
  assert.equal(world.counter("requests-passed-on"), 1);
  assert.equal(client.endpoints().find(({ node }) => node === leader)!.state, "open");
});

test("a client dials no other node while its node answers pings", async () => {
  const world = new KeyedCluster({ syncMs: 250 });
  world.startAll();
  const leader = world.cluster.awaitLeader();
  await world.done(write(world, world.client({ endpoints: [`ws://node-${leader}`] }), 1));
  assert.equal(world.counter("connections-accepted"), 1);
});
