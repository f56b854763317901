import assert from "node:assert/strict";
import { test } from "node:test";
import { reasonOf } from "@quorate/base";

test("a reason is the message of what was thrown, or else describes it, in at most 1,000 characters", () => {
  for (const [thrown, reason] of [
    [new Error("message"), "message"],
    [new RangeError(), "RangeError"],
    [{ message: 7 }, '{"message":7}'],
    [null, "null"],
    ["x".repeat(1_000), "x".repeat(1_000)],
    ["x".repeat(1_001), `${"x".repeat(1_000)}…`],
  ])
    assert.equal(reasonOf(thrown), reason);
});
