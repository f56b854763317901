import assert from "node:assert/strict";
import { test } from "node:test";
import { requireSynchronous } from "../../packages/base/src/synchronous.ts";

test("a thenable that is no promise is refused without being started", () => {
  const then = () => assert.fail("it was started");
  // oxlint-disable-next-line unicorn/no-thenable -- a query builder is such an object
  assert.throws(() => requireSynchronous("apply", { then }), /"apply" returned a promise/);
});
