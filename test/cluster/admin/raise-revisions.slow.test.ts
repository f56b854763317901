import assert from "node:assert/strict";
import { test } from "node:test";
import { raiseRevisions } from "@quorate/cluster";
import { setUp } from "../../actor/setup.ts";
import { blobs, keysIn } from "../transactions/accounts.ts";
import { createCluster, startCluster } from "../virtual-cluster.ts";

const ABOVE = 1_800_000_000_000_000;

test("the tokens of locks and actors exceed the number, also after a lower one and a restart", async (t) => {
  const handle = (count: number, _message: unknown, { token }) => [count + 1, token];
  const { cluster, startWorker, startCaller } = await setUp(t, { handle });
  await startWorker("a");
  const { client: q, call } = startCaller();
  assert.ok((await call(1, {}, "before")) < ABOVE);
  assert.equal(await raiseRevisions(q, ABOVE, 1, {}), true);
  for (const above of [ABOVE, 914]) assert.equal(await raiseRevisions(q, above, 1, {}), false);
  await cluster.node(1).restart();
  assert.ok((await q.lock.withLock("job", ({ token }) => token)) > ABOVE);
  assert.ok((await call(1, {}, "after")) > ABOVE);
});

test("a raise that begins before the cluster has formed reaches every group", async (t) => {
  const cluster = createCluster(t);
  const [, raised] = await Promise.all([cluster.start(), raiseRevisions(cluster.connect(), ABOVE, 1, {})]);
  assert.equal(raised, true);
  for (const group of [1, 2, 3]) assert.ok((await cluster.leader(group)).replica(group)!.state().revision > ABOVE);
});

test("transactions and watches continue through a raise", async (t) => {
  const cluster = await startCluster(t, { nodes: 1, machines: [blobs] });
  const q = cluster.connect();
  const rooms = [2, 3].map((group) => q.keyed(blobs).at(keysIn(group)[0]!));
  const map = await q.kv.follow("key");
  const append = async () => {
    for (let count = 0; count < 20; count++) await q.atomic().call(rooms[0]!, "x").call(rooms[1]!, "x").commit();
  };
  await Promise.all([append(), raiseRevisions(cluster.connect(), ABOVE, 1, {})]);
  for (const room of rooms) assert.equal(await room.read(), "x".repeat(20));
  await q.kv.put("key", "after");
  await cluster.world.until(() => map.get("key")?.text === "after");
});
