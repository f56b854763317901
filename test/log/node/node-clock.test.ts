import assert from "node:assert/strict";
import { test } from "node:test";
import { createNodeClock } from "@quorate/log/node";

test("only a background timer lets the process end before it runs", () => {
  const clock = createNodeClock();
  const countTimers = (): number => process.getActiveResourcesInfo().filter((name) => name === "Timeout").length;
  const before = countTimers();
  const cancelBackground = clock.after(60_000, () => undefined, true);
  assert.equal(countTimers(), before);
  const cancel = clock.after(60_000, () => undefined);
  assert.equal(countTimers(), before + 1);
  cancel();
  assert.equal(countTimers(), before);
  cancelBackground();
});
