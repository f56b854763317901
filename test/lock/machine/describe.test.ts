import assert from "node:assert/strict";
import { test } from "node:test";
import { LogOfOne, want } from "../log-of-one.ts";

test("a description lists the first 16 holders and waiters, and counts all", () => {
  const log = new LogOfOne();
  for (let claim = 1; claim <= 34; claim++) log.acquire(1, claim, [want("s", "permits", 1, 17)]);
  const { occupants, occupantCount, waiters, waiterCount } = log.query({ kind: "describe", lock: "s" }).lock;
  assert.deepEqual([occupants.length, occupantCount, waiters.length, waiterCount], [16, 17, 16, 17]);
  assert.deepEqual([occupants[0].claim, waiters[0].claim], [1, 18]);
});

test("a list has the lowest names, in whichever order they were acquired, and says whether more follow", () => {
  for (const names of ["abcde", "edcba", "cedab"]) {
    const log = new LogOfOne();
    for (const name of names) log.acquire(1, name.charCodeAt(0), [want(name)]);
    for (const [limit, expected, hasMore] of [
      [2, "ab", true],
      [4, "abcd", true],
      [5, "abcde", false],
    ]) {
      const { locks, more } = log.query({ kind: "list", prefix: "", after: "", limit });
      assert.deepEqual([locks.map(({ name }) => name).join(""), more], [expected, hasMore]);
    }
  }
});
