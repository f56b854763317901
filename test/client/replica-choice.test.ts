import assert from "node:assert/strict";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { scriptedEndpoints } from "./scripted-endpoints.ts";

const { retryMsMin } = CLIENT_LIMITS;

function setUp(connected = [1, 2]) {
  const world = scriptedEndpoints();
  const { clock, replicas, link } = world;
  for (const node of connected) world.open(node);
  const chosen = (afterMs = 0) => (clock.freeze(afterMs), replicas.choose()?.node ?? null);
  /** Returns for how long the node is avoided. */
  const avoid = (node) => (replicas.avoid(link(node), "lags"), replicas.nextUseMs(clock.nowMs()) - clock.nowMs());
  return { ...world, chosen, avoid };
}

test("if all connected replicas have refused, another is dialled, and none is used before its time", () => {
  const { nodes, chosen, avoid } = setUp([1]);
  avoid(1);
  assert.deepEqual([chosen(), nodes.dialled, chosen(retryMsMin)], [null, [1, 2], 1]);
});

test("a closed client dials no replica", () => {
  const { nodes, endpoints, chosen } = setUp([]);
  endpoints.close();
  assert.deepEqual([chosen(), nodes.dialled], [null, []]);
});
