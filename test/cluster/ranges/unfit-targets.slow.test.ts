/** A cluster grows by nodes that answer, but whose disks are full or stalled for a while. A map is the model of its keys. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readClusterView } from "@quorate/cluster";
import { bytesOf } from "@quorate/placement";
import * as fc from "fast-check";
import { IS_ABRIDGED } from "../../abridged.ts";
import { collect, names, startRanges } from "./range-cluster.ts";

const KEYS = names(100);
const VALUE_BYTES = 1_000;
const LIMITS = { rangeRoundMs: 300, splitAfterMs: 500, mergeAfterMs: 1_000, moveRetryMs: 2_000, splitBytes: 256_000 };
const FAULTY_MS = 5_000;

/** Each returns the function that ends it. */
const FAULTS = {
  none: () => () => undefined,
  full: (disk) => disk.fill({ freeBytes: 0, copiesOnWrite: false }),
  stalled: (disk) => disk.stall(),
};

/** The fault of a new node begins before, during or after the moves to it. */
const newNode = fc.record({ fault: fc.constantFrom(...Object.keys(FAULTS)), afterMs: fc.nat(2_500) });

/** Returns the load of the fullest node, in multiples of the mean. */
async function measureFullest({ cluster, admin, operator }): Promise<number> {
  const sizes = new Map((await operator.read(true)).groups.map((each) => [each.group, bytesOf(each)]));
  const { groups } = await readClusterView(admin, { timeoutMs: 5_000 });
  const loads = cluster.nodes.map(({ id }) =>
    groups
      .filter(({ voters }) => voters.some(({ member }) => member.node === id))
      .reduce((sum, { group }) => sum + (sizes.get(group) ?? 0), 0),
  );
  return (Math.max(...loads) * loads.length) / loads.reduce((sum, bytes) => sum + bytes);
}

async function grow(t, seed: number, newNodes): Promise<void> {
  const started = await startRanges(t, { seed, machines: [], groups: undefined, rangeLimits: LIMITS });
  const { cluster, world, quorate, eventually } = started;
  const orders = quorate.keyspace("orders");
  /** By key: its last acknowledged value, and later ones whose outcome is unknown. */
  const model = new Map<string, string[]>();
  async function put(key: string, count: number): Promise<void> {
    const text = `${count}`.padEnd(VALUE_BYTES);
    try {
      await orders.put(key, text, { timeoutMs: 1_000 });
      model.set(key, [text]);
    } catch (error) {
      if (!model.has(key)) throw error;
      if (error.outcome !== "not-applied") model.get(key)!.push(text);
    }
  }
  await orders.get("absent");
  await Promise.all(KEYS.map(put));

  const joined = [];
  while (joined.length < newNodes.length) joined.push(await cluster.join());
  const faults = newNodes.map(async ({ fault, afterMs }, index) => {
    await world.sleep(afterMs);
    const end = FAULTS[fault](joined[index].disk);
    await world.sleep(FAULTY_MS - afterMs);
    end();
  });
  // No key is written twice, so a late write cannot replace a newer one.
  for (let count = 0, endMs = world.nowMs + FAULTY_MS; world.nowMs < endMs; count++, await world.sleep(100))
    await put(KEYS[(37 * count) % KEYS.length]!, KEYS.length + count);
  await Promise.all(faults);

  await eventually(async () => (await measureFullest(started)) < 1.25);
  const entries = await collect(orders.scan({ prefix: "" }));
  assert.deepEqual(
    entries.map(({ key }) => key),
    KEYS,
  );
  for (const { key, text } of entries)
    assert.ok(model.get(key)!.includes(text), `${key} has the value ${Number(text)}`);
}

test("moves to full or stalled nodes lose no key, and afterwards no node has a quarter more than the mean", (t) =>
  fc.assert(
    fc.property(fc.nat(1_000_000), fc.array(newNode, { minLength: 1, maxLength: 3 }), (seed, newNodes) =>
      t.test(JSON.stringify({ seed, newNodes }), (each) => grow(each, seed, newNodes)),
    ),
    { numRuns: IS_ABRIDGED ? 1 : 10, plugins: [fc.unbiased()] },
  ));
