import assert from "node:assert/strict";
import { test } from "node:test";
import { FormerMembers } from "../../../packages/net/src/peers/former-members.ts";
import { TestClock } from "../../test-clock.ts";

test("a long-silent peer is forgotten only once it is known to have left, and recalled once it is a member", async () => {
  const clock = new TestClock();
  let hasLeft: boolean | null = null;
  const former = new FormerMembers({
    clock,
    saved: [{ node: 2, version: 1, endpoint: "ws://two:1", silentSinceMs: clock.wallMs() - 8 * 86_400_000 }],
    hasLeft: () => hasLeft,
    listUndialled: () => [2],
    onChange: (nodes) => assert.deepEqual(nodes, [2]),
  });
  former.watch();
  for (hasLeft of [null, true, false]) {
    await clock.pass(30_000);
    assert.equal(former.isForgotten(2), hasLeft === true);
  }
  assert.ok(!former.hasFaded(2));
  former.close();
  assert.equal(clock.timers, 0);
});
