import assert from "node:assert/strict";
import { test } from "node:test";
import { Preparations } from "../../../packages/sdk/src/app/tables/preparations.ts";
import { TestClock } from "../../test-clock.ts";

for (const { options, defaultTimeoutMs, status } of [
  { options: {}, defaultTimeoutMs: 60_000, status: "fulfilled" },
  { options: { timeoutMs: 0 }, defaultTimeoutMs: 10_000, status: "fulfilled" },
  { options: {}, defaultTimeoutMs: 10_000, status: undefined },
])
  test(`a write waits for a slow first write as long as it may: ${JSON.stringify({ ...options, defaultTimeoutMs })}`, async () => {
    const clock = new TestClock();
    const preparations = new Preparations(clock, defaultTimeoutMs);
    void preparations.share("first write", new Promise<void>((resolve) => clock.after(30_000, resolve)));
    assert.equal((await clock.finish(preparations.outlast("first write", options)))?.status, status);
  });
