import assert from "node:assert/strict";
import { test } from "node:test";
import { arbiterRecordCodec } from "@quorate/cluster";
import { Arbiter } from "../../../packages/cluster/src/standby/arbiter.ts";
import { restoredRevision } from "../../../packages/server/src/snapshot/restored-revision.ts";
import { fakeArbiterCluster, MARK } from "./fake-sites.ts";

/** The clients of two nodes at one arbiter. */
function start() {
  const [store, time] = [fakeArbiterCluster(), { wallMs: Date.UTC(2026, 5, 1) }];
  const clientOf = (node: number) =>
    new Arbiter("arbiter:7401", "shop", store.connect, node, { wallMs: () => time.wallMs });
  return { store, time, clientOf, arbiter: clientOf(1) };
}

const adding = (group: number) => (record) => ({ ...record, marks: [...record.marks, { ...MARK, group }] });
const groupsOf = ({ marks }): number[] => marks.map(({ group }) => group);

test("a restore voids the record and the client of an arbiter, also a minute after the previous one", async () => {
  const { store, time, arbiter } = start();
  store.revision = restoredRevision(7, time.wallMs);
  time.wallMs += 30_000;
  const { id } = await arbiter.read();
  time.wallMs += 30_000;
  store.revision += 1_000;
  assert.deepEqual([(await arbiter.read()).id, store.connections], [id, 1]);

  store.revision = restoredRevision(store.revision, time.wallMs);
  assert.notEqual((await arbiter.read()).id, id);
  await arbiter.read();
  assert.deepEqual([store.connections, store.open], [2, 1]);
});

test("a record counts below the revision that voids it, and a closed client stays closed", async () => {
  const { store, time, arbiter } = start();
  const { id, voidFrom } = await arbiter.read();
  time.wallMs++;
  store.revision = voidFrom - 1;
  assert.equal((await arbiter.read()).id, id);
  await arbiter.close();
  store.revision = voidFrom;
  assert.notEqual((await arbiter.read()).id, id);
  assert.deepEqual([store.connections, store.open], [1, 0]);
});

test("a change takes one request unless another node has changed the key, and no read is answered from memory", async () => {
  const { store, clientOf, arbiter } = start();
  const requestsOf = async (call: Promise<unknown>) => [groupsOf(await call), store.requests.splice(0).join(" ")];
  assert.deepEqual(await requestsOf(arbiter.update(adding(1))), [[1], "read swap"]);
  assert.deepEqual(await requestsOf(arbiter.update(adding(2))), [[1, 2], "swap"]);
  const other = clientOf(2);
  assert.deepEqual(await requestsOf(other.read()), [[1, 2], "read"]);
  assert.deepEqual(await requestsOf(other.update(adding(3))), [[1, 2, 3], "swap"]);
  assert.deepEqual(await requestsOf(arbiter.update(adding(4))), [[1, 2, 3, 4], "swap swap"]);
  assert.deepEqual(await requestsOf(other.read()), [[1, 2, 3, 4], "read"]);
});

test("after a change with an unknown outcome, the next one reads first", async () => {
  const { store, arbiter } = start();
  await arbiter.read();
  store.beforeSwap = () => assert.fail("timed out");
  await assert.rejects(arbiter.update(adding(1)), /timed out/);
  [store.beforeSwap, store.requests] = [() => undefined, []];
  await arbiter.update(adding(1));
  assert.deepEqual(store.requests, ["read", "swap"]);
});

test("a change does not count if the arbiter was emptied or restored just before it", async () => {
  for (const fault of [{ value: null }, { revision: Date.UTC(2026, 5, 1) * 1_000 }]) {
    const { store, time, arbiter } = start();
    const { id } = await arbiter.update(adding(1));
    time.wallMs++;
    store.beforeSwap = () => Object.assign(store, fault, { beforeSwap: () => undefined });
    const record = await arbiter.update(adding(2));
    assert.deepEqual([record.id === id, groupsOf(record)], [false, [2]]);
  }
});

test("a change gives up after 20 conflicts", async () => {
  const { store, arbiter } = start();
  const record = await arbiter.read();
  store.beforeSwap = () => (store.value = arbiterRecordCodec.encode(adding(100 + store.revision)(record)));
  store.requests = [];
  await assert.rejects(arbiter.update(adding(1)), { code: "OVERLOADED" });
  assert.equal(store.requests.length, 20);
});

test("the lock of a site is asked for only if it is free", async () => {
  const { store, arbiter } = start();
  assert.equal((await arbiter.tryLock("east"))!.name, "standby/shop/east");
  store.occupantCount = 1;
  assert.equal(await arbiter.tryLock("east"), null);
});
