import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { operation } from "@quorate/kv";
import { election } from "@quorate/lock";
import { startCluster, type VirtualCluster } from "./virtual-cluster.ts";

const killLeader = async (cluster: VirtualCluster) => (await cluster.leader()).kill();
const transfer = async (cluster: VirtualCluster) =>
  cluster.changeMembers("transfer", cluster.others(await cluster.leader())[0]!);

for (const { what, disturb, staysAtOneNode } of [
  { what: "the death of the leader", disturb: killLeader, staysAtOneNode: false },
  { what: "a transfer", disturb: transfer, staysAtOneNode: false },
  { what: "a transfer behind a relay", disturb: transfer, staysAtOneNode: true },
]) {
  test(`writes that are not awaited keep their order through ${what}`, async (t) => {
    const cluster = await startCluster(t);
    const { world } = cluster;
    const quorate = cluster.connect({ staysAtOneNode });
    await quorate.kv.put("a", "");
    // Writes are then on their way at the moment of each refusal, and of the election.
    world.delay(quorate, cluster.nodes, 40);
    world.delay(cluster.node(1), cluster.others(cluster.node(1)), 5);
    const disturbed = world.sleep(50).then(() => disturb(cluster));
    const writes = [];
    for (let count = 0; count < 150; count++) {
      writes.push(quorate.kv.put("a", `${count}`));
      await world.sleep(3);
    }
    await disturbed;
    const revisions = (await Promise.all(writes)).map(({ revision }) => revision);
    assert.equal(new Set(revisions).size, writes.length);
    assert.deepEqual(
      revisions.filter((revision, index) => revision < revisions[index - 1]),
      [],
    );
  });
}

for (const { what, limit, valueBytes, abortsEvery } of [
  { what: "every tenth is given up", limit: { "session.resultsMax": 44 }, valueBytes: 1, abortsEvery: 10 },
  { what: "their results are large", limit: { "session.unreleasedBytesMax": 5_000 }, valueBytes: 900, abortsEvery: 0 },
]) {
  test(`a holder's writes keep their order, and precede its release, although ${what}`, async (t) => {
    t.after(lowerKnobs({ "client.windowMax": 42, ...limit }));
    const cluster = await startCluster(t);
    const { world } = cluster;
    const [holder, next] = [cluster.connect(), cluster.connect()];
    const held = await holder.lock.acquire("lock");
    const granted = next.lock.acquire("lock", { timeoutMs: 0 });
    await world.sleep(100);
    const refusals = world.record(({ kind, frame }) => kind === "reply" && frame.kind === "error" && frame.settled);
    const stop = new AbortController();
    const write = (options) =>
      holder.kv
        .transaction()
        .do(operation.put("key", "v".repeat(valueBytes)), operation.get("key"))
        .commit(options);
    const writes: ReturnType<typeof write>[] = [];
    const aborted: Promise<void>[] = [];
    for (let index = 0; index < 100; index++) {
      if (index % abortsEvery !== 0) writes.push(write({}));
      else aborted.push(assert.rejects(write({ signal: stop.signal }), { code: "ABORTED" }));
    }
    const released = held.release();
    stop.abort();
    const revisions = [...(await Promise.all(writes)).map(({ revision }) => revision), (await granted).token];
    await Promise.all([released, ...aborted]);
    assert.ok(refusals.packets.length > 0, "the log has refused calls");
    assert.deepEqual(
      revisions.filter((revision, index) => revision < revisions[index - 1]),
      [],
    );
  });
}

for (const { who, knobs = {}, limits = {} } of [
  { who: "the log", knobs: { "session.unreleasedBytesMax": 20_000 } },
  { who: "the leader", limits: { waitingCommandsMax: 10 } },
])
  test(`a burst of which ${who} takes only a few calls at a time is not sent again in each round`, async (t) => {
    t.after(lowerKnobs(knobs));
    const cluster = await startCluster(t, { nodes: 1, groups: 0, limits });
    const quorate = cluster.connect();
    await quorate.kv.put("key", "v".repeat(1_000));
    const sent = cluster.world.record(({ from, frame }) => from === quorate && frame.kind === "call");
    const burst = Array.from({ length: 300 }, () => quorate.kv.compareAndSet("key", "old", "new"));
    await Promise.all(burst);
    const copies = sent.packets.length / burst.length;
    assert.ok(copies > 1 && copies < 3, `${copies} copies of each call`);
  });

test("each write keeps its place with each option, also before the client has a session", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const limits = [{}, { timeoutMs: 0 }, { signal: new AbortController().signal }];
  const lifetimes = [...limits, { ttlMs: 60_000 }, { ephemeral: true }];
  const puts = [...lifetimes, { keepLifetime: true }, { previous: true }];
  const warm = cluster.connect();
  for (const { write, choices } of [
    { write: (kv, options) => kv.put("a", "2", options), choices: puts },
    { write: (kv, options) => kv.touch("a", options), choices: lifetimes },
    { write: (kv, options) => kv.compareAndSet("a", "1", "2", options), choices: lifetimes },
    { write: (kv, options) => kv.increment("a", 1, options), choices: limits },
    { write: (kv, options) => kv.append("a", "1", options), choices: limits },
    { write: (kv, options) => kv.delete("a", options), choices: [...limits, { previous: true }] },
    { write: (kv, options) => kv.deleteRange({ prefix: "a" }, options), choices: [...limits, { limit: 1 }] },
    { write: (kv, options) => kv.compact(1, options), choices: limits },
    {
      write: (kv, options) =>
        kv
          .transaction()
          .do(operation.put("a", "2", options))
          .commit(),
      choices: puts.slice(limits.length),
    },
  ]) {
    for (const options of choices) {
      const fresh = cluster.connect();
      for (const { kv } of [warm, fresh]) {
        const [before, own, after] = await Promise.all([kv.put("a", "1"), write(kv, options), kv.delete("a")]);
        assert.ok(
          before.revision < own.revision && own.revision < after.revision,
          `${String(write)} ${Object.keys(options).join()}`,
        );
        assert.notEqual(own.sessionEnded?.aborted, true);
      }
      await fresh.close();
    }
  }
});

test("a leader's ephemeral put and its proclamation precede its resignation", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const { kv, client, lock } = cluster.connect();
  const term = await election("primary", client, lock).campaign(Uint8Array.of(1));
  const next = cluster.connect().lock.acquire("primary");
  await cluster.world.sleep(500);
  const put = kv.put("address", "old", { ephemeral: true });
  await Promise.all([put, term.proclaim(Uint8Array.of(2)), term.resign()]);
  assert.ok((await put).revision < (await next).token);
});
