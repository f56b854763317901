import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { refusal, scriptedEndpoints } from "./scripted-endpoints.ts";

const { hedgeMs } = CLIENT_LIMITS;

/** @param reports - by connected node: whom it names as the leader of group 2; 0 for nobody. */
function setUp(reports: Record<number, number>, options = {}) {
  const world = scriptedEndpoints([1, 2, 3, 4], { group: 2, ...options });
  for (const [node, leader] of Object.entries(reports)) world.open(Number(node), leader === 0 ? {} : { 2: leader });
  const chosen = (afterMs = 0) => (world.clock.freeze(afterMs), world.calls.choose()?.node ?? null);
  const refuse = (node, leader = 0) => world.calls.handleRefusal(world.link(node), refusal("NO_LEADER", leader));
  return { ...world, chosen, refuse };
}

test("a node that has not reported the leaders gets no request for a keyed group, and another is dialled after hedgeMs", () => {
  const { nodes, calls, link, open, chosen } = setUp({});
  open(1);
  assert.deepEqual([chosen(hedgeMs - 1), nodes.dialled], [null, [1]]);
  assert.deepEqual([calls.listOpen(), calls.passesOn(link(1))], [[], false]);
  assert.deepEqual([chosen(1), nodes.dialled], [null, [1, 2]]);
  open(2, {});
  assert.deepEqual([chosen(), calls.passesOn(link(2))], [2, true]);
});

test("a closed client dials nobody", () => {
  const { nodes, endpoints, chosen } = setUp({});
  endpoints.close();
  assert.deepEqual([chosen(), nodes.dialled], [null, []]);
});

test("a leader that has refused a call is not believed for two seconds", () => {
  const { chosen, refuse } = setUp({ 1: 2, 2: 2 });
  refuse(2);
  assert.deepEqual([chosen(), chosen(1999), chosen(1)], [null, 1, 2]);
});

test("nodes that refuse are tried in turn, and after a second another one is dialled", () => {
  const { nodes, refusals, chosen, refuse } = setUp({ 1: 0, 2: 0 });
  const steps = [1, 2, 1].map((node) => {
    refuse(node);
    refuse(node);
    return `${refusals.count} ${chosen(500)} ${nodes.dialled.length}`;
  });
  assert.deepEqual(steps, ["1 2 2", "2 1 2", "3 2 3"]);
});

test("the successor that a leader names gets the calls for a second, although it refuses some", () => {
  const { chosen, refuse } = setUp({ 1: 1, 2: 1, 3: 1 });
  refuse(1, 3);
  assert.equal(chosen(100), 3);
  refuse(3);
  assert.deepEqual([chosen(899), chosen(1)], [3, 2]);
});
