import assert from "node:assert/strict";
import { test } from "node:test";
import { describeWaitReason } from "../../packages/cluster/src/wait-reason.ts";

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
