/** Replicas in doubt (log rules 26 to 29), in orders of events that the models do not draw. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreOperator } from "@quorate/sdk";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "./list-store.ts";

const PATIENT = { timeoutMs: 100_000 };
const BRIEF = { timeoutMs: 1_000 };

async function start(t, badStore = listStore()) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const [{ world }, q, warnings] = [cluster, cluster.connect(), []];
  async function open(store = listStore()) {
    const client = cluster.connect();
    return { ...(await client.replicate("db", store, { onWarning: (text) => warnings.push(text) })), store, client };
  }
  const [bad, good, other] = [await open(badStore), await open(), await open()];
  await good.call("a");
  for (const { barrier } of [bad, other]) await barrier();
  bad.store.disk.list.push("rotten");
  const operator = new StoreOperator(q.log("db"), undefined, {});
  return { world, q, warnings, open, bad, good, other, operator, keys: q.tenants("log.db").at("snapshots") };
}

test("an outvoted store is saved to the cluster before each repair, until that keeps three copies", async (t) => {
  const { world, bad, good, keys, operator, warnings } = await start(t);
  async function readCopy(slot: number) {
    const { entries } = await keys.range({ prefix: `aside/${slot}/chunk/` });
    return JSON.parse(Buffer.concat(entries.map(({ value }) => value)).toString()).list;
  }
  for (const slot of [1, 2, 3]) {
    await good.compare();
    await bad.barrier();
    assert.deepEqual(bad.store.disk.list, ["a"]);
    await world.until(async () => (await operator.status()).stores[0].disputedAt === null);
    bad.store.disk.list.push(`after ${slot}`);
  }
  await good.compare();
  await assert.rejects(bad.barrier(), { code: "HALTED", message: /keeps 3 earlier copies/u });
  assert.deepEqual(bad.store.disk.list, ["a", "after 3"]);
  assert.deepEqual(await Promise.all([1, 2, 3].map(readCopy)), [
    ["a", "rotten"],
    ["a", "after 1"],
    ["a", "after 2"],
  ]);
  assert.match(warnings.join(), /set its data aside in the cluster.*--prefix aside\/1\//u);
});

test("an outvoted store that cannot be replaced halts unchanged, also when it restarts alone", async (t) => {
  for (const lack of [{ save: undefined, load: undefined }, { save: () => assert.fail("it is damaged") }]) {
    const { world, open, bad, good, other, keys } = await start(t, { ...listStore(), ...lack });
    await good.compare();
    await assert.rejects(bad.barrier(), { code: "HALTED", message: /is outvoted/u });
    for (const { close } of [bad, good, other]) await close();
    await assert.rejects((await open(bad.store)).barrier(), { code: "HALTED" });
    assert.deepEqual([bad.store.disk.list, await keys.count({ prefix: "aside/" })], [["a", "rotten"], { count: 0 }]);
    world.close();
  }
});

test("an outvoted store is not repaired by its own snapshot", async (t) => {
  const { open, bad, good, other, operator } = await start(t);
  for (const { close } of [good, other]) await close();
  await operator.saveSnapshot(0);
  // With data at the entry of that snapshot, the others would halt at their start.
  const stores = [good, other].map(({ store }) => listStore({ ...structuredClone(store.disk) }));
  await bad.call("b");
  for (const { disk } of stores) Object.assign(disk, { position: bad.store.disk.position, list: ["a", "b"] });
  const majority = [await open(stores[0]), await open(stores[1])];
  for (const { barrier } of majority) await barrier();
  await majority[0].compare();
  await bad.barrier();
  assert.deepEqual([bad.store.disk.list, bad.store.counts.loads], [["a", "b"], 1]);
});

test("a call in flight gets no result from outvoted data", async (t) => {
  const { bad, good } = await start(t);
  const { digest } = bad.store;
  let resolve;
  const calling = new Promise((given) => (resolve = given));
  bad.store.digest = () => (resolve(bad.call("b").catch((error) => error)), (bad.store.digest = digest)());
  await good.compare();
  const answer = await calling;
  assert.ok(answer === 2 || (answer.code === "RESULT_LOST" && answer.outcome === "applied"), String(answer));
  await bad.barrier();
  assert.deepEqual(bad.store.disk.list, ["a", "b"]);
});

test("in a tie nobody answers or appends, until a seed decides", async (t) => {
  const { world, q, open, bad, good, other, operator } = await start(t);
  await other.close();
  await good.compare();
  const refusal = { code: "DEADLINE", outcome: "not-applied", message: /no majority.*seed from the right one/u };
  for (const { barrier, call } of [bad, good])
    await Promise.all([assert.rejects(barrier(BRIEF), refusal), assert.rejects(call("b", BRIEF), refusal)]);
  await world.until(async () =>
    (await operator.status()).stores[0].replicas.every(({ state }) => state === "contested"),
  );
  await good.close();
  await q.seed("db", listStore(good.store.disk), { replace: true });
  assert.equal(await bad.call("c", PATIENT), 2);
  assert.equal(await (await open(listStore(good.store.disk))).call("d"), 3);
});

test("a store that was stopped during a comparison does not answer before it has counted the votes", async (t) => {
  const { open, bad, good } = await start(t);
  await bad.close();
  await good.compare();
  await (await open(listStore(bad.store.disk))).barrier();
  assert.deepEqual(bad.store.disk.list, ["a"]);
});
