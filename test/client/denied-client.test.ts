import assert from "node:assert/strict";
import { test } from "node:test";
import { announce, jobQueue, whileLeader } from "../../packages/sdk/src/recipes/index.ts";
import { guardOptionsOf } from "../../sim/src/world/tokens-file.ts";
import { createCluster } from "../cluster/virtual-cluster.ts";

test("a client that every node refuses learns that from a keyspace too, and not only from kv", async (t) => {
  const cluster = createCluster(t, { perNode: (process) => guardOptionsOf(cluster, process, []) });
  await cluster.start();
  const q = cluster.connect({ token: "unknown" });
  for (const store of [q.kv, q.keyspace("orders")])
    await assert.rejects(store.get("a"), ({ code, detail }) => code === "DENIED" && detail.refused === "client");
});

test("everything that lasts waits out a refusal of a client that was served, which warns once", async (t) => {
  const cluster = createCluster(t, { nodes: 1, groups: 1, perNode: (process) => guardOptionsOf(cluster, process, []) });
  const { world } = await cluster.start();
  const warnings: string[] = [];
  const q = cluster.connect({ token: "admin", onWarning: (text) => warnings.push(text) });
  const operator = cluster.connect();
  const [active, ended] = [new Set<string>(), [] as string[]];
  const consume = async (events, note) => {
    for await (const _ of events) note();
  };
  const abortOf = (signal) => new Promise((resolve) => signal.addEventListener("abort", () => resolve(signal.reason)));
  const lasting = {
    watch: (note) => consume(q.kv.watch({ key: "a" }), note),
    keyspaceWatch: (note) => consume(q.keyspace("keys").watch({ key: "a" }), note),
    map: async (note) => abortOf((await q.kv.follow("a", { onChange: note })).ended),
    follower: (note) => consume(q.log("events").follow(), note),
    store: async (note) =>
      abortOf((await q.replicate("events", { open: () => "", apply: (all) => all.map(note) })).ended),
    schedule: (note) => q.schedule("tidy", { cron: "* * * * *", timeZone: "UTC" }, note),
    leader: (note) => whileLeader(q, "leader", (signal) => (note(), abortOf(signal))),
    worker: (note) => jobQueue(q, "jobs").work(note),
  };
  for (const [name, start] of Object.entries(lasting)) {
    const noteEnd = (end) => ended.push(`${name}: ${end}`);
    start(() => void active.add(name)).then(noteEnd, noteEnd);
  }
  await announce(q, "web", "a:1");
  await world.sleep(2000);

  const allow = cluster.tokensFiles.get(1).deny();
  await world.sleep(70_000);
  await assert.rejects(q.kv.put("a", "1"), { code: "DENIED", outcome: "not-applied" });
  await assert.rejects(q.kv.get("a"), { code: "DENIED" });
  await assert.rejects(q.log("events").append(1), { code: "DENIED" });
  const unlimitedRead = q.kv.get("b", { timeoutMs: 0 });
  await world.sleep(100);
  active.clear();
  allow();
  for (const store of [operator.kv, operator.keyspace("keys")]) await store.put("a", "2");
  await operator.log("events").append(1);
  await jobQueue(operator, "jobs").add(1);
  await world.sleep(20_000);
  assert.deepEqual(ended, []);
  assert.deepEqual([...active].sort(), Object.keys(lasting).sort());
  assert.equal(await unlimitedRead, null);
  assert.ok(await operator.kv.get("quorate/services/web/a:1"));
  assert.equal(warnings.length, 1, warnings.join("\n"));
  assert.match(warnings[0], /refuse this client.*token is not known/);
});
