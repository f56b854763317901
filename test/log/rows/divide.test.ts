import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { Tables } from "./tables.ts";

const keyOf = (index: number): string => String(index).padStart(4, "0");

test("a cold table guesses the sizes of its spans without a read, also if newer files replace rows", (t) => {
  t.after(lowerKnobs({ "rows.blockBytes": 1_000, "rows.indexedBlocks": 2 }));
  const saved = new Tables();
  for (const step of [1, 2]) {
    for (let index = 0; index < 1_000; index += step) saved.texts.set(keyOf(index), String(step).repeat(100));
    saved.save(step);
  }
  const { rows } = new Tables(saved.folder).texts;
  saved.folder.fail("read");
  const first = rows.divide({ from: keyOf(200), end: "" }, 300)!;
  assert.ok(Math.abs(Number(first.end) - 500) < 50 && Math.abs(first.rows - 300) < 50, JSON.stringify(first));
  const rest = rows.divide({ from: first.end, end: keyOf(900) }, Infinity)!;
  assert.ok(rest.end < keyOf(900) && Math.abs(first.rows + rest.rows - 700) < 70, JSON.stringify(rest));
  assert.equal(rows.divide({ from: rest.end, end: keyOf(900) }, Infinity), null);
});
