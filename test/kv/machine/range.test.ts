import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { toBounds, isInBounds, findPrefixEnd } from "../../../packages/kv/src/machine/range.ts";
import { LogOfOne } from "../log-of-one.ts";

const text = fc.string({ unit: fc.constantFrom("a", "b", "\ud7ff", "\uffff", "\u{10ffff}"), maxLength: 4 });

test("the bounds of a prefix hold exactly the keys that begin with it", () => {
  fc.assert(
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

test("keys are in the order of their UTF-16 units, not of their code points", () => {
  const log = new LogOfOne();
  for (const key of ["\uffff", "\u{10000}", "z"]) log.put(key, "");
  const answer = log.query({
    kind: "range",
    range: { kind: "prefix", from: "", end: "" },
    after: "",
    limit: 0,
    flags: 32,
    atRevision: 0,
  });
  assert.deepEqual(answer.kind === "range" && answer.entries.map(([key]) => key), ["z", "\u{10000}", "\uffff"]);
});

test("pages of any size, in either direction, join to the whole range", () => {
  const log = new LogOfOne({ pageBytesMax: 700 });
  const keys = Array.from({ length: 30 }, (_, index) => `k${String(index).padStart(2, "0")}`);
  for (const key of keys) log.put(key, "x".repeat(100));
  for (const flags of [0, 16, 64]) {
    for (const limit of [0, 1, 7]) {
      const told: unknown[] = [];
      let count = 0;
      for (let after = ""; ;) {
        const answer = log.query({
          kind: "range",
          range: { kind: "span", from: "k05", end: "k20" },
          after: after,
          limit: limit,
          flags: flags,
          atRevision: 0,
        });
        assert.ok(answer.kind === "range");
        told.push(...answer.entries.map(([key]) => key));
        count += answer.count;
        after = answer.next;
        if (flags === 64) after = "";
        if (after === "") break;
      }
      const expected = keys.slice(5, 20);
      if (flags === 16) expected.reverse();
      if (flags !== 64) assert.deepEqual([told, count], [expected, 15]);
      else assert.equal(count, limit === 0 ? 15 : limit);
    }
  }
});

function readKeys(log, { after = "", flags = 0 } = {}) {
  const range = { kind: "span", from: "c", end: "f" };
  const { entries } = log.query({ kind: "range", range, after, limit: 0, flags, atRevision: 0 });
  return entries.map(([key]) => key).join("");
}

test("a cursor outside of a range does not widen it", () => {
  const log = new LogOfOne();
  for (const key of "abcdefgh") log.put(key, "");
  assert.equal(readKeys(log, { after: "a" }), "cde");
  assert.equal(readKeys(log, { after: "h", flags: 16 }), "edc");
});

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
