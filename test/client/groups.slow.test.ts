import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import type { Client } from "@quorate/client";
import { kv } from "@quorate/kv";
import { type ListedSession, SESSION_MACHINE, sessionListQuery } from "@quorate/machine";
import { initialGroupMap } from "@quorate/ranges";
import { keyedClient } from "../../packages/sdk/src/keyed-client.ts";
import { KeyedCluster, rooms, visitors } from "./keyed-cluster.ts";

const GROUPS = [2, 3, 4];

function startCluster(): KeyedCluster {
  const world = new KeyedCluster();
  world.startWithLeaders();
  return world;
}

/** Appends 0, 1, 2 … to one key until it is stopped. Each word must be appended exactly once. */
class Writer {
  count = 0;
  isStopped = false;
  readonly done: Promise<void>;

  constructor(client: Client, key: string) {
    const room = keyedClient(client, rooms).at(key);
    this.done = (async () => {
      for (; !this.isStopped; this.count++) {
        assert.equal(await room.call(String(this.count), { timeoutMs: 0 }), this.count + 1);
      }
      assert.deepEqual(
        await room.read(),
        Array.from({ length: this.count }, (_, index) => String(index)),
      );
    })();
  }
}

/** Returns the sessions that a group has. */
async function sessionsIn(world: KeyedCluster, group: number): Promise<readonly ListedSession[]> {
  const replica = world.replica(world.leaderOf(group), group)!;
  return world.done(
    new Promise((resolve, reject) =>
      replica.read("linearizable", 0, SESSION_MACHINE, sessionListQuery.encodeQuery(0), (error, reply) => {
        if (error === null) resolve(sessionListQuery.decodeAnswer(reply.bytes));
        else reject(error);
      }),
    ),
  );
}

test("each call is applied once, though the leaders of all groups are killed one after the other", async () => {
  const world = startCluster();
  const client = world.client();
  const writers = GROUPS.map((group) => new Writer(client, world.keyIn(group)));
  for (const node of [1, 2, 3]) {
    await world.run(500);
    const counts = writers.map(({ count }) => count);
    world.kill(node);
    await world.run(5000, () => writers.every(({ count }, index) => count > counts[index]! + 10));
    for (const [index, { count }] of writers.entries()) assert.ok(count > counts[index]! + 10, `group ${index + 2}`);
    world.start(node);
  }
  for (const writer of writers) writer.isStopped = true;
  await world.done(Promise.all(writers.map(({ done }) => done)));
});

test("each call is applied once, though leaders change and the client reaches only a node without replicas", async () => {
  const world = startCluster();
  for (const node of [1, 2, 3]) world.dark.add(node);
  const client = world.client({ endpoints: ["ws://node-4"], staysAtOneNode: true });
  const writers = GROUPS.map((group) => new Writer(client, world.keyIn(group)));
  for (let round = 0; round < 6; round++) {
    await world.run(200);
    world.lead(1 + ((round + 1) % 3), 2 + (round % 3));
  }
  await world.run(200);
  for (const writer of writers) {
    assert.ok(writer.count > 50, `${writer.count} calls`);
    writer.isStopped = true;
  }
  await world.done(Promise.all(writers.map(({ done }) => done)));
});

test("if the leader of a group is killed, a call waits little longer than until the next one leads", async () => {
  const world = startCluster();
  const { time } = world.cluster;
  const room = keyedClient(world.client(), rooms).at(world.keyIn(2));
  await world.done(room.call("a"));
  await world.run(100);
  world.kill(1);
  let ledMs = 0;
  let answeredMs = 0;
  void room.call("b").then(() => (answeredMs = time.nowMs));
  await world.run(5000, () => {
    if (ledMs === 0 && world.leaderOf(2) !== 0) ledMs = time.nowMs;
    return answeredMs > 0;
  });
  // The pause after a refused call grows to half a second at most.
  assert.ok(ledMs > 0 && answeredMs - ledMs < 500, `${answeredMs - ledMs} ms after the next leader`);
});

