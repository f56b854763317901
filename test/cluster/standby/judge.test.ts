import assert from "node:assert/strict";
import { test } from "node:test";
import { PARTICIPANTS_MAX } from "@quorate/catalog";
import { VOTERS_MAX } from "@quorate/paxos";
import { standbyCommands } from "../../../packages/catalog/src/standby.ts";
import { withMarks } from "../../../packages/cluster/src/standby/arbiter.ts";
import { judge, limitParticipants } from "../../../packages/cluster/src/standby/judge.ts";
import type { Decision, GroupHoldings, NodeHoldings } from "../../../packages/cluster/src/standby/messages.ts";
import { canContinue } from "../../../packages/cluster/src/standby/node-failover.ts";
import { diskOf } from "../fakes.ts";
import { DECISION, FIRST, holdingsOf, MARK, membersOf, USUAL } from "./fake-sites.ts";

const both = (members = USUAL, more: Partial<GroupHoldings> = {}) => [
  holdingsOf(4, members),
  holdingsOf(5, members, more),
];

const CASES: readonly (readonly [string, Partial<Decision>, readonly NodeHoldings[], RegExp])[] = [
  ["a majority of the standby, in sync", {}, both(), /^$/],
  [
    "a majority of the voters, without any mark",
    { marks: [] },
    both(membersOf([4, 5, 6], [1], { mode: "performance" })),
    /^$/,
  ],
  ["one of three standby replicas", {}, [holdingsOf(4), { ...holdingsOf(5), groups: [] }], /majority/],
  ["another disk of a standby node", {}, [holdingsOf(4), { ...holdingsOf(5), incarnation: 1 }], /majority/],
  ["no mark", { marks: [] }, both(), /out of sync/],
  ["a fall-back", { marks: [{ ...MARK, isInSync: false }] }, both(), /out of sync/],
  ["a mark of members that no participant knows", { marks: [{ ...MARK, membersSlot: 11 }] }, both(), /replaced/],
  [
    "undecided members with other replicas",
    {},
    both(USUAL, { undecided: [membersOf([1, 2, 3], [4, 7, 8])] }),
    /majority/,
  ],
  [
    "an undecided change of the mode",
    {},
    both(USUAL, { undecided: [membersOf([1], [4], { mode: "performance" })] }),
    /do not wait/,
  ],
  [
    "newer members at one participant",
    {},
    both(USUAL, { chosen: { members: membersOf([1], []), slot: 12, floor: 0 } }),
    /no standby/,
  ],
  ["the marks of an arbiter that began anew", { arbiter: "a#new" }, both(), /lost its data/],
  ["the voters of the main group, with its arbiter", {}, both(membersOf([4, 5], [1])), /^$/],
  ["the same, without it", { arbiter: "" }, both(membersOf([4, 5], [1])), /could take over too/],
  [
    "an undecided switchover of the main group, without an arbiter",
    { arbiter: "", isConfirmed: true },
    both(membersOf([1], [4], { arbiter: "", mode: "protection" }), {
      undecided: [membersOf([4], [1], { arbiter: "", mode: "protection" })],
    }),
    /could take over too/,
  ],
  ["the marks of another arbiter", { arbiter: "b" }, both(), /not asked/],
  ["availability without an arbiter", { isConfirmed: true }, both(membersOf([1], [4], { arbiter: "" })), /no trace/],
  ["protection without an arbiter", {}, both(membersOf([1], [4], { arbiter: "", mode: "protection" })), /--force/],
  ["the same, confirmed", { isConfirmed: true }, both(membersOf([1], [4], { arbiter: "", mode: "protection" })), /^$/],
  [
    "a group that the last failover has not opened",
    {},
    [holdingsOf(4, USUAL, { isProvisional: true }), holdingsOf(5)],
    /not finished/,
  ],
];

test("standby rule 8: a group is complete only if the participants must have all of its chosen entries", () => {
  for (const [name, change, nodes, why] of CASES)
    assert.match(judge({ ...DECISION, ...change }, nodes)[0]!.why, why, name);
});

