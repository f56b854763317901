import assert from "node:assert/strict";
import { test } from "node:test";
import { adjustLease, reportCheckpointErrors } from "../../packages/cluster/src/replica-upkeep.ts";
import { failure, fakeNode, fakeReplica, TestClock } from "./fakes.ts";

test("only a leader whose group has another lease changes it, planned for the members that it has seen", async () => {
  for (const [role, leaseMs, expected] of [
    ["leader", 500, [[500, { plannedAtSlot: 10 }]]],
    ["leader", 0, []],
    ["follower", 500, []],
  ] as const) {
    const [clock, changes] = [new TestClock(), [] as unknown[]];
    const changeMembers = (members, _done, options) => changes.push([members.leaseMs, options]);
    adjustLease(fakeNode(clock), Object.assign(fakeReplica({ role }), { changeMembers }) as never, leaseMs);
    await clock.pass(5_000);
    assert.deepEqual(changes.slice(0, 1), expected);
  }
});

test("of several failed checkpoints in a row, only the first is reported", async () => {
  const [clock, replica, reported] = [new TestClock(), fakeReplica(), [] as string[]];
  reportCheckpointErrors(fakeNode(clock), replica as never, ({ code }) => reported.push(code));
  for (const checkpointError of [null, failure("DISK_FULL"), failure("OVERLOADED"), null, failure("TOO_LARGE")]) {
    replica.set({ checkpointError });
    await clock.pass(5_000);
  }
  assert.deepEqual(reported, ["DISK_FULL", "TOO_LARGE"]);
});