test("if the machine of a leader loses the network, a call waits little longer than until the next one leads", async () => {
  const world = startCluster();
  const { time } = world.cluster;
  const client = world.client();
  const [room, other] = [2, 3].map((group) => keyedClient(client, rooms).at(world.keyIn(group)));
  await world.done(Promise.all([room!.call("a"), other!.call("a")]));
  await world.run(1000);
  world.dark.add(1);
  world.cluster.isolate(1);
  let ledMs = 0;
  let answeredMs = 0;
  void room!.call("b").then(() => (answeredMs = time.nowMs));
  await world.run(5000, () => {
    if (ledMs === 0 && [2, 3].some((node) => world.replica(node, 2)!.state().openBallot !== 0)) ledMs = time.nowMs;
    return answeredMs > 0;
  });
  // The next node may report its leadership half a second late. Then the old one has 250 ms to answer.
  assert.ok(ledMs > 0 && answeredMs - ledMs < 1000, `${answeredMs - ledMs} ms after the next leader`);
});

test("a client that is connected only to a silent machine asks another node, and soon calls the next leader", async () => {
  const world = startCluster();
  const client = world.client({ endpoints: ["ws://node-1"] });
  const room = keyedClient(client, rooms).at(world.keyIn(2));
  await world.done(room.call("a"));
  const { leader } = await world.done(room.location());
  assert.deepEqual(
    client.endpoints().flatMap(({ node, state }) => (state === "open" ? [node] : [])),
    [leader],
  );
  world.dark.add(leader);
  world.cluster.isolate(leader);
  const startMs = world.cluster.time.nowMs;
  await world.done(room.call("b"));
  const waitedMs = world.cluster.time.nowMs - startMs;
  assert.ok(waitedMs < 2500, `${waitedMs} ms`);
});

test("a client leaves a silent machine before its groups have new leaders, if another node does not hear it either", async () => {
  const world = startCluster();
  const client = world.client();
  const room = keyedClient(client, rooms).at(world.keyIn(2));
  await world.done(room.call("a"));
  const { leader } = await world.done(room.location());
  await world.run(1000);
  world.dark.add(leader);
  // Without a majority, the group gets no new leader.
  for (const node of [1, 2, 3]) world.cluster.isolate(node);
  void room.call("b").catch(() => {});
  const isConnected = (): boolean => client.endpoints().some(({ node, state }) => node === leader && state === "open");
  assert.ok(isConnected());
  await world.run(2500, () => !isConnected());
  assert.ok(!isConnected());
});

test("a client connects to the leaders, and its calls are then not passed on", async () => {
  const world = startCluster();
  const client = world.client({ endpoints: ["ws://node-4"] });
  const chat = keyedClient(client, rooms);
  for (const group of GROUPS) assert.equal(await world.done(chat.at(world.keyIn(group)).call("a")), 1);
  await world.run(100);
  const passedOn = (): number => world.counter("requests-passed-on");
  const before = passedOn();
  assert.ok(before > 0);
  for (const group of GROUPS) assert.equal(await world.done(chat.at(world.keyIn(group)).call("b")), 2);
  assert.equal(passedOn(), before);
});

test("a group without a leader does not delay calls to other groups", async () => {
  const world = startCluster();
  const client = world.client();
  const chat = keyedClient(client, rooms);
  const measure = async (): Promise<number> => {
    const startMs = world.cluster.time.nowMs;
    for (let call = 0; call < 50; call++) await world.done(chat.at(world.keyIn(3)).call("a"));
    return world.cluster.time.nowMs - startMs;
  };
  await measure();
  const usualMs = await measure();
  world.brokenGroups.add(4);
  const waiting = Array.from({ length: 200 }, () => chat.at(world.keyIn(4)).call("a", { timeoutMs: 5000 }));
  const failures = Promise.allSettled(waiting);
  const slowerMs = await measure();
  assert.ok(slowerMs < usualMs * 1.2, `${slowerMs} ms instead of ${usualMs} ms`);
  for (const settled of await world.done(failures)) assert.equal(settled.reason?.code, "NO_LEADER");
});

