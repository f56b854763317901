import assert from "node:assert/strict";
import { test } from "node:test";
import { listOutdatedKeys } from "../../../packages/keyed/src/rooms/key-lists.ts";

/** Keys in ascending order, with the given versions. Each state has `size` bytes. */
function statesOf(versions: readonly number[], size = 1) {
  const stored = versions.map((version, index) => ({ key: String(100_000 + index), version }));
  return {
    versions: new Map(
      [...new Set(versions)].map((version) => [version, versions.filter((each) => each === version).length]),
    ),
    after: (after: string) => stored.filter(({ key }) => key > after),
    cells: { sizeOf: () => size },
    rows: { pageRowsMax: Infinity },
  };
}

function outdated(states, limit = 9) {
  const { keys, next } = listOutdatedKeys(states, 2, { after: "", limit });
  return [keys.length, next];
}

test("a page of outdated keys ends at its limit, above 256 KiB, or after 20,000 keys", () => {
  assert.deepEqual(outdated(statesOf([1, 2, 1])), [2, null]);
  assert.deepEqual(outdated(statesOf([2, 1, 1]), 1), [1, "100001"]);
  assert.deepEqual(outdated(statesOf([1, 1, 1], 256 << 10)), [2, "100001"]);
  assert.deepEqual(outdated(statesOf([...Array(20_000).fill(2), 1])), [0, "119999"]);
  assert.deepEqual(outdated(statesOf([2, 2]), 0), [0, null]);
});
