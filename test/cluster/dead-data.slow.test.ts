import assert from "node:assert/strict";
import { afterEach, beforeEach, test, type TestContext } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer } from "@quorate/machine";
import { hostLimitsOf } from "../../sim/src/world/node-options.ts";
import { startCluster } from "./virtual-cluster.ts";

const KIB = 1024;
const VALUE = "x".repeat(4 * KIB);
const ALL = { prefix: "" };

/** Like the segments, these are a 64th of those in production. */
const KNOBS = {
  "keyspace.heavyBytes": 128 * KIB,
  "rows.workingBytesMin": 256 * KIB,
  "rows.heldBytesMin": 128 * KIB,
  "rows.indexedBlocks": 2,
};
let restoreKnobs: () => void;
beforeEach(() => void (restoreKnobs = lowerKnobs(KNOBS)));
afterEach(() => restoreKnobs());

const notes = keyed(
  fromReducer({ name: "notes", version: 1, initial: "", apply: (_state, text) => [text ?? DELETE_STATE, null] }),
);

const keyOf = (index: number): string => String(index).padStart(4, "0");

async function start(t: TestContext, budget: number, options = {}) {
  const hostLimits = { ...hostLimitsOf({ checkpointBytes: 1024 * KIB }), dataBytesMax: () => budget };
  const cluster = await startCluster(t, { nodes: 1, groups: 1, machines: [notes], hostLimits, ...options });
  const [node, q] = [cluster.nodes.at(-1)!, cluster.connect()];
  const { memory } = node.disk;
  const bytesIn = (folder: string): number =>
    memory.paths().reduce((sum, path) => sum + (path.startsWith(folder) ? memory.bytes(path).length : 0), 0);
  const data = () => node.assembled.host!.status().data!;
  return { cluster, world: cluster.world, node, q, keys: q.keyspace("files"), bytesIn, data };
}

async function inTens(from: number, end: number, call: (key: string) => Promise<unknown>): Promise<void> {
  for (let first = from; first < end; first += 10)
    await Promise.all(Array.from({ length: 10 }, (_, index) => call(keyOf(first + index))));
}

for (const { what, budget } of [
  { what: "keys in memory", budget: Infinity },
  { what: "keys on disk", budget: 256 * KIB },
  { what: "rooms in memory", budget: Infinity },
]) {
  test(`an idle node frees the space of deleted ${what}, and then writes nothing`, async (t) => {
    const { world, q, keys, bytesIn, data } = await start(t, budget);
    const write = (key: string, value: string | null) =>
      what.startsWith("rooms") ? q.keyed(notes).at(key).call(value) : value ? keys.put(key, value) : keys.delete(key);
    await inTens(0, 400, (key) => write(key, VALUE));
    await world.sleep(5_000);
    assert.ok(bytesIn("snapshot/") > 2_000 * KIB);
    await inTens(20, 400, (key) => write(key, null));
    await world.sleep(25_000);
    assert.ok(bytesIn("snapshot/") < 700 * KIB, `snapshots and reserves have ${bytesIn("snapshot/")} bytes`);
    const { checkpointBytes } = data();
    await inTens(0, 20, (key) => write(key, VALUE));
    await world.sleep(5_000);
    assert.equal(data().checkpointBytes, checkpointBytes, "overwrites are no reason");
  });
}

test("a follower that has stopped right after the deletes frees their space, although nobody writes", async (t) => {
  const { cluster, world, q } = await start(t, 0, { nodes: 3 });
  await inTens(0, 20, (key) => q.keyed(notes).at(key).call(VALUE.repeat(8)));
  const leader = await cluster.leader(2);
  const follower = cluster.others(leader)[0]!;
  await follower.restart();
  await inTens(0, 20, (key) => q.keyed(notes).at(key).call(null));
  await q.close();
  await world.until(() => follower.replica(2)?.state().appliedTo === leader.replica(2)!.state().chosenTo);
  await follower.restart();
  const snapshotBytes = () => follower.replica(2)?.state().snapshotBytes ?? Infinity;
  await world.until(() => snapshotBytes() < 50 * KIB, 15_000);
});

for (const descending of [false, true]) {
  test(`the ${descending ? "last" : "first"} key of a queue on disk costs no more reads after many deletes`, async (t) => {
    const { world, keys, data } = await start(t, 0);
    await inTens(0, 500, (key) => keys.put(key, VALUE));
    await world.sleep(2_000);
    const readsOfTen = async (): Promise<number> => {
      const before = data().coldReads + data().unforeseenReads;
      for (let count = 0; count < 10; count++)
        await keys.delete((await keys.range(ALL, { limit: 1, descending })).entries[0]!.key);
      return data().coldReads + data().unforeseenReads - before;
    };
    const atFirst = await readsOfTen();
    for (let round = 0; round < 8; round++) await readsOfTen();
    const atLast = await readsOfTen();
    assert.ok(atFirst > 0 && atLast <= 3 * atFirst, `${atFirst} reads at first, and then ${atLast}`);
  });
}

test("a delete with a limit takes more large values than one command may read", async (t) => {
  const { world, keys } = await start(t, 0, {
    hostLimits: {
      ...hostLimitsOf({
        segmentBytes: 4 << 20,
        unitBytesMax: 1 << 20,
        commandBytesMax: 512 * KIB,
        batchBytesMax: 512 * KIB,
      }),
      dataBytesMax: () => 0,
    },
  });
  for (let index = 0; index < 24; index++) await keys.put(keyOf(index), new Uint8Array(400 * KIB));
  await world.sleep(2_000);
  await assert.rejects(keys.deleteRange(ALL), { code: "MEMORY_FULL" });
  assert.deepEqual(await keys.deleteRange(ALL, { limit: 23 }), { count: 23, previous: [], more: true });
  assert.equal((await keys.range(ALL, { keysOnly: true })).entries[0]!.key, keyOf(23));
});

for (const { groups, diskBytes } of [
  { groups: 4, diskBytes: 2_048 * KIB },
  { groups: 1, diskBytes: 1_800 * KIB },
])
  test(`a disk that ${groups} groups have filled takes writes again once half of the data is deleted`, async (t) => {
    const { world, node, q } = await start(t, 256 * KIB, { groups });
    node.disk.memory.bytesMax = diskBytes;
    const tenant = (index: number) => q.tenants("items").at(`t${index}`);
    const put = (index: number): Promise<boolean> =>
      tenant(index)
        .put("key", VALUE.repeat(2))
        .then(
          () => true,
          (error) => (assert.equal(error.code, "DISK_FULL"), false),
        );
    let count = 0;
    for (let refusals = 0; refusals < 3;) {
      [count, refusals] = (await put(count)) ? [count + 1, 0] : [count, refusals + 1];
      if (refusals > 0) await world.sleep(5_000);
    }
    for (let index = 0; index < count / 2; index++) await tenant(index).delete("key");
    for (let index = 0; index < count / 4; index++) await world.until(() => put(index), 35_000);
  });
