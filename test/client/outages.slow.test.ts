import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import type { Client } from "@quorate/client";
import { kv } from "@quorate/kv";
import { lock } from "@quorate/lock";
import { ServedCluster } from "./served-cluster.ts";

/**
 * The changes that a watch of all keys received, as `key=value` in order, and how it ended. While
 * it runs, `ended` is an empty string.
 */
interface Watched {
  readonly changes: string[];
  ended: string;
}

async function watch(client: Client): Promise<Watched> {
  const watched: Watched = { changes: [], ended: "" };
  const events = kv(client).watch({ from: "" });
  await events.started();
  void (async () => {
    try {
      for await (const event of events) {
        if (event.kind !== "changes") continue;
        for (const change of event.changes)
          watched.changes.push(change.kind === "put" ? `${change.key}=${change.entry.text}` : `${change.key} deleted`);
      }
      watched.ended = "without an error";
    } catch (error) {
      watched.ended = error instanceof QuorateError ? `${error.code}: ${error.message}` : String(error);
    }
  })();
  return watched;
}

/**
 * Writes 0, 1, 2 … one after the other until it is stopped, and records each acknowledged write.
 */
class Writer {
  readonly written: string[] = [];
  /** Revision of the last acknowledged write. */
  revision = 0;
  isStopped = false;

  async start(client: Client): Promise<void> {
    for (let count = 0; !this.isStopped; count++) {
      const { revision } = await kv(client).put("count", String(count), { timeoutMs: 0 });
      this.written.push(`count=${count}`);
      this.revision = revision;
    }
  }
}

for (const outageMs of [500, 2000, 15_000]) {
  test(`watches and lock waiters survive ${outageMs} ms without a quorum, and each change is told once`, async () => {
    const world = new ServedCluster();
    const { cluster } = world;
    world.startAll();
    const leader = cluster.awaitLeader();
    const [other, survivor] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
    const client = world.client();
    const locks = [client, world.client()].map((each) => lock(each, cluster.time.clock()));
    const held = await world.done(locks[1]!.acquire("a lock"));
    const watched = await world.done(watch(client));
    const waiting = locks[0]!.acquire("a lock", { timeoutMs: 0 });
    const writer = new Writer();
    const writing = writer.start(client);
    await world.run(200);
    // Now the client has the acknowledgement of a write that the survivor does not yet know to be
    // chosen.
    await world.run(1000, () => cluster.node(survivor).replica!.state().revision < writer.revision);
    for (const id of [leader, other]) world.kill(id);
    await world.run(outageMs);
    for (const id of [leader, other]) world.start(id);
    await world.run(3000);
    writer.isStopped = true;
    await world.done(writing);
    await world.run(200);
    assert.equal(watched.ended, "");
    assert.deepEqual(watched.changes, writer.written);
    await world.done(held.release());
    await world.done((await world.done(waiting)).release());
  });
}

test("a waiter goes on waiting through an outage that is longer than the lifetime of its session", async () => {
  const world = new ServedCluster();
  const { cluster } = world;
  world.startAll();
  const followers = [1, 2, 3].filter((id) => id !== cluster.awaitLeader());
  const client = world.client({ sessionTtlMs: 1_500 });
  const held = await world.done(lock(world.client(), cluster.time.clock()).acquire("a lock"));
  const waiting = lock(client, cluster.time.clock()).acquire("a lock", { timeoutMs: 0 });
  await world.run(100);
  for (const id of followers) world.kill(id);
  await world.run(3_000);
  for (const id of followers) world.start(id);
  await world.done(held.release());
  assert.equal((await world.done(waiting)).state, "held");
});

for (const fate of ["cut off from the others", "removed from the cluster"]) {
  test(`a watch on a node that is ${fate} goes on at another node`, async () => {
    const world = new ServedCluster();
    const { cluster } = world;
    world.startAll();
    const leader = cluster.awaitLeader();
    const [node, other] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
    const client = world.client({ endpoints: [`ws://node-${node}`] });
    const watched = await world.done(watch(client));
    await world.run(10);
    assert.equal(cluster.node(node).replica!.state().watchers, 1);
    if (fate.startsWith("cut")) cluster.isolate(node);
    else {
      const { replica } = cluster.node(leader);
      const { members } = replica!.state().membership;
      const voters = members.voters.filter((voter) => voter.node !== node);
      replica!.changeMembers({ ...members, voters }, (error) => assert.equal(error, null));
      await world.run(5000, () => cluster.node(node).replica!.state().role === "removed");
    }
    await world.done(kv(world.client({ endpoints: [`ws://node-${other}`] })).put("key", "value"));
    await world.run(10_000, () => watched.changes.length > 0);
    assert.deepEqual(watched, { changes: ["key=value"], ended: "" });
  });
}

test("a connected client learns within a second where the nodes serve now", async () => {
  const world = new ServedCluster();
  world.startAll();
  world.cluster.awaitLeader();
  const client = world.client({ endpoints: ["ws://node-1"] });
  await world.done(kv(client).get("key"));
  const known = (): string[] => client.endpoints().map(({ endpoint }) => endpoint);
  assert.deepEqual(known().sort(), ["ws://node-1", "ws://node-2", "ws://node-3"]);
  world.endpoints.set(2, "ws://moved/node-2");
  world.endpoints.set(4, "ws://node-4");
  await world.run(1500);
  assert.deepEqual(known().sort(), ["ws://moved/node-2", "ws://node-1", "ws://node-3", "ws://node-4"]);
});

test("each of 1,500 watches of one client hears of its key, and each of 1,500 waiters gets its lock", async () => {
  const COUNT = 1500;
  // One node accepts fewer watches from one client, so the client must open the rest on another
  // node.
  const world = new ServedCluster({}, { watchesMax: 1000 });
  world.startAll();
  world.cluster.awaitLeader();
  const [client, other] = [world.client(), world.client()];
  const [locks, otherLocks] = [client, other].map((each) => lock(each, world.cluster.time.clock())) as [
    ReturnType<typeof lock>,
    ReturnType<typeof lock>,
  ];
  const all = <T>(make: (index: number) => Promise<T>): Promise<T[]> =>
    world.done(Promise.all(Array.from({ length: COUNT }, (_, index) => make(index))));
  const watches = await all(async (index) => {
    const watch = kv(client).watch({ key: `key ${index}` });
    await watch.started();
    return watch;
  });
  const heard = watches.map(async (watch) => {
    for await (const event of watch) if (event.kind === "changes") return event.changes[0]?.key;
    return "";
  });
  await all((index) => kv(other).put(`key ${index}`, ""));
  assert.deepEqual(
    await all((index) => heard[index]!),
    Array.from({ length: COUNT }, (_, index) => `key ${index}`),
  );
  const held = await all((index) => otherLocks.acquire(`lock ${index}`));
  const waiting = Array.from({ length: COUNT }, (_, index) => locks.acquire(`lock ${index}`, { timeoutMs: 0 }));
  await world.run(100);
  // The last lock passes to its waiter while all others still wait.
  await world.done(held[COUNT - 1]!.release());
  await world.done(waiting[COUNT - 1]!);
  await all((index) => held[index]!.release());
  await all((index) => waiting[index]!);
});
