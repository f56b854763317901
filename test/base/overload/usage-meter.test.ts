import assert from "node:assert/strict";
import { test } from "node:test";
import { UsageMeter } from "@quorate/base";

test("a heavy user is found among many light ones, and forgotten some seconds later", () => {
  const meter = new UsageMeter();
  for (let index = 0; index < 4_000; index++) {
    meter.add("heavy", 3, index);
    meter.add(`light ${index}`, 1, index);
  }
  assert.deepEqual(meter.top(1, 4_000), [{ key: "heavy", share: 0.75 }]);
  assert.deepEqual(meter.top(1, 9_000), []);
});
