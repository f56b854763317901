import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { scriptedEndpoints } from "./scripted-endpoints.ts";

const { retryMsMin, retryMsMax } = CLIENT_LIMITS;

function setUp(connected = [1, 2]) {
  const world = scriptedEndpoints();
  const { clock, replicas, link } = world;
  for (const node of connected) world.open(node);
  const chosen = (afterMs = 0) => (clock.freeze(afterMs), replicas.choose()?.node ?? null);
  /** Returns for how long the node is avoided. */
  const avoid = (node) => (replicas.avoid(link(node), "lags"), replicas.nextUseMs(clock.nowMs()) - clock.nowMs());
  return { ...world, chosen, avoid };
}

test("a replica that has refused is the first choice again only after it has answered", () => {
  const { nodes, replicas, link, chosen, avoid } = setUp();
  avoid(1);
  assert.deepEqual([chosen(), chosen(retryMsMax), nodes.dialled], [2, 2, [1, 2]]);
  replicas.handleAnswer(link(1));
  assert.equal(chosen(), 1);
});

test("a replica is avoided for longer with each refusal in a row, and refusals of one batch count once", () => {
  const { clock, replicas, link, avoid } = setUp();
  const firstMs = avoid(1);
  assert.ok(firstMs <= retryMsMin && avoid(1) === firstMs);
  const laterMs = [1, 2, 3].map(() => (clock.freeze(retryMsMax), avoid(1)));
  assert.ok(laterMs[2]! >= 4 * retryMsMin);
  clock.freeze(retryMsMax);
  assert.equal(replicas.nextUseMs(clock.nowMs()), Infinity);
  replicas.handleAnswer(link(1));
  assert.ok(avoid(1) <= retryMsMin);
});

test("if all connected replicas have refused, another is dialled, and none is used before its time", () => {
  const { nodes, chosen, avoid } = setUp([1]);
  avoid(1);
  assert.deepEqual([chosen(), nodes.dialled, chosen(retryMsMin)], [null, [1, 2], 1]);
});

test("replicas whose callers have given up are used in turn, without a pause", () => {
  const { clock, replicas, link, chosen } = setUp();
  const next = [1, 2, 1].map((node) => (clock.freeze(1), replicas.preferOthers(link(node)), chosen()));
  assert.deepEqual(next, [2, 1, 2]);
  assert.equal(replicas.nextUseMs(clock.nowMs()), Infinity);
  replicas.preferOthers(link(2));
  assert.notEqual(chosen(), null);
});

test("a replica that was given up, and refuses at the same moment, is avoided", () => {
  const { replicas, link, chosen, avoid } = setUp([1]);
  replicas.preferOthers(link(1));
  avoid(1);
  assert.equal(chosen(), null);
});

test("a full connection is used only if all are full, and then another replica is dialled", () => {
  const { nodes, link, chosen } = setUp();
  link(1).isAwaited = true;
  assert.deepEqual([chosen(), nodes.dialled], [2, [1, 2]]);
  link(2).isAwaited = true;
  assert.deepEqual([chosen(), nodes.dialled], [1, [1, 2, 3]]);
});

test("a closed client dials no replica", () => {
  const { nodes, endpoints, chosen } = setUp([]);
  endpoints.close();
  assert.deepEqual([chosen(), nodes.dialled], [null, []]);
});
