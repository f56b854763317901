import assert from "node:assert/strict";
import { test } from "node:test";
import { refusal, scriptedEndpoints } from "./scripted-endpoints.ts";

function setUp(connected = [1, 2, 3], options = {}, configured = [1, 2, 3]) {
  const world = scriptedEndpoints(configured, options);
  for (const node of connected) world.open(node, { 1: 9 });
  const chosen = (afterMs = 0) => (world.clock.freeze(afterMs), world.calls.choose()?.node ?? null);
  const refuse = (node, leader = 0) => world.calls.handleRefusal(world.link(node), refusal("NO_LEADER", leader));
  return { ...world, chosen, refuse };
}

test("a reply ends the round, so that a former leader can be named again", () => {
  const { calls, refusals, link, chosen, refuse } = setUp();
  refuse(1, 3);
  calls.handleReply(link(3));
  assert.equal(refusals.count, 0);
  refuse(3, 1);
  assert.equal(chosen(), 1);
});

test("a client that stays at one node follows the hint of a node that has not reported the leaders yet", () => {
  const { calls, link, open, chosen, refuse } = setUp([], { staysAtOneNode: true });
  open(1);
  open(3, {});
  assert.deepEqual([calls.passesOn(link(1)), calls.passesOn(link(3)), chosen()], [false, true, 1]);
  refuse(1, 3);
  assert.equal(chosen(), 3);
});
