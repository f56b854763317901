import assert from "node:assert/strict";
import { test } from "node:test";
import { RangeCache } from "../../packages/client/src/groups/range-cache.ts";

const hint = (from, end, group, revision) => ({ from, end, group, revision });
const groupsOf = (cache) => ["a", "b", "c"].map((key) => cache.find(key)?.group ?? null);

test("a hint replaces those up to its revision, and a linearizable one all that were stored before its lookup", () => {
  for (const [revision, lookup, groups] of [
    [4, "stale", [3, 2, 3]],
    [5, "stale", [3, 3, 3]],
    [4, "began after", [3, 3, 3]],
    [4, "began before", [3, 2, 3]],
  ]) {
    const cache = new RangeCache();
    const before = cache.time;
    cache.add(hint("b", "c", 2, 5));
    cache.add(hint("a", "d", 3, revision), { "began after": cache.time, "began before": before }[lookup]);
    assert.deepEqual(groupsOf(cache), groups, JSON.stringify([revision, lookup]));
  }
});

test("a refusal drops only the hints of its group and range that are not newer", () => {
  for (const [group, revision, groups] of [
    [2, 5, [2, null, 2]],
    [2, 4, [2, 2, 2]],
    [3, 5, [2, 2, 2]],
  ]) {
    const cache = new RangeCache();
    cache.add(hint("a", "d", 2, 5));
    cache.refuse(hint("b", "c", group, revision));
    cache.add(hint("a", "d", 7, 1));
    assert.deepEqual([groupsOf(cache), cache.knows("b"), cache.knows("e")], [groups, true, false]);
  }
});
