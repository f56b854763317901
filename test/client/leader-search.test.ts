import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { refusal, scriptedEndpoints } from "./scripted-endpoints.ts";

const { hedgeMs, retryMsMax } = CLIENT_LIMITS;

function setUp(connected = [1, 2, 3], options = {}, configured = [1, 2, 3]) {
  const world = scriptedEndpoints(configured, options);
  for (const node of connected) world.open(node, { 1: 9 });
  const chosen = (afterMs = 0) => (world.clock.freeze(afterMs), world.calls.choose()?.node ?? null);
  const refuse = (node, leader = 0) => world.calls.handleRefusal(world.link(node), refusal("NO_LEADER", leader));
  return { ...world, chosen, refuse };
}

test("nodes that know no leader are tried in turn, with a pause before each", () => {
  const { chosen, refuse } = setUp();
  for (const [node, next] of [
    [1, 2],
    [2, 3],
    [3, 1],
    [1, 2],
  ]) {
    refuse(node);
    assert.deepEqual([chosen(), chosen(retryMsMax)], [null, next]);
  }
});

test("a named leader is tried at once, but only once in a round", () => {
  const { chosen, refuse } = setUp();
  refuse(1, 3);
  assert.equal(chosen(), 3);
  refuse(3, 1);
  assert.deepEqual([chosen(), chosen(retryMsMax)], [null, 2]);
  refuse(2, 3);
  assert.equal(chosen(retryMsMax), 3);
  refuse(3, 2);
  assert.equal(chosen(), 2, "all were tried, so a new round has begun");
});

test("a reply ends the round, so that a former leader can be named again", () => {
  const { calls, refusals, link, chosen, refuse } = setUp();
  refuse(1, 3);
  calls.handleReply(link(3));
  assert.equal(refusals.count, 0);
  refuse(3, 1);
  assert.equal(chosen(), 1);
});

test("a hint counts for nothing if it names no node, the refusing node, or a bypassed one", () => {
  for (const leader of [0, 1, 3]) {
    const { link, chosen, refuse } = setUp();
    link(4);
    link(3).bypass();
    refuse(1, leader);
    assert.deepEqual([chosen(), chosen(retryMsMax)], [null, 2], `leader ${leader}`);
  }
});

test("refusals from a node that the client has left, and those during a pause, count no further", () => {
  const { refusals, chosen, refuse } = setUp();
  refuse(1);
  refuse(1, 3);
  refuse(2);
  assert.deepEqual([refusals.count, chosen(retryMsMax)], [1, 2]);
});

test("during a pause, a refusal that names an untried leader is followed", () => {
  const { chosen, refuse } = setUp([1, 2, 3, 4], {}, [1, 2, 3, 4]);
  refuse(1);
  refuse(2, 4);
  assert.equal(chosen(retryMsMax), 4);
});

test("a named leader has hedgeMs to answer the dial, and then an untried connection gets the calls", () => {
  const { nodes, endpoints, link, chosen, refuse } = setUp([1, 2]);
  refuse(1, 3);
  assert.deepEqual([chosen(), chosen(hedgeMs - 1), nodes.dialled], [null, null, [1, 2, 3]]);
  assert.deepEqual([chosen(1), endpoints.current === link(2)], [2, true]);
});

test("if all connected nodes were tried and no other can be dialled, a new round begins after a pause", () => {
  const { refusals, chosen, refuse } = setUp([1], {}, [1, 2]);
  refuse(1, 2);
  assert.deepEqual([chosen(), chosen(hedgeMs), refusals.isPaused], [null, null, true]);
  assert.equal(chosen(retryMsMax), 1);
});

test("while another endpoint is being dialled, the round goes on without a pause", () => {
  const { nodes, refusals, chosen, refuse } = setUp([1]);
  refuse(1, 2);
  assert.deepEqual([chosen(), chosen(hedgeMs), refusals.isPaused, nodes.dialled], [null, null, false, [1, 2, 3]]);
});

test("dials that get no answer cause no pause of calls", () => {
  const { refusals, chosen } = setUp([], {}, [1]);
  assert.deepEqual([chosen(), chosen(hedgeMs), refusals.isPaused], [null, null, false]);
});

test("if the current connection ends, an open one is preferred to the next endpoint", () => {
  const { nodes, endpoints, chosen } = setUp([1, 3, 4], {}, [1, 2, 3, 4]);
  nodes.at(4).end();
  assert.equal(endpoints.current.node, 1);
  nodes.at(1).end();
  assert.deepEqual([chosen(), nodes.dialled], [3, [1, 3, 4]]);
  endpoints.close();
  assert.deepEqual([chosen(), nodes.dialled], [null, [1, 3, 4]]);
});

test("a client that stays at one node waits there for a second, and then tries another", () => {
  const { clock, chosen, refuse } = setUp([1, 2, 3], { staysAtOneNode: true });
  refuse(1, 3);
  assert.deepEqual([chosen(), chosen(999)], [null, 1]);
  clock.freeze(1);
  refuse(1, 3);
  assert.equal(chosen(), 3);
});

test("a client that stays at one node is not paused by a node that it has left", () => {
  const { chosen, refuse } = setUp([1, 2, 3], { staysAtOneNode: true });
  refuse(2);
  assert.equal(chosen(), 1);
});

test("a client that stays at one node follows the hint of a release that passes nothing on", () => {
  const { calls, link, open, chosen, refuse } = setUp([], { staysAtOneNode: true });
  open(1);
  open(3, {});
  assert.deepEqual([calls.passesOn(link(1)), calls.passesOn(link(3)), chosen()], [false, true, 1]);
  refuse(1, 3);
  assert.equal(chosen(), 3);
});

test("behind a proxy, the client connects again if the refusals outlast an election", () => {
  const { clock, link, refuse } = setUp([1], { staysAtEndpoints: true }, [1]);
  const states = [10_000, 1000].map((ms) => (clock.freeze(ms), refuse(1), link(1).state));
  assert.deepEqual(states, ["open", "idle"]);
});
