import assert from "node:assert/strict";
import { test } from "node:test";
import { Ownership } from "../../../packages/keyed/src/transactions/ownership.ts";
import { span } from "./spans.ts";

const holdingsOf = (ownership: Ownership) =>
  ownership.of("m").all.map(({ from, end, value }) => [`${from}-${end}`, value]);

test("neighbours join if the group owns both, or if both went to one group, whose later revision stays", () => {
  const ownership = new Ownership([]);
  const to = (group: number, revision: number) => ({ group, revision });
  for (const [keys, holding] of [
    ["a-b", null],
    ["b-c", null],
    ["c-d", to(3, 5)],
    ["d-e", to(3, 9)],
    ["e-f", to(3, 7)],
    ["f-g", to(4, 1)],
    ["g-h", null],
  ])
    ownership.set("m", span(keys), holding);
  assert.deepEqual(holdingsOf(ownership), [
    ["a-c", null],
    ["c-f", to(3, 9)],
    ["f-g", to(4, 1)],
    ["g-h", null],
  ]);
});