test("standby rule 8: a group that only a catalog or the arbiter knows is incomplete", () => {
  const nodes = [
    { ...holdingsOf(4), left: [{ group: 2, slot: 7 }] },
    { ...holdingsOf(5), groupCount: 2 },
  ];
  const verdicts = judge({ ...DECISION, marks: [MARK, { ...MARK, group: 3 }] }, nodes);
  assert.deepEqual(
    verdicts.map(({ why, voters, revision, emptyAt }) => [
      why !== "",
      voters.map(({ node }) => node),
      revision,
      emptyAt,
    ]),
    [
      [false, [4, 5], 5, undefined],
      [true, [4, 5], 0, 8],
      [true, [4, 5], 0, undefined],
    ],
  );
});

test("standby rule 3: the arbiter takes no late mark, and none of an older timeline", () => {
  const record = { id: "a", voidFrom: 0, timeline: { number: 1, id: 7 }, decision: null, marks: [MARK] };
  for (const late of [{ number: 1 }, { ballot: 1_025, number: 9 }, { membersSlot: 9, number: 9 }, {}])
    assert.equal(withMarks(record, record.timeline, [{ ...MARK, ...late }]), null);
  const next = { ...MARK, ballot: 3_073, number: 1 };
  assert.deepEqual(withMarks(record, record.timeline, [next])!.marks, [next]);
  for (const other of [FIRST, { number: 1, id: 8 }]) assert.equal(withMarks(record, other, [next]), null);
  assert.deepEqual(withMarks(record, { number: 2, id: 1 }, [{ ...MARK, group: 2 }])!.marks, [{ ...MARK, group: 2 }]);
});

test("standby rule 7: a node takes part in one failover for each number, and only with the logs of its base", () => {
  const opened = { number: 1, id: 5 };
  assert.ok(canContinue({ timeline: FIRST, pausedFor: null }, DECISION, 4));
  assert.ok(!canContinue({ timeline: opened, pausedFor: DECISION }, DECISION, 4));
  assert.ok(canContinue({ timeline: opened, pausedFor: DECISION }, { ...DECISION, number: 2 }, 4));
  assert.ok(!canContinue({ timeline: opened, pausedFor: null }, { ...DECISION, number: 2 }, 4));
  assert.ok(!canContinue({ timeline: FIRST, pausedFor: null }, { ...DECISION, number: 2, base: opened }, 4));
});

test("standby rule 9: an incomplete log keeps its undecided votes, unless an earlier failover may have dropped them", () => {
  const endOf = (decision: Decision, more = {}) => judge(decision, [holdingsOf(4, USUAL, more)])[0]!.end;
  assert.deepEqual(endOf(DECISION), { slot: 22, ballot: 2_049 });
  assert.deepEqual(endOf(DECISION, { isProvisional: true }), { slot: 20, ballot: 2_049 });
  assert.equal(judge(DECISION, both())[0]!.end, null);
});

test("a site with more nodes than a group has voters is refused, and fails over with those that its groups need", () => {
  assert.equal(PARTICIPANTS_MAX, VOTERS_MAX);
  const nodes = Array.from({ length: 34 }, (_, index) => holdingsOf(4 + index));
  const refusalOf = (count: number) => {
    const all = Array.from({ length: 1 + count }, (_, index) => ({
      ...diskOf(1 + index),
      site: index === 0 ? "east" : "west",
      state: "up",
    }));
    const change = { primary: "east", standby: "west", mode: "protection" } as const;
    return standbyCommands.apply({ nodes: all } as never, { kind: "set-standby", change }, null as never)[1].refusal;
  };
  assert.match(refusalOf(32), /site west has 32 nodes/);
  assert.equal(refusalOf(31), "");
  const chosen = limitParticipants(DECISION, nodes, 7);
  assert.deepEqual([chosen.length, chosen.slice(0, 3).map(({ node }) => node)], [31, [5, 6, 7]]);
  assert.equal(judge(DECISION, chosen)[0]!.why, "");
});

test("an incomplete group lacks the standby only without a majority of its replicas, or after an unfinished failover", () => {
  const asynchronous = (voters: number[], standby: number[]) =>
    both(membersOf(voters, standby, { mode: "performance" }));
  for (const [decision, nodes, expected] of [
    [{ marks: [] }, both(), false],
    [{ isRetry: true }, both(), true],
    [{}, both(membersOf([1], [4, 5, 6, 7])), true],
    [{ arbiter: "" }, asynchronous([4, 5, 6], [1]), false],
  ] as const)
    assert.equal(judge({ ...DECISION, ...decision }, nodes)[0]!.lacksStandby, expected);
});
