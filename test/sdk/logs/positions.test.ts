import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreOperator } from "@quorate/sdk";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "./list-store.ts";

const positionsOf = (entries) => entries.map(({ position }) => position);

/** `seen` has the positions that the store was given. */
function recordingStore(disk?) {
  const store = Object.assign(listStore(disk), { seen: [] });
  store.beforeApply = (entries) => store.seen.push(...positionsOf(entries));
  return store;
}

async function start(t, groups = 1) {
  const cluster = await startCluster(t, { nodes: 1, groups });
  const q = cluster.connect();
  const replicate = (name, store, options = {}) => q.replicate(name, store, { onWarning: () => undefined, ...options });
  async function replay(store = recordingStore(), options = {}) {
    await using replica = await replicate("db", store, options);
    await replica.barrier();
    return store;
  }
  return { cluster, q, log: q.log("db"), replicate, replay };
}

test("the first store of a busy log changes no position of a reader", async (t) => {
  const { cluster, log, replay } = await start(t, 3);
  const [followed, ends] = [[], []];
  async function follow() {
    for await (const entries of cluster.connect().log("db").follow()) {
      followed.push(...positionsOf(entries));
      if (entries.at(-1).value === "last") return;
    }
  }
  const stop = new AbortController();
  async function repeat(step) {
    const own = cluster.connect().log("db");
    while (!stop.signal.aborted) await step(own);
  }
  const following = follow();
  await log.append("first");
  const steps = [(own) => own.append(1), (own) => own.append(2), async (own) => ends.push(await own.end())];
  await Promise.all([...steps.map(repeat), replay().then(() => stop.abort())]);
  await log.append("last");
  await following;
  assert.deepEqual(positionsOf(await log.read()), followed);
  const origin = followed.at(-1).split("@")[2];
  const withOrigin = followed.map((position) => [...position.split("@", 2), origin].join("@"));
  assert.deepEqual((await replay()).seen, withOrigin);
  for (const { index, position } of ends) assert.equal(position, followed[index - 1]);
});

test("a store with only older entries is refused by a cluster that has the same revisions", async (t) => {
  const first = await start(t);
  await first.log.append("old price");
  const [{ disk }, end] = [await first.replay(), await first.log.end()];
  first.cluster.world.close();
  const { log, replay } = await start(t);
  await log.append("new price");
  assert.deepEqual(await log.end(), end);
  const refusal = { code: "LOG_CHANGED", detail: { cause: "other-log" } };
  await assert.rejects(replay(recordingStore(disk)), refusal);
  await replay();
  await assert.rejects(replay(recordingStore(disk)), refusal, "also once that log has an origin");
});

test("all entries name an origin that 0.6.0 has drawn", async (t) => {
  const { q, log, replay } = await start(t);
  await log.append("a");
  const expected = [`${(await log.end()).position}@0123456789ab`];
  await q.tenants("log.db").at("snapshots").put("origin", "0123456789ab");
  assert.deepEqual((await replay()).seen, expected);
  assert.deepEqual(positionsOf(await log.read()), expected);
});

test("the very first call of a store ties it to its log, and is not overtaken by a later append", async (t) => {
  const { log, replicate } = await start(t);
  const store = recordingStore();
  await using replica = await replicate("db", store);
  assert.deepEqual(await Promise.all([replica.call("a"), log.append("b")]), [1, 2]);
  await using stray = await replicate("other", listStore({ position: store.seen[0], list: ["a"] }));
  await assert.rejects(stray.barrier(), { code: "LOG_CHANGED", message: /another log/u });
});

test("a named store with only older entries is not taken for the default store", async (t) => {
  const { log, replay } = await start(t);
  await log.append("a");
  const before = await log.read();
  const visits = await replay(recordingStore(), { name: "visits" });
  await assert.rejects(replay(visits), { code: "BAD_OPTION", message: /another store/u });
  assert.deepEqual(await log.read(), before);
});

test("a seed that catches up across a skip gets the same positions as a replica", async (t) => {
  const { q, log, replay } = await start(t);
  await log.append("a");
  const { disk } = await replay();
  for (const value of ["b", "skipped", "c"]) await log.append(value);
  const entries = await log.read();
  await new StoreOperator(log, undefined, {}).skip(3, true);
  const [replayed, seeding] = [await replay(), recordingStore(disk)];
  await q.seed("db", seeding, { replace: true, laterWrites: "keep" });
  assert.deepEqual(seeding.seen, replayed.seen.slice(1));
  assert.deepEqual(await log.read({ limit: 4 }), entries);
});
