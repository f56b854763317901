import assert from "node:assert/strict";
import { test } from "node:test";
import { FIRST_TIMELINE, initialMembers, type Timeline } from "@quorate/log";
import { encodeTimelineBatch } from "@quorate/machine";
import { areMembersLost, obey } from "../../../packages/log/src/host/timeline.ts";

const disks = (...nodes: number[]) => nodes.map((node) => ({ node, incarnation: node * 100 }));
const voters = (...nodes: number[]) => disks(...nodes).map((disk) => ({ ...disk, zone: 0 }));
const start = { revision: 9, isLossy: true, lockPauseMs: null };
const end = { slot: 8, ballot: 1_025 };
const groups = [
  { group: 1, voters: disks(4), end },
  { group: 2, voters: disks(5), end: null, lacksStandby: true, emptyAt: 30 },
];
const takeover = { start, participants: disks(4, 5, 6), groups };
const TIMELINE: Timeline = { ...FIRST_TIMELINE, number: 2, id: 7, takeover };

function orderFor(group: number, timeline: Timeline): unknown {
  const orders: unknown[] = [];
  obey(
    { pause: () => orders.push("pause"), takeOver: (order: unknown) => orders.push(order) } as never,
    group,
    timeline,
  );
  assert.equal(orders.length, 1);
  return orders[0];
}

test("members are lost only if they are older than a failover with a loss", () => {
  const members = (timeline: number) => ({ ...initialMembers([1]), timeline });
  const lossless = { ...TIMELINE, takeover: { ...takeover, start: { ...start, isLossy: false } } };
  assert.equal(areMembersLost(TIMELINE, members(1)), true);
  assert.equal(areMembersLost(TIMELINE, members(2)), false);
  assert.equal(areMembersLost(lossless, members(1)), false);
});

test("an engine pauses until the timeline is open", () => {
  assert.equal(orderFor(1, { ...TIMELINE, isOpen: false }), "pause");
});

test("a group continues as planned, and one without a plan with all participants", () => {
  const batch = (lacksStandby: boolean) => encodeTimelineBatch(2, { ...start, lacksStandby });
  assert.deepEqual(
    [1, 2, 3].map((group) => orderFor(group, TIMELINE)),
    [
      { timeline: 2, voters: voters(4), end, firstBatch: batch(false) },
      { timeline: 2, voters: voters(5), end: null, firstBatch: batch(true) },
      { timeline: 2, voters: voters(4, 5, 6), end: null, firstBatch: batch(true) },
    ],
  );
});

test("a node that joined after the failover takes over nothing", () => {
  const nothing = { timeline: 0, voters: [], end: null, firstBatch: new Uint8Array(0) };
  assert.deepEqual(orderFor(1, { ...TIMELINE, takeover: null }), nothing);
});
