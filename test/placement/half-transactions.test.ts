import assert from "node:assert/strict";
import { test } from "node:test";
import { planRepair } from "@quorate/placement";

const part = (group: number) => ({ group, spans: [{ machine: "m", span: { from: `${group}`, end: `${group}\0` } }] });
const receipt = { id: "t", coordinator: 2, committedAt: 7, writes: [part(2), part(3), part(4)] };
const intent = { attempt: { id: "t", coordinator: 2, beganAt: 1, patienceMs: 1 }, revision: 2, slice: null };
const mark = (safeTo: number, droppedTo: number) => ({ marks: [{ coordinator: 2, safeTo, droppedTo }] });
const EMPTY = { intents: [], outcomes: [], receipts: [], marks: [], keptSlices: [], places: new Map() };
const [HAS, WAITS] = [{ receipts: [receipt] }, { intents: [intent] }];
const EARLIER = { groups: [{ group: 2, closedAt: 9, commits: [{ id: "t", committedAt: 7 }], assignments: [] }] };

for (const [what, records, earlier, expected] of [
  ["all have a record", [HAS, WAITS, HAS], null, { lost: [], commits: [3], uncertain: [] }],
  ["only a participant knows the commit", [{}, WAITS, HAS], null, { lost: [2], commits: [3], uncertain: [] }],
  ["nobody knows it", [{}, WAITS, WAITS], null, { lost: [], commits: [], uncertain: [] }],
  ["a group has released it", [HAS, mark(7, 0), {}], null, { lost: [], commits: [], uncertain: [] }],
  ["a group has released older ones", [HAS, mark(6, 5), HAS], null, { lost: [3], commits: [], uncertain: [] }],
  ["a group has dropped it", [HAS, mark(0, 7), {}], null, { lost: [4], commits: [], uncertain: [3] }],
  [
    "a group lacks its standby",
    [HAS, HAS, { mayLackReceipts: true }],
    null,
    { lost: [4], commits: [], uncertain: [4] },
  ],
  ["an earlier plan has repaired a group", [{}, WAITS, HAS], EARLIER, { lost: [], commits: [3], uncertain: [] }],
  ["only an earlier plan knows it", [{}, WAITS, {}], EARLIER, { lost: [], commits: [3], uncertain: [] }],
] as const) {
  test(`standby rule 13: a repair judges a commit if ${what}`, () => {
    const closing = { closedAt: 9, lastRevision: 8, mayLackEntries: true, mayLackReceipts: false };
    const groups = records.map((each, index) => ({ group: 2 + index, ...closing, ...EMPTY, ...each }));
    const { plan, report, halves } = planRepair(groups, 3, earlier);
    const lost = halves.flatMap((half) => half.lost.map(({ group }) => group));
    const commits = plan.groups.flatMap(({ group, commits: own }) => own.map(() => group));
    assert.deepEqual({ lost, commits, uncertain: report.uncertain }, expected);
  });
}

for (const [what, forwardedAt, expected] of [
  ["has passed it on", 30, []],
  ["had it only earlier", 10, [[2, 4]]],
] as const) {
  test(`rule 44: a repair counts the owners of a leaving span whose target ${what}`, () => {
    const span = { from: "", end: "0001/" };
    const groups = [
      { group: 2, lastRevision: 40, place: { state: "owned", group: 2, revision: 30 } },
      { group: 3, lastRevision: 40, place: { state: "forwarded", group: 2, revision: forwardedAt } },
      { group: 4, lastRevision: 25, place: { state: "leaving", group: 3, revision: 20 } },
    ].map(({ place, ...group }) => ({ ...group, ...EMPTY, places: new Map([["m", [{ span, ...place }]]]) }));
    const { spans } = planRepair(groups, 3, null).report;
    assert.deepEqual(
      spans.filter(({ from }) => from === "").map(({ owners }) => owners),
      expected,
    );
  });
}
