import assert from "node:assert/strict";
import { test } from "node:test";
import { Eviction } from "../../../../packages/log/src/host/upkeep/eviction.ts";

/** A table whose unchanged rows take 100 bytes each. */
function tableOf(rows: number, otherBytes = 0) {
  const keys = { size: rows };
  return {
    memory: { keys: () => keys },
    changedBytes: 0,
    get memoryBytes() {
      return otherBytes + 100 * keys.size;
    },
    evict(visits: number): number {
      const count = Math.min(visits, keys.size);
      keys.size -= count;
      return count;
    },
  };
}

/** Returns the rows that each table keeps after one round. */
function evict(tables: readonly ReturnType<typeof tableOf>[], bytesMax: number): number[] {
  const bytes = tables.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
  new Eviction().evict(tables as never, bytes - bytesMax);
  return tables.map(({ memory }) => memory.keys().size);
}

test("rows leave the largest table first, so that small ones stay whole", () => {
  assert.deepEqual(evict([tableOf(100), tableOf(1_000)], 100_000), [100, 872]);
});

test("a table that takes memory without having rows does not shield smaller ones", () => {
  assert.deepEqual(evict([tableOf(0, 90_000), tableOf(128)], 100_000), [0, 64]);
});
