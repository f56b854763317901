import assert from "node:assert/strict";
import { test } from "node:test";
import { reportCheckpointErrors } from "../../packages/cluster/src/replica-upkeep.ts";
import { failure, fakeNode, fakeReplica } from "./fakes.ts";
import { TestClock } from "../test-clock.ts";

test("of several failed checkpoints in a row, only the first is reported", async () => {
  const [clock, replica, reported] = [new TestClock(), fakeReplica(), [] as string[]];
  reportCheckpointErrors(fakeNode(clock), replica as never, ({ code }) => reported.push(code));
  for (const checkpointError of [null, failure("DISK_FULL"), failure("OVERLOADED"), null, failure("TOO_LARGE")]) {
    replica.set({ checkpointError });
    await clock.pass(5_000);
  }
  assert.deepEqual(reported, ["DISK_FULL", "TOO_LARGE"]);
});
