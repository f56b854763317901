import assert from "node:assert/strict";
import { test } from "node:test";
import { BusyKeys } from "../../../packages/keyed/src/rooms/key-memory.ts";

/** Busy keys of these weights, which were all used in second 0. */
function busyKeysOf(weights: readonly number[], decodedBytesMax = Infinity) {
  const busyKeys = new BusyKeys();
  busyKeys.sweep(0, decodedBytesMax);
  const usage = busyKeys.createUsage(busyKeys);
  const evicted: number[] = [];
  const keys = weights.map((weight, index) => {
    const key = {
      weight,
      usage,
      usedSecond: 0,
      isRecent: true,
      evict: () => (evicted.push(index), busyKeys.remove(key)),
    };
    busyKeys.add(key);
    return key;
  });
  return { busyKeys, usage, keys, evicted };
}

test("above the limit, a sweep encodes the keys that were not used since the last one, until the rest fits", () => {
  const { busyKeys, keys, evicted } = busyKeysOf([10, 10, 10, 10]);
  busyKeys.sweep(0, 20);
  assert.deepEqual(evicted, []);
  keys[0].isRecent = true;
  busyKeys.sweep(0, 20);
  assert.deepEqual(evicted, [1, 2]);
});

test("a small key is encoded after ten idle seconds, and a large one after a minute", () => {
  const { busyKeys, evicted } = busyKeysOf([100, 100_000]);
  busyKeys.sweep(10_000, Infinity);
  assert.deepEqual(evicted, [0]);
  busyKeys.sweep(60_000, Infinity);
  assert.deepEqual(evicted, [0, 1]);
});

test("a sweep visits few busy keys while memory suffices, and later sweeps still reach the idle ones", () => {
  const { busyKeys, keys, evicted } = busyKeysOf(Array(1_000).fill(10));
  for (const key of keys.slice(0, -1)) key.usedSecond = 10;
  busyKeys.sweep(10_000, Infinity);
  assert.ok(keys.filter(({ isRecent }) => isRecent).length > keys.length / 2);
  for (let sweeps = 0; sweeps < 10; sweeps++) busyKeys.sweep(10_000, Infinity);
  assert.deepEqual(evicted, [999]);
});

test("a step makes room by encoding other keys than its own, and visits at most 16", () => {
  const few = busyKeysOf([10, 10, 10], 20);
  few.busyKeys.makeRoom(few.keys[0]);
  assert.deepEqual(few.evicted, [1]);
  const many = busyKeysOf(Array(10).fill(10), 0);
  many.busyKeys.makeRoom(null);
  assert.equal(many.evicted.length, 6);
});

test("at most ten warnings wait, and each is taken once", () => {
  const busyKeys = new BusyKeys();
  for (let count = 0; count < 11; count++) busyKeys.warn(`${count}`);
  assert.deepEqual([busyKeys.takeWarnings().length, busyKeys.takeWarnings()], [10, []]);
});
