import assert from "node:assert/strict";
import { test } from "node:test";
import { SpanIndex } from "../../../packages/keyed/src/transactions/span-index.ts";
import { reading, span, writing } from "./spans.ts";

function indexOf(holders) {
  const index = new SpanIndex();
  const set = (id: string, ...accesses) => index.set(id, { id, accesses });
  for (const [id, access] of Object.entries(holders)) set(id, access);
  const find = (text: string, writes = true, machine = "m") =>
    index
      .conflicts(machine, span(text), writes)
      .map(({ holder }) => String(holder.id))
      .sort()
      .join(" ");
  return { index, set, find };
}

test("a writer meets all holders that overlap it, and a reader only those that write", () => {
  const { find } = indexOf({ b: writing("b"), c: reading("c"), wide: writing("d-f"), other: writing("b", "n") });
  assert.deepEqual(
    ["a", "b", "c", "e", "f"].map((key) => find(key)),
    ["", "b", "c", "wide", ""],
  );
  assert.deepEqual(
    ["a-b", "b-c", "b-d", "c-e", "f-z"].map((keys) => find(keys)),
    ["", "b", "b c", "c wide", ""],
  );
  assert.deepEqual([find("a-z", false), find("a-z", true, "n"), find("a-z", true, "o")], ["b wide", "other", ""]);
});

test("a holder that is deleted or replaced frees its spans, and leaves those of others", () => {
  const { index, set, find } = indexOf({
    one: reading("a"),
    two: reading("a"),
    three: reading("a-c"),
    four: reading("a-c"),
  });
  for (const id of ["one", "three", "unknown"]) index.delete(id);
  assert.deepEqual([find("a"), index.size], ["four two", 2]);
  set("two", reading("x"));
  assert.deepEqual([find("a"), find("x"), [...index.values()].map(({ id }) => id)], ["four", "two", ["four", "two"]]);
});

test("a search for a wide span sees the keys that came and went since the last one", () => {
  const { index, set, find } = indexOf({ a: writing("a"), b: writing("b") });
  assert.equal(find("a-z"), "a b");
  index.delete("a");
  set("c", writing("c"));
  assert.equal(find("a-z"), "b c");
  for (const id of ["b", "c"]) index.delete(id);
  set("d", writing("d"));
  assert.equal(find("a-z"), "d");
});
