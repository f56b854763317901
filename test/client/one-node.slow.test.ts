import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import type { Client } from "@quorate/client";
import { kv } from "@quorate/kv";
import { ServedCluster } from "./served-cluster.ts";

interface Behind {
  readonly world: ServedCluster;
  readonly client: Client;
  readonly leader: number;
  /** The only node that the client reaches. It does not lead. */
  readonly node: number;
  readonly other: number;
}

/** Starts three nodes, and a client that reaches only one that does not lead. */
function startBehindFollower(): Behind {
  const world = new ServedCluster();
  world.startAll();
  const leader = world.cluster.awaitLeader();
  const [node, other] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
  for (const id of [leader, other]) world.dark.add(id);
  const client = world.client({ endpoints: [`ws://node-${node}`], staysAtOneNode: true });
  return { world, client, leader, node, other };
}

test("if the leader's machine fails, a call through another node waits only for the next leader", async () => {
  const { world, client, leader } = startBehindFollower();
  const { cluster } = world;
  const store = kv(client);
  await world.done(store.increment("count"));
  const call = store.increment("count");
  // The call has left the client's node after 2 ms.
  await world.run(2);
  cluster.isolate(leader);
  const failedMs = cluster.time.nowMs;
  let ledMs = 0;
  let answeredMs = 0;
  void call.then(() => (answeredMs = cluster.time.nowMs));
  await world.run(5000, () => {
    if (ledMs === 0 && ![0, leader].includes(cluster.leader())) ledMs = cluster.time.nowMs;
    return answeredMs > 0;
  });
  assert.equal((await call).value, 2);
  assert.ok(ledMs > failedMs && answeredMs - ledMs < 50, `${answeredMs - ledMs} ms after the next leader`);
});

test("a client that reaches all nodes stays at the one that serves it", async () => {
  const { world, client, node } = startBehindFollower();
  world.dark.clear();
  for (let count = 1; count <= 5; count++) assert.equal((await world.done(kv(client).increment("a"))).value, count);
  assert.deepEqual(
    client.endpoints().flatMap((each) => (each.state === "open" ? [each.node] : [])),
    [node],
  );
});

test("a client that stays at one node goes on at another one when that one stops", async () => {
  const { world, client, node } = startBehindFollower();
  world.dark.clear();
  await world.done(kv(client).increment("a"));
  world.kill(node);
  assert.equal((await world.done(kv(client).increment("a"))).value, 2);
});

test("a client that stays at one node soon leaves it if that node is cut off from the others", async () => {
  const { world, client, node } = startBehindFollower();
  const { cluster } = world;
  world.dark.clear();
  await world.done(kv(client).increment("a"));
  cluster.isolate(node);
  const cutMs = cluster.time.nowMs;
  assert.equal((await world.done(kv(client).increment("a"))).value, 2);
  const waitedMs = cluster.time.nowMs - cutMs;
  assert.ok(waitedMs < 3000, `it took ${waitedMs} ms`);
});

/** Starts three nodes, and a client that reaches them only through a proxy. */
function startBehindProxy(): Behind {
  const behind = startBehindFollower();
  const { world, node } = behind;
  world.dark.clear();
  world.proxiedNode = node;
  return {
    ...behind,
    client: world.client({ endpoints: ["ws://proxy"], staysAtOneNode: true, staysAtEndpoints: true }),
  };
}

test("a client behind a proxy uses only the proxy, also after its node has stopped", async () => {
  const { world, client, node, other } = startBehindProxy();
  await world.done(kv(client).increment("a"));
  world.kill(node);
  world.proxiedNode = other;
  assert.equal((await world.done(kv(client).increment("a"))).value, 2);
  assert.deepEqual(
    client.endpoints().map(({ endpoint, node: connected }) => [endpoint, connected]),
    [["ws://proxy", other]],
  );
});

test("a client behind a proxy connects again if its node is cut off from the others", async () => {
  const { world, client, node, other } = startBehindProxy();
  await world.done(kv(client).increment("a"));
  world.cluster.isolate(node);
  world.proxiedNode = other;
  assert.equal((await world.done(kv(client).increment("a"))).value, 2);
});

test("if the leader does not know relays, a call through another node fails as not applied", async () => {
  const { world, client, leader } = startBehindFollower();
  world.cluster.node(leader).onRelay = undefined;
  const call = kv(client).put("a", "1", { timeoutMs: 5000 });
  await assert.rejects(world.done(call), (error) => {
    assert.ok(error instanceof QuorateError);
    assert.deepEqual([error.code, error.outcome], ["NO_LEADER", "not-applied"]);
    return true;
  });
});
