import assert from "node:assert/strict";
import { test } from "node:test";
import { hasLeft, memberIncarnation, mustReach } from "../../packages/cluster/src/must-reach.ts";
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

test("only a member that knows a leader concludes that a node has left", () => {
  const membership = membershipOf([1], { nonVoters: [diskOf(2)] });
  const others = [fakeReplica({ membership: membershipOf([1, 3]) })] as never;
  for (const { what, state, node, expected } of [
    { what: "a non-voter", state: {}, node: 2, expected: false },
    { what: "only in a keyed group", state: {}, node: 3, expected: false },
    { what: "in no group", state: {}, node: 4, expected: true },
    { what: "no leader is known", state: { leader: 0 }, node: 4, expected: null },
    { what: "this node is not a member", state: { role: "removed" }, node: 4, expected: null },
  ] as const)
    assert.equal(hasLeft(node, fakeReplica({ membership, leader: 1, ...state }) as never, others), expected, what);
  assert.equal(hasLeft(4, null, others), null);
});