for (const group of [1, 3]) {
  test(`behind a proxy, a client leaves a node that cannot reach only the leader of group ${group}`, async () => {
    const world = startCluster();
    const { cluster } = world;
    const leader = world.leaderOf(group);
    // The node still reports that it leads its own group.
    const node = leader === 1 ? 3 : 1;
    world.proxiedNode = node;
    const client = world.client({ endpoints: ["ws://proxy"], staysAtOneNode: true, staysAtEndpoints: true });
    const call = (): Promise<unknown> =>
      group === 1 ? kv(client).put("key", "value") : keyedClient(client, rooms).at(world.keyIn(group)).call("a");
    await world.done(call());
    await world.run(10_000);
    cluster.network.cut(leader, node);
    cluster.network.cut(node, leader);
    world.proxiedNode = 4;
    await world.done(call());
    assert.deepEqual(
      client.endpoints().map((each) => each.node),
      [4],
    );
  });
}

test("a machine that wants to know hears of the end of a client; other machines share no session with it", async () => {
  const world = startCluster();
  const key = world.keyIn(2);
  const [client, other] = [world.client(), world.client()];
  const visit = keyedClient(client, visitors).at(key);
  const session = await world.done(visit.call(null));
  await world.done(keyedClient(client, rooms).at(key).call("a"));
  assert.deepEqual(
    (await sessionsIn(world, 2)).map(({ ttlMs }) => ttlMs),
    [10_000, 300_000],
  );
  const observer = keyedClient(other, visitors).at(key);
  assert.deepEqual(await world.done(observer.read()), [session]);
  await world.done(client.close());
  assert.deepEqual(await world.done(observer.read()), []);
  assert.deepEqual(
    (await sessionsIn(world, 2)).map(({ ttlMs }) => ttlMs),
    [300_000],
  );
});

test("an unknown outcome can be settled in every group", async () => {
  const world = startCluster();
  const client = world.client();
  for (const group of GROUPS) {
    const room = keyedClient(client, rooms).at(world.keyIn(group));
    await world.done(room.call("a"));
    await world.run(100);
    const call = room.call("b", { timeoutMs: 100 });
    // The call has left the client, and the reply gets lost.
    await world.run(0.5);
    for (const node of [1, 2, 3, 4]) world.dark.add(node);
    const error: unknown = await world.done(call.catch((thrown: unknown) => thrown));
    assert.ok(error instanceof QuorateError);
    assert.deepEqual([error.outcome, error.request?.group], ["unknown", group]);
    assert.match(error.message, new RegExp(`request \\d+ of session \\d+ of group ${group}\\)`));
    world.dark.clear();
    const settled = await world.done(client.settle(error.request!));
    assert.equal((await world.done(room.read())).length, settled.outcome === "applied" ? 2 : 1);
  }
});

test("a client with an outdated map looks up the owner, and its call is applied once", async () => {
  const world = startCluster();
  const map = world.map!;
  // According to this map, other groups have the keys.
  const ranges = map.ranges.map((range) => ({ ...range, group: range.group === 4 ? 2 : range.group + 1 }));
  world.map = { version: 1, ranges };
  const client = world.client();
  const room = keyedClient(client, rooms).at(world.keyIn(2));
  const call = room.call("a");
  await world.run(1000);
  world.map = { ...map, version: 2 };
  assert.equal(await world.done(call), 1);
  assert.deepEqual(await world.done(room.read()), ["a"]);
});

test("calls wait until the groups are created, and an unknown machine is named at the end", async () => {
  const world = startCluster();
  const { map } = world;
  world.map = null;
  const call = keyedClient(world.client(), rooms).at(world.keyIn(2)).call("a");
  const late = keyedClient(world.client(), rooms).at(world.keyIn(2)).call("b", { timeoutMs: 500 });
  const failure: unknown = await world.done(late.catch((thrown: unknown) => thrown));
  assert.ok(failure instanceof QuorateError);
  assert.deepEqual([failure.code, failure.outcome], ["UNKNOWN_MACHINE", "not-applied"]);
  world.map = map;
  assert.equal(await world.done(call), 1);
});

