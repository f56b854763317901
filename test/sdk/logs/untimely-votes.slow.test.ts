/** Votes that are older than a replica, that come after its wait, or that meet its snapshot (log rules 26 to 28). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "./list-store.ts";

const PATIENT = { timeoutMs: 100_000 };

async function start(t, optionsOfFirst = {}) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const { world } = cluster;
  const keys = cluster.connect().tenants("log.db").at("snapshots");
  async function open(store = listStore(), options = {}) {
    const client = cluster.connect();
    return { ...(await client.replicate("db", store, { onWarning: () => undefined, ...options })), store, client };
  }
  const replicas = [await open(listStore(), optionsOfFirst), await open(), await open()];
  await replicas[1].call("a");
  for (const { barrier } of replicas) await barrier();
  const orderAudit = (index: number) => keys.put("order/audit", JSON.stringify({ index, id: "audit-hourly" }));
  const awaitVotes = (count: number) => world.until(async () => (await keys.count({ prefix: "vote/" })).count >= count);
  function slowDigest({ store }, ms: number) {
    const { digest } = store;
    store.digest = () => world.sleep(ms).then(digest);
  }
  /** Such a replica hears of an old audit before it reaches its entry. */
  function openSlowly(store) {
    store.beforeApply = () => world.sleep(100);
    return open({ ...store, batchEntriesMax: 1 });
  }
  return { world, keys, open, openSlowly, replicas, orderAudit, awaitVotes, slowDigest };
}

test("a replica that is outvoted while it begins a snapshot lets the others save one", async (t) => {
  const { world, keys, replicas, orderAudit } = await start(t, { snapshotBytes: 1_000 });
  const [bad, good] = replicas;
  const long = "b".repeat(2_000);
  bad.store.disk.list.push("rotten");
  await good.call(long);
  await world.until(async () => (await keys.get("manifest")) !== null);
  await orderAudit(2);
  await world.until(() => bad.store.counts.loads === 1, 20_000);
  await bad.barrier();
  assert.deepEqual(bad.store.disk.list, ["a", long]);
});

test("the votes of stopped replicas do not outvote a store that is rebuilt with another apply", async (t) => {
  const { world, openSlowly, replicas, orderAudit, awaitVotes } = await start(t);
  await orderAudit(2);
  await replicas[0].call("b");
  await awaitVotes(3);
  for (const { close } of replicas) await close();
  const store = listStore();
  const { apply } = store;
  store.apply = (entries) => apply(entries.map((entry) => ({ ...entry, value: entry.value.toUpperCase() })));
  const rebuilt = await openSlowly(store);
  await awaitVotes(4);
  await world.sleep(1_000);
  assert.equal(await rebuilt.call("c"), 3);
  assert.deepEqual(store.disk.list, ["A", "B", "C"]);
});

test("a store that has lost its last entries is not confirmed by its own earlier vote", async (t) => {
  const { world, keys, openSlowly, replicas, orderAudit } = await start(t);
  const [bad, good, other] = replicas;
  await other.close();
  bad.store.disk.list.push("rotten");
  const flushed = structuredClone(bad.store.disk);
  for (const command of ["b", "c"]) await good.call(command);
  await orderAudit(3);
  await world.until(async () => (await keys.get("dispute")) !== null);
  for (const { close } of [bad, good]) await close();
  await orderAudit(3);
  const restarted = await openSlowly(listStore(flushed));
  await world.sleep(1_000);
  await assert.rejects(restarted.barrier({ timeoutMs: 1_000 }), { code: "DEADLINE", message: /no majority/u });
});

test("votes that come after the wait still outvote a replica", async (t) => {
  const { world, replicas, slowDigest } = await start(t);
  const [bad, good, other] = replicas;
  bad.store.disk.list.push("rotten");
  for (const slow of [good, other]) slowDigest(slow, 8_000);
  assert.equal((await good.compare(PATIENT)).differing.length, 1);
  await world.until(() => bad.store.counts.loads === 1, 60_000);
  assert.deepEqual(bad.store.disk.list, ["a"]);
});

test("a peer that has missed a replaced order is awaited in the next audit", async (t) => {
  const { world, keys, open, replicas, orderAudit, slowDigest } = await start(t);
  const [bad, good, other] = replicas;
  await bad.close();
  bad.store.disk.list.push("rotten");
  await keys.put("dispute", JSON.stringify({ index: 1, digestVersion: 0, voters: 3 }));
  for (const slow of [good, other]) slowDigest(slow, 200);
  await world.until(async () =>
    (await keys.range({ prefix: "replica/" })).entries.every(({ text }) => JSON.parse(text).index === 1),
  );
  const heals = [good, other].map(({ client }) => world.isolate(client));
  const restarted = await open(listStore(bad.store.disk));
  await world.until(async () => (await keys.get("order/audit")) !== null);
  await orderAudit(1_000);
  await world.sleep(1_000);
  for (const heal of heals) heal();
  await restarted.barrier(PATIENT);
  assert.deepEqual(bad.store.disk.list, ["a"]);
});
