import assert from "node:assert/strict";
import { test } from "node:test";
import { findOtherLimit } from "../../bench/sites/scale.ts";

const BOUNDED = { nodes: [0.7, 0.99], machine: 0.6, load: 0.3 };

test("a rate counts if the busiest node was at its bound, and nothing else was", () => {
  assert.equal(findOtherLimit(BOUNDED), null);
});

for (const { what, usage, why } of [
  { what: "the machine was busy", usage: { machine: 0.95 }, why: /machine was 95 % busy/ },
  { what: "the load had no time left", usage: { load: 0.95 }, why: /load was 95 % busy/ },
  { what: "no node reached its bound", usage: { nodes: [0.7, 0.9] }, why: /90 % of its bound/ },
  { what: "a node exceeded its bound", usage: { nodes: [1, 1.1] }, why: /110 % of its bound/ },
])
  test(`a rate is refused if ${what}`, () => assert.match(findOtherLimit({ ...BOUNDED, ...usage })!, why));
