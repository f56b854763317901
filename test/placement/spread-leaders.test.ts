import assert from "node:assert/strict";
import { test } from "node:test";
import { countLeadingNodes, LoadHistory, planRanges, RANGE_LIMITS, type RangePlanView } from "@quorate/placement";
import { positionBound } from "@quorate/ranges";

const QUARTERS = [6_000, 6_000, 6_000, 6_000];

/** A cluster with overloaded leaders. By default, each position gets one command a second. */
function viewOf({ nodes = 12, positions = QUARTERS, rates = positions, followerPercent = 50, ...more }): RangePlanView {
  return {
    groups: positions.map((count, index) => ({
      ...{ group: index + 2, leader: index, commandsPerSecond: rates[index]!, quietMs: -1, isResting: false },
      ranges: [{ machine: "rooms", from: "", end: positionBound(count), keys: count, bytes: count }],
    })),
    nodes: Array.from({ length: nodes }, (_, node) =>
      node < positions.length
        ? { node, busyPercent: 95, overloadedMs: 60_000 }
        : { node, busyPercent: followerPercent, overloadedMs: -1 },
    ),
    ...{ mayAddGroup: true, mayMove: () => true, groupsMin: 1, cuts: [] },
    ...{ groupsForNodes: Math.floor(nodes / 3), groupsForNodesMs: 60_000, leadingNodes: nodes },
    ...{ leadersOverloadedMs: 60_000, isSpreading: false, transactionsPerSecond: 0 },
    ...more,
  };
}

for (const { nodes, before, largest } of [
  { nodes: 12, before: QUARTERS, largest: 2_000 },
  { nodes: 6, before: [12_000, 12_000], largest: 4_000 },
  { nodes: 9, before: [12_000, 6_000, 6_000], largest: 3_000 },
  { nodes: 12, before: [16_000, 4_000, 2_000, 2_000], largest: 2_000 },
])
  test(`a spread of ${before.join(", ")} positions over ${nodes} nodes ends, and moves no key twice`, () => {
    const positions = [...before];
    let step = planRanges(viewOf({ nodes, positions }), RANGE_LIMITS);
    while (step !== null) {
      assert.ok(step.kind === "split" && step.from - 2 < before.length && positions.length < nodes);
      const moved = Math.round(positions[step.from - 2]! * step.share!);
      positions[step.from - 2]! -= moved;
      positions.push(moved);
      step = planRanges(viewOf({ nodes, positions, isSpreading: true, leadersOverloadedMs: -1 }), RANGE_LIMITS);
    }
    assert.equal(Math.max(...positions), largest);
  });

for (const { what, ...options } of [
  { what: "the overload is short", leadersOverloadedMs: 59_000 },
  { what: "a node was silent just now", groupsForNodesMs: 0 },
  { what: "an operator has chosen the groups", groupsForNodesMs: -1, isSpreading: true },
  { what: "the followers are nearly as busy", followerPercent: 85 },
  { what: "a tenth of the commands are transactions", transactionsPerSecond: 2_400 },
  { what: "a node cannot count its transactions", transactionsPerSecond: null },
  { what: "the parts could soon merge again", rates: [500, 500, 500, 500] },
  { what: "a few keys have the load", rates: [9_000, 9_000, 9_000, 0] },
  { what: "the largest group would not shrink", positions: [...QUARTERS, ...QUARTERS], isSpreading: true },
  { what: "all nodes that may lead do so", leadingNodes: 4 },
  { what: "three nodes have one group", nodes: 3, positions: [6_000], followerPercent: 20 },
  {
    what: "five nodes run transactions in one group",
    nodes: 5,
    positions: [6_000],
    followerPercent: 20,
    transactionsPerSecond: 3_000,
  },
])
  test(`busy leaders cause no split if ${what}`, () => assert.equal(planRanges(viewOf(options), RANGE_LIMITS), null));

test("after a spread, no group splits for a node that seems idle but leads as much", () => {
  const view = viewOf({ positions: [...QUARTERS, ...QUARTERS, ...QUARTERS] });
  const nodes = view.nodes.with(5, { node: 5, busyPercent: 8, overloadedMs: -1 });
  assert.equal(planRanges({ ...view, nodes }, RANGE_LIMITS), null);
});

test("five nodes without transactions split their only group by its load", () => {
  const step = planRanges(viewOf({ nodes: 5, positions: [6_000], followerPercent: 20 }), RANGE_LIMITS);
  assert.deepEqual(step, { kind: "split", from: 2, to: null, by: "load" });
});

test("only the nodes in sites of leaders call for a group to lead", () => {
  const nodes = ["east", "east", "west"].map((site) => ({ state: "up", site }));
  assert.equal(countLeadingNodes({ nodes } as never), 3);
  assert.equal(countLeadingNodes({ nodes, sites: { leaders: ["east"] } } as never), 2);
});

test("the rate of transactions is unknown after a missing answer or a restart", () => {
  const history = new LoadHistory(RANGE_LIMITS);
  const rates = [100, 150, null, 200, 200, 20].map((count, round) => history.addTransactions(count, round * 5_000));
  assert.deepEqual(rates, [null, 10, null, null, 0, null]);
});
