import assert from "node:assert/strict";
import { test } from "node:test";
import { POSITIONS } from "@quorate/ranges";
import { Ownership } from "../../../../packages/machine/src/system/transactions/ownership.ts";
import { span } from "./spans.ts";

const holdingsOf = (ownership: Ownership) =>
  ownership.of("m").all.map(({ from, end, value }) => [`${from}-${end}`, value]);

test("a group owns a span only if it has all of it, for this machine", () => {
  const ownership = new Ownership([[0, POSITIONS]]);
  ownership.set("m", span("c-e"), { group: 3, revision: 1 });
  assert.deepEqual(
    ["a-c", "a-d", "c", "d-f", "e"].map((keys) => ownership.owns("m", span(keys))),
    [true, false, false, false, true],
  );
  assert.deepEqual([ownership.owns("other", span("c")), new Ownership([]).owns("m", span("c"))], [true, false]);
});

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
