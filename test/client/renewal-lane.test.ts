import assert from "node:assert/strict";
import { test } from "node:test";
import { RenewalLane } from "../../packages/client/src/connections/renewal-lane.ts";

/** A lane with one late renewal. The main connection leads to cluster 7, in timeline 2. */
function openLane(clusterId: number, timeline: number) {
  const seen = { dials: 0, sent: [], copied: [], answered: [], isClosed: false };
  let node;
  const lane = new RenewalLane({
    endpoint: "ws://node",
    lateMs: 500,
    dial: (_endpoint, events) => {
      node = events;
      seen.dials += 1;
      return { send: ({ id }) => seen.sent.push(id), queuedBytes: 0, close: () => (seen.isClosed = true) };
    },
    expected: () => ({ clusterId: 7, timeline: 2 }),
    copied: (id) => seen.copied.push(id),
    answered: ({ id }) => seen.answered.push(id),
  });
  lane.add({ kind: "call", id: 5 }, 0);
  lane.openIfLate(499);
  assert.equal(seen.dials, 0);
  lane.openIfLate(500);
  node.received({ kind: "cluster", clusterId });
  node.received({ kind: "timeline", clusterId, number: timeline });
  node.received({ kind: "leaders", leaders: [] });
  return { lane, node, seen };
}

test("a late renewal is copied once, and the lane closes when it has ended", () => {
  const { lane, node, seen } = openLane(7, 2);
  node.received({ kind: "leaders", leaders: [] });
  node.received({ kind: "reply", id: 5 });
  lane.remove(5);
  assert.deepEqual(seen, { dials: 1, sent: [5], copied: [5], answered: [5], isClosed: true });
});

test("a node of another cluster or timeline gets no renewal", () => {
  for (const { seen } of [openLane(8, 2), openLane(7, 1)])
    assert.deepEqual(seen, { dials: 1, sent: [], copied: [], answered: [], isClosed: true });
});

test("the refusal of a copy is no answer, and the lane tries again after a pause", () => {
  const { lane, node, seen } = openLane(7, 2);
  node.received({ kind: "error", id: 5 });
  lane.openIfLate(999);
  assert.deepEqual(seen, { dials: 1, sent: [5], copied: [5], answered: [], isClosed: true });
  lane.openIfLate(1_000);
  assert.equal(seen.dials, 2);
});
