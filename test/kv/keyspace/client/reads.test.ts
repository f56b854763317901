import assert from "node:assert/strict";
import { test } from "node:test";
import { keyspaceCodecs } from "@quorate/kv";
import { fourGroups, Groups, keysOf, toArray } from "./groups.ts";

const ALL = { prefix: "" };

test("a scan yields each key once and in order, for each page size, direction and limit", async () => {
  for (const pageKeysMax of [1, 2, 9]) {
    const { keyspace } = fourGroups({ pageKeysMax });
    for (const [descending, keys] of [
      [false, "abcdegh"],
      [true, "hgedcba"],
    ])
      for (const limit of [0, 1, 2, 3, 7])
        assert.equal(keysOf(await toArray(keyspace.scan(ALL, { descending, limit }))), keys.slice(0, limit || 9));
  }
});

test("a count adds up the pages of all groups", async () => {
  assert.deepEqual(await fourGroups({ countKeysMax: 2 }).keyspace.count({ from: "b" }), { count: 6 });
});

test("an empty range is read without a request", async () => {
  const groups = fourGroups();
  assert.deepEqual(await groups.keyspace.count({ from: "d", end: "b" }), { count: 0 });
  assert.deepEqual(groups.requests, []);
});

for (const [end, lastKey] of [
  ["d", "c5"],
  ["c\0", "c"],
  ["\u{10000}", "\ud7ffz"],
  ["\ue000", "\u{10ffff}z"],
])
  test(`a descending read below ${JSON.stringify(end)} finds the group of its last key with one lookup`, async (t) => {
    const groups = new Groups([lastKey, end]);
    for (const key of ["a", lastKey, end]) groups.put(key, "");
    const ask = t.mock.method(groups, "ask");
    const entries = await toArray(groups.keyspace.scan({ from: "a", end }, { descending: true, limit: 1 }));
    assert.deepEqual([keysOf(entries), ask.mock.callCount()], [lastKey, 1]);
  });

test("a descending read also finds a range that begins just below its end", async () => {
  const lastKey = "c\uffff\uffff\uffff";
  const groups = new Groups([lastKey]);
  for (const key of ["a", lastKey]) groups.put(key, "");
  assert.equal(
    keysOf(await toArray(groups.keyspace.scan({ from: "a", end: "d" }, { descending: true }))),
    `${lastKey}a`,
  );
});

test("an answer of the wrong kind is an error, not an empty result", async () => {
  const groups = new Groups();
  const bytes = keyspaceCodecs.answer.encode({ kind: "transaction", succeeded: true, results: [] });
  groups.callerOf = () => ({ read: async () => ({ bytes }) });
  for (const read of [() => groups.keyspace.range(ALL), () => groups.keyspace.get("a")])
    await assert.rejects(read, { name: "TypeError", message: /of kind transaction/ });
});
