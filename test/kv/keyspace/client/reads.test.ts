import assert from "node:assert/strict";
import { test } from "node:test";
import { keyspaceCodecs } from "@quorate/kv";
import { Groups, keysOf, toArray } from "./groups.ts";

const ALL = { prefix: "" };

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
