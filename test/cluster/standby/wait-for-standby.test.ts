import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForStandby } from "../../../packages/cluster/src/standby/wait-for-standby.ts";
import { fakeReplica } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

test("a leader waits up to 500 ms for what it had applied, and not if the lag is greater (standby rule 12)", async () => {
  const behind = { lagSlots: 1, standbyTo: 9, lagMs: 500 };
  for (const [atStart, later, expected] of [
    [null, behind, [false, 0]],
    [{ ...behind, lagSlots: 0 }, behind, [true, 0]],
    [behind, { ...behind, standbyTo: 10 }, [true, 10]],
    [behind, null, [false, 10]],
    [behind, behind, [false, 500]],
    [{ ...behind, lagMs: 501 }, behind, [false, 0]],
  ] as const) {
    const [clock, replica] = [new TestClock(), fakeReplica({ appliedTo: 10, standby: atStart })];
    const waited = new Promise((resolve) => waitForStandby(clock, replica as never, resolve));
    replica.set({ appliedTo: 50, standby: later });
    assert.deepEqual([await clock.finish(waited), clock.nowMs()], expected);
  }
});
