import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { toBounds, isInBounds, findPrefixEnd } from "../../../packages/kv/src/machine/range.ts";
import { LogOfOne } from "../log-of-one.ts";

const text = fc.string({ unit: fc.constantFrom("a", "b", "\ud7ff", "\uffff", "\u{10ffff}"), maxLength: 4 });

test("the bounds of a prefix hold exactly the keys that begin with it", async () => {
  await fc.assert(
    fc.property(text, text, (prefix, key) => {
      assert.equal(isInBounds(toBounds({ kind: "prefix", from: prefix, end: "" }), key), key.startsWith(prefix));
    }),
    { seed: 5, numRuns: 2000 },
  );
});

test("the end of a prefix that nothing can follow is the end of the store", () => {
  assert.equal(findPrefixEnd(""), "");
  assert.equal(findPrefixEnd("\uffff\uffff"), "");
  assert.equal(findPrefixEnd("a\uffff"), "b");
});

function readKeys(log, { after = "", flags = 0 } = {}) {
  const range = { kind: "span", from: "c", end: "f" };
  const { entries } = log.query({ kind: "range", range, after, limit: 0, flags, atRevision: 0 });
  return entries.map(([key]) => key).join("");
}

test("a page has at most pageBytesMax, but at least one key", () => {
  for (const [pageBytesMax, keys] of [
    [260, "cd"],
    [259, "c"],
    [1, "c"],
  ]) {
    const log = new LogOfOne({ pageBytesMax });
    for (const key of "cde") log.put(key, "");
    assert.equal(readKeys(log), keys);
  }
});
