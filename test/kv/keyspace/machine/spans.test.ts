import assert from "node:assert/strict";
import { test } from "node:test";
import { spansOfCommand, spansOfQuery } from "../../../../packages/kv/src/keyspace/machine/spans.ts";
import { remove } from "../group.ts";

test("a delete writes its range, a read only reads it, and an empty range touches nothing", () => {
  const read = { kind: "range", range: { kind: "prefix", from: "m", end: "" } };
  const operations = [remove("a", "c"), remove("d", "d"), read];
  assert.deepEqual(spansOfCommand({ kind: "transaction", when: [], operations, otherwise: [] }), [
    { span: { from: "a", end: "c" }, writes: true },
    { span: { from: "m", end: "n" }, writes: false },
  ]);
});

test("a page needs no span, because the group clips it to what it serves", () => {
  assert.deepEqual(spansOfQuery({ kind: "page", from: "a", end: "b", limit: 0, flags: 0 }), []);
});
