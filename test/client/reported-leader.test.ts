import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { refusal, scriptedEndpoints } from "./scripted-endpoints.ts";

const { hedgeMs, retryMsMax } = CLIENT_LIMITS;

/** @param reports - by connected node: whom it names as the leader of group 2; 0 for nobody. */
function setUp(reports: Record<number, number>, options = {}) {
  const world = scriptedEndpoints([1, 2, 3, 4], { group: 2, ...options });
  for (const [node, leader] of Object.entries(reports)) world.open(Number(node), leader === 0 ? {} : { 2: leader });
  const chosen = (afterMs = 0) => (world.clock.freeze(afterMs), world.calls.choose()?.node ?? null);
  const refuse = (node, leader = 0) => world.calls.handleRefusal(world.link(node), refusal("NO_LEADER", leader));
  return { ...world, chosen, refuse };
}

test("calls go to the node that reports itself as the leader, unless it is bypassed", () => {
  const { calls, link, chosen } = setUp({ 1: 3, 2: 3, 3: 3 });
  const listed = () => [...new Set(calls.listOpen().map(({ node }) => node))];
  assert.deepEqual([chosen(), listed()], [3, [3, 1, 2]]);
  for (const node of [1, 3]) link(node).bypass();
  assert.deepEqual([chosen(), listed()], [2, [2]]);
});

test("a follower passes calls on while the client dials the leader, unless it stays at one node", () => {
  for (const staysAtOneNode of [false, true]) {
    const { nodes, open, chosen } = setUp({ 1: 3 }, { staysAtOneNode });
    assert.deepEqual([chosen(), nodes.dialled], [1, staysAtOneNode ? [1] : [1, 3]]);
    open(3, { 2: 3 });
    assert.equal(chosen(), staysAtOneNode ? 1 : 3);
  }
});

test("a node of an older release gets no request for a keyed group, and another is dialled after hedgeMs", () => {
  const { nodes, calls, link, open, chosen } = setUp({});
  open(1);
  assert.deepEqual([chosen(hedgeMs - 1), nodes.dialled], [null, [1]]);
  assert.deepEqual([calls.listOpen(), calls.passesOn(link(1))], [[], false]);
  assert.deepEqual([chosen(1), nodes.dialled], [null, [1, 2]]);
  open(2, {});
  assert.deepEqual([chosen(), calls.passesOn(link(2))], [2, true]);
});

test("the client waits for no report from a connection that has ended, or that has reported already", () => {
  for (const spoil of [(link) => link.fail("broken"), (link) => link.bypass()]) {
    const { nodes, link, chosen } = setUp({ 1: 0 });
    spoil(link(1));
    assert.deepEqual([chosen(), nodes.dialled], [null, [1, 2]]);
  }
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

test("calls stay with the node that has served them, and a reply ends the round", () => {
  const { calls, refusals, link, chosen, refuse } = setUp({ 1: 0, 2: 0, 3: 0 });
  refuse(1);
  assert.equal(chosen(retryMsMax), 2);
  calls.handleReply(link(2));
  assert.deepEqual([refusals.count, chosen()], [0, 2]);
  refuse(2);
  assert.equal(chosen(retryMsMax), 1);
});

test("a client that stays at one node ignores hints, and moves only after a second of refusals", () => {
  const { nodes, chosen, refuse } = setUp({ 1: 1, 2: 0 }, { staysAtOneNode: true });
  refuse(1, 4);
  assert.deepEqual([chosen(1000), nodes.dialled], [1, [1, 2]]);
  refuse(1);
  assert.equal(chosen(retryMsMax), 2);
});

test("the successor that a leader names gets the calls for a second, although it refuses some", () => {
  const { chosen, refuse } = setUp({ 1: 1, 2: 1, 3: 1 });
  refuse(1, 3);
  assert.equal(chosen(100), 3);
  refuse(3);
  assert.deepEqual([chosen(899), chosen(1)], [3, 2]);
});

test("a hint names no successor if it comes from a follower, or names the refusing or an unknown node", () => {
  for (const [report, hint] of [
    [4, 3],
    [1, 1],
    [1, 9],
  ]) {
    const { chosen, refuse } = setUp({ 1: report, 2: 0, 3: 0 });
    refuse(1, hint);
    assert.equal(chosen(100), 2, `${report} ${hint}`);
  }
});

test("a successor gets no call before it has reported the leaders, nor while it is bypassed", () => {
  const { link, open, chosen, refuse } = setUp({ 1: 1, 2: 1 });
  refuse(1, 3);
  const successor = open(3);
  assert.equal(chosen(100), 2);
  successor.report();
  refuse(1, 0);
  assert.equal(chosen(100), 3);
  link(3).bypass();
  assert.equal(chosen(), 2);
});
