import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientOptions } from "@quorate/client";
import { kv } from "@quorate/kv";
import { keyedClient } from "../../packages/sdk/src/keyed-client.ts";
import { KeyedCluster, rooms } from "./keyed-cluster.ts";

const KIB = 1024;
const WRITES = 100;
const WORD = "x".repeat(2 * KIB);

/** Starts a cluster with small segments, so that a full disk takes effect after a few writes. */
function startCluster(): KeyedCluster {
  const world = new KeyedCluster({
    limits: { batchBytesMax: 4 * KIB, commandBytesMax: 4 * KIB, batchCommandsMax: 8 },
    walLimits: { segmentBytes: 64 * KIB, unitBytesMax: 16 * KIB, cacheBytesMax: 0, recycledMax: 0 },
  });
  world.startWithLeaders();
  return world;
}

function fillDisk(world: KeyedCluster, node: number): void {
  const { disk } = world.cluster.node(node);
  disk.bytesMax = disk.bytesUsed;
}

const CLIENTS: Readonly<Record<string, (node: number) => Partial<ClientOptions>>> = {
  "a client": (node) => ({ endpoints: [`ws://node-${node}`] }),
  "a client behind a proxy": () => ({ endpoints: ["ws://proxy"], staysAtOneNode: true, staysAtEndpoints: true }),
};

for (const [name, optionsFor] of Object.entries(CLIENTS)) {
  test(`${name} gets each change of the store once, although the disk of its node is full`, async () => {
    const world = startCluster();
    const node = world.leaderOf(1) === 3 ? 2 : 3;
    world.proxiedNode = node;
    const events = kv(world.client(optionsFor(node))).watch({ from: "" });
    await world.done(events.started());
    const seen: string[] = [];
    void (async () => {
      for await (const event of events) if (event.kind === "changes") seen.push(...event.changes.map(({ key }) => key));
    })();
    fillDisk(world, node);
    const store = kv(world.client());
    const keys = Array.from({ length: WRITES }, (_, index) => `key ${index}`);
    for (const key of keys) await world.done(store.put(key, WORD));
    assert.ok(seen.length < WRITES);
    await world.run(4000, () => seen.length >= WRITES);
    assert.deepEqual(seen, keys);
  });

  test(`${name} gets the latest state of a key, although the disk of its node is full`, async () => {
    const world = startCluster();
    const key = world.keyIn(2);
    world.proxiedNode = 3;
    const room = keyedClient(world.client(optionsFor(3)), rooms).at(key);
    const seen: number[] = [];
    void (async () => {
      for await (const words of room.watch()) seen.push(words.length);
    })();
    await world.run(1000, () => seen.length === 1);
    fillDisk(world, 3);
    const writer = keyedClient(world.client(), rooms).at(key);
    for (let count = 0; count < WRITES; count++) await world.done(writer.call(WORD));
    assert.ok(seen.at(-1)! < WRITES);
    await world.run(4000, () => seen.at(-1) === WRITES);
    assert.equal(seen.at(-1), WRITES);
    assert.deepEqual(
      seen,
      seen.toSorted((one, other) => one - other),
    );
  });
}

test("a node serves watches again once it has caught up", async () => {
  const world = startCluster();
  const key = world.keyIn(2);
  fillDisk(world, 3);
  const writer = keyedClient(world.client(), rooms).at(key);
  for (let count = 0; count < WRITES; count++) await world.done(writer.call(WORD));
  await world.run(3000);
  world.cluster.node(3).disk.bytesMax = Infinity;
  const appliedAt = (node: number): number => world.replica(node, 2)!.state().appliedTo;
  await world.run(10_000, () => appliedAt(3) === appliedAt(1));
  const room = keyedClient(world.client({ endpoints: ["ws://node-3"], staysAtOneNode: true }), rooms).at(key);
  await world.done(room.watch()[Symbol.asyncIterator]().next());
  await world.run(3000);
  assert.equal(world.replica(3, 2)!.state().watchers, 1);
});
