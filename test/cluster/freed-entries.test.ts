import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { fromReducer } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { type ClusterOptions, startCluster } from "./virtual-cluster.ts";

const CALLS = 30;
const valueOf = (index: number): Uint8Array => new Uint8Array(500).fill(index);
const ALL_VALUES = Array.from({ length: CALLS }, (_, index) => valueOf(index));

const list = fromReducer({
  name: "list",
  version: 1,
  initial: [] as readonly Uint8Array[],
  apply: (values, value: Uint8Array) => [[...values, value], null],
});

/** Appends all values to `machine`, while one follower misses the later ones. Returns the nodes that have freed an entry. */
async function appendAll(t: TestContext, machine: typeof list, options: ClusterOptions = {}): Promise<number[]> {
  t.after(lowerKnobs({ "buffers.largeBytesMin": 64 }));
  const applied: [node: number, Entry][] = [];
  const cluster = await startCluster(t, {
    machines: [machine],
    limits: { cacheBytesMax: 6_000 },
    perNode: ({ id }) => ({
      hooks: {
        beforeOpen(replica) {
          const observer = replica.observer!;
          const passOn = observer.applied.bind(observer);
          observer.applied = (entry, ...others) => {
            applied.push([id, entry]);
            passOn(entry, ...others);
          };
          return replica;
        },
      },
    }),
    ...options,
  });
  const client = cluster.connect().machine(machine);
  const [follower] = cluster.others(await cluster.leader());
  for (const value of ALL_VALUES.slice(0, CALLS / 2)) await client.call(value);
  const reconnect = cluster.world.isolate(follower);
  for (const value of ALL_VALUES.slice(CALLS / 2)) await client.call(value);
  reconnect();
  for (const { id } of cluster.nodes)
    assert.deepEqual(await client.read(null, { level: "session", at: id }), ALL_VALUES, `node ${id}`);
  const freed = applied.filter(([, { bytes }]) => (bytes.buffer as ArrayBuffer).detached);
  return [...new Set(freed.map(([node]) => node))].sort((one, other) => one - other);
}

test("each node frees applied entries, and a reducer keeps their values, also on a follower that lags", async (t) => {
  assert.deepEqual(await appendAll(t, list), [1, 2, 3]);
});

test("nodes free no entries that their transport shares among them", async (t) => {
  assert.deepEqual(await appendAll(t, list, { setup: { wire: false } }), []);
});

test("a hand-written codec that keeps views of its commands loses nothing", async (t) => {
  const same = (bytes: Uint8Array): Uint8Array => bytes;
  const { name, version, create, restore, codecs } = list;
  const keeper = { name, version, create, restore, codecs: { ...codecs, command: { encode: same, decode: same } } };
  assert.deepEqual(await appendAll(t, keeper as typeof list), []);
});
