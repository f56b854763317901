import assert from "node:assert/strict";
import { test } from "node:test";
import { raiseTokens } from "./replace-cluster.ts";
import { startCluster } from "./virtual-cluster.ts";

const LIMIT = { timeoutMs: 20_000 };

/** Replaces a cluster by an empty one, in which another client gets the session id of `old`. */
async function startReplaced(t: Parameters<typeof startCluster>[0], prepare: "lock" | "unanswered call" | "nothing") {
  const cluster = await startCluster(t, { nodes: 1 });
  const { world } = cluster;
  const node = cluster.node(1);
  await world.sleep(1_000);
  const old = cluster.connect({ sessionTtlMs: 30_000 });
  const session = await old.client.session();
  const held = prepare === "lock" ? await old.lock.acquire("held") : null;
  const silence = world.drop(({ kind, to }) => kind === "reply" && to === old);
  const call = prepare === "unanswered call" ? old.kv.put("old", "1", LIMIT).catch((error) => error) : null;
  await world.sleep(50);
  old.process.stop();
  node.wipe();
  silence.end();
  await node.start();
  await world.sleep(1_000);
  const other = cluster.connect({ sessionTtlMs: 60_000 });
  assert.equal((await other.client.session()).id, session.id);
  await other.kv.put("other", "1");
  await raiseTokens(cluster);
  old.process.resume();
  return { world, old, other, session, held, call };
}

test("a client of a replaced cluster sends a new call in a new session", async (t) => {
  const { world, old, other, session } = await startReplaced(t, "nothing");
  await world.sleep(100);
  await old.kv.put("old", "1", LIMIT);
  assert.equal((await other.kv.get("old"))?.text, "1");
  assert.ok(session.ended.aborted);
});

test("a call that a replaced cluster may have applied ends as unknown, not with the result of another client", async (t) => {
  const { old, other, call } = await startReplaced(t, "unanswered call");
  const { code, outcome, request } = await call;
  assert.deepEqual([code, outcome], ["SESSION_ENDED", "unknown"]);
  assert.deepEqual(await old.client.settle(request), { outcome: "forgotten" });
  assert.equal(await other.kv.get("old"), null);
});

test("a client of a replaced cluster loses its locks, and neither renews nor closes the session of another", async (t) => {
  const { world, old, other, held } = await startReplaced(t, "lock");
  const session = await other.client.session();
  await world.until(() => held!.signal.aborted, 12_000);
  await old.close();
  await other.kv.put("other", "2");
  assert.equal(await other.client.session(), session);
});

test("a client that has connected before the new cluster was formed sends it no call before its tokens are raised", async (t) => {
  const cluster = await startCluster(t, { nodes: 2 });
  const { world, nodes } = cluster;
  await world.sleep(1_000);
  const client = cluster.connect({ sessionTtlMs: 30_000 });
  const ids = new Set([(await client.client.session()).id]);
  for (let round = 0; round < 3; round++) {
    for (const node of nodes) node.wipe();
    const starting = nodes[0]!.start();
    await world.sleep(100);
    const calls = world.record(
      (packet) => packet.kind === "request" && packet.from === client && packet.frame.kind === "call",
    );
    const refused = assert.rejects(client.kv.put("key", "", LIMIT), { code: "WRONG_CLUSTER", outcome: "not-applied" });
    await world.sleep(1_000);
    await Promise.all([starting, nodes[1]!.start(), refused]);
    assert.deepEqual(calls.packets, []);
    calls.end();
    await raiseTokens(cluster);
    await client.kv.put("key", "");
    ids.add((await client.client.session()).id);
  }
  assert.equal(ids.size, 4);
});
