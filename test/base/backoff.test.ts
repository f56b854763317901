import assert from "node:assert/strict";
import { test } from "node:test";

import { backoffMs, nextBackoffMs } from "@quorate/base";

test("a backoff doubles up to its limit, and stays there after the power has overflowed", () => {
  const pauses = [0, 1, 2, 3, 5_000].map((doublings) => backoffMs(100, doublings, 500));
  assert.deepEqual(pauses, [100, 200, 400, 500, 500]);
  assert.equal(backoffMs(1, 40), 2 ** 40);
});

test("the next backoff follows from the last one", () => {
  const pauses = [100, 400, 500].map((lastMs) => nextBackoffMs(lastMs, 500));
  assert.deepEqual(pauses, [200, 500, 500]);
  assert.equal(nextBackoffMs(500), 1_000);
});