test("if group 1 already had a keyed machine, its keys stay there", async () => {
  const world = new KeyedCluster({}, true);
  world.startWithLeaders();
  world.map = null;
  const client = world.client();
  const room = keyedClient(client, rooms).at(world.keyIn(2));
  assert.equal(await world.done(room.call("a")), 1);
  world.map = initialGroupMap(1, 3, [rooms.name]);
  const other = keyedClient(world.client(), rooms);
  assert.equal(await world.done(other.at(world.keyIn(2)).call("b")), 2);
  assert.equal(await world.done(room.call("c")), 3);
});

test("a watch of a key goes on when its leader is killed, also through a node without replicas", async () => {
  const world = startCluster();
  const writer = keyedClient(world.client(), rooms).at(world.keyIn(2));
  const watches = [world.client(), world.client({ endpoints: ["ws://node-4"], staysAtOneNode: true })].map((client) => {
    const seen: number[] = [];
    void (async () => {
      for await (const words of keyedClient(client, rooms).at(world.keyIn(2)).watch()) {
        if (words.length !== seen.at(-1)) seen.push(words.length);
      }
    })();
    return seen;
  });
  await world.run(1000, () => watches.every((seen) => seen.length === 1));
  for (let count = 1; count <= 2; count++) {
    assert.equal(await world.done(writer.call("a")), count);
    await world.run(3000, () => watches.every((seen) => seen.at(-1) === count));
    const leader = world.leaderOf(2);
    world.kill(leader);
    await world.run(3000, () => world.leaderOf(2) !== 0);
    world.start(leader);
  }
  assert.equal(await world.done(writer.call("a")), 3);
  await world.run(3000, () => watches.every((seen) => seen.at(-1) === 3));
  for (const seen of watches) assert.deepEqual(seen, [0, 1, 2, 3]);
});

test("a watch of a key on a node that is cut off from the others goes on at another node", async () => {
  const world = startCluster();
  const key = world.keyIn(2);
  const client = world.client({ endpoints: ["ws://node-3"], staysAtOneNode: true });
  const seen: number[] = [];
  void (async () => {
    for await (const words of keyedClient(client, rooms).at(key).watch()) seen.push(words.length);
  })();
  await world.run(1000, () => seen.length === 1);
  world.cluster.isolate(3);
  const writer = keyedClient(world.client({ endpoints: ["ws://node-1"] }), rooms).at(key);
  assert.equal(await world.done(writer.call("a")), 1);
  await world.run(10_000, () => seen.at(-1) === 1);
  assert.equal(seen.at(-1), 1);
});

test("the keys of all groups are listed in order", async () => {
  const world = startCluster();
  const chat = keyedClient(world.client(), rooms);
  const keys = GROUPS.flatMap((group) => Array.from({ length: 40 }, (_, number) => world.keyIn(group, number)));
  await world.done(Promise.all(keys.map((key) => chat.at(key).call("a"))));
  const listed = (async () => {
    const found: string[] = [];
    for await (const key of chat.keys()) found.push(key);
    return found;
  })();
  assert.deepEqual(await world.done(listed), [...keys].sort());
});

test("a client can tell which group owns a key, and which node leads this group, also after a change", async () => {
  const world = startCluster();
  for (const staysAtOneNode of [false, true]) {
    const client = world.client({ staysAtOneNode });
    const room = keyedClient(client, rooms).at(world.keyIn(3));
    assert.deepEqual(await world.done(room.location()), { group: 3, leader: 2 });
    world.lead(1, 3);
    await world.run(3000, () => false);
    assert.deepEqual(await world.done(room.location()), { group: 3, leader: 1 });
    world.lead(2, 3);
    await world.run(3000, () => false);
    await world.done(client.close());
  }
});
