import assert from "node:assert/strict";
import { test } from "node:test";
import { DueKeys } from "@quorate/base";

test("keys are due by time and then by name, except those that are skipped or removed", () => {
  const due = new DueKeys();
  for (const [key, atMs] of [
    ["c", 5],
    ["b", 5],
    ["a", 9],
    ["gone", 1],
  ])
    due.add(key, atMs);
  due.remove("gone", 1);
  const isB = (key: string) => key === "b";
  assert.deepEqual(
    [due.readDue(4, 9), due.readDue(5, 9), due.readDue(9, 2, isB), due.readDue(9, 1)],
    [[], ["b", "c"], ["c", "a"], ["b"]],
  );
  assert.deepEqual([due.dueMs(), due.dueMs((key) => key !== "a"), due.dueMs(() => true)], [5, 9, Infinity]);
  assert.deepEqual(
    [[...due.from(6)], [...due.from(5, isB)]],
    [
      [[9, "a"]],
      [
        [5, "c"],
        [9, "a"],
      ],
    ],
  );
});
