import assert from "node:assert/strict";
import { test } from "node:test";
import { showTimeSpan } from "../../../../sim/src/world/facts/show-time-span.ts";

test("a report shows a short fault in milliseconds, and rounds a longer one to the nearest tenth of a second", () => {
  for (const { ms, text } of [
    { ms: 0, text: "0 s" },
    { ms: 0.2, text: "1 ms" },
    { ms: 30, text: "30 ms" },
    { ms: 1_499.7, text: "1.5 s" },
    { ms: 5_400_000, text: "1 h 30 min" },
  ])
    assert.equal(showTimeSpan(ms), text);
  for (let tenths = 1; tenths < 600; tenths++) assert.equal(showTimeSpan(100 * tenths), `${tenths / 10} s`);
});
