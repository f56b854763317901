import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { isResourceFailure } from "../../packages/base/src/resource-failure.ts";

const OVERFLOW = new RangeError("Maximum call stack size exceeded");
const wrapped = (cause: unknown, times: number): unknown =>
  times === 0 ? cause : wrapped(new Error("outer", { cause }), times - 1);

test("rule 28: only the engine's own lack of stack or memory stops a replica, also within up to seven other errors", () => {
  const firefox = Object.assign(new Error("too much recursion"), { name: "InternalError" });
  for (const error of [OVERFLOW, firefox, wrapped(OVERFLOW, 7)]) assert.equal(isResourceFailure(error), true);
  const others = [
    new RangeError("Invalid string length"),
    new Error("out of memory"),
    wrapped(OVERFLOW, 8),
    { name: "InternalError", message: "out of memory" },
    null,
  ];
  for (const error of [...others, wrapped(new QuorateError("BAD_COMMAND", "", { outcome: "not-applied" }), 8)])
    assert.equal(isResourceFailure(error), false);
});
