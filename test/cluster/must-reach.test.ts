import assert from "node:assert/strict";
import { test } from "node:test";
import { memberIncarnation, mustReach } from "../../packages/cluster/src/must-reach.ts";
import { diskOf, fakeReplica, membershipOf } from "./fakes.ts";

test("a node must reach the members of its groups, and all nodes while it does not know the main group's", () => {
  const membership = membershipOf([1], { nonVoters: [diskOf(2)] });
  const others = [fakeReplica({ membership: membershipOf([1, 3]) })] as never;
  for (const [main, node, expected] of [
    [fakeReplica({ membership }), 2, [true, 102]],
    [fakeReplica({ membership }), 3, [true, 0]],
    [fakeReplica({ membership }), 4, [false, 0]],
    [fakeReplica({ membership, role: "removed" }), 2, [true, 0]],
    [fakeReplica({ membership, role: "removed" }), 4, [true, 0]],
    [null, 4, [true, 0]],
  ] as const)
    assert.deepEqual([mustReach(node, main as never, others), memberIncarnation(node, main as never)], expected);
});
