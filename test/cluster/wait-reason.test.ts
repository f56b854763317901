import assert from "node:assert/strict";
import { test } from "node:test";
import { describeWaitReason, watchWaitReason } from "../../packages/cluster/src/wait-reason.ts";
import { fakeNode, inTurn, TestClock } from "./fakes.ts";

test("a node that does not serve yet says what it waits for", () => {
  assert.equal(describeWaitReason(null, false), "starts");
  for (const [status, joins, expected] of [
    [{ state: "closed", shortage: "memory" }, false, /^stops$/],
    [{ shortage: "file descriptors", missing: [2] }, false, /lacks: file descriptors$/],
    [{ missing: [2] }, false, /^waits for node 2: /],
    [{ missing: [2] }, true, /the cluster that it joins/],
    [{}, false, /^reads its log$/],
    [{ state: "formed", missing: [2], fetching: [1] }, false, /^waits for a snapshot/],
  ] as const) {
    const host = { status: () => ({ state: "forming", missing: [], fetching: [], shortage: "", ...status }) };
    assert.match(describeWaitReason(host as never, joins), expected);
  }
});

test("the reason is reported regularly, and marked when it is new", async () => {
  const [clock, reports] = [new TestClock(), [] as string[]];
  watchWaitReason(fakeNode(clock), inTurn("a", "a", "b") as never, (what, isNew) =>
    reports.push(isNew ? `${what}!` : what),
  );
  await clock.until(() => reports.length === 4);
  assert.deepEqual(reports, ["a!", "a", "b!", "b"]);
});
