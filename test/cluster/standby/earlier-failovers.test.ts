import assert from "node:assert/strict";
import { test } from "node:test";
import { listEarlier } from "../../../packages/cluster/src/standby/earlier-failovers.ts";
import { judge } from "../../../packages/cluster/src/standby/judge.ts";
import { timelineOf } from "../../../packages/cluster/src/standby/messages.ts";
import { canContinue } from "../../../packages/cluster/src/standby/node-failover.ts";
import { diskOf } from "../fakes.ts";
import { DECISION, FIRST, holdingsOf, membersOf, USUAL } from "./fake-sites.ts";

const OLD = 2_049;
const NEW = 3_076;
const ALL = { ...DECISION, participants: [4, 5, 6].map(diskOf) };
const ONE = timelineOf(ALL);
const IN_ONE = { ...membersOf([4, 5, 6], []), standby: undefined, timeline: 1 };

const abandoned = (more = {}) => ({ ...ALL, ...ONE, outcome: null, ...more });
const opened = ({ voters = [4, 5, 6], end = null as object | null, isLossy = end !== null, ...more } = {}) =>
  abandoned({
    outcome: { isLossy, groups: [{ group: 1, voters: voters.map(diskOf), end, lacksStandby: false }] },
    ...more,
  });
const tail = (chosenTo: number, ...runs: [slotTo: number, ballot: number][]) => ({
  tail: { chosenTo, promised: runs.at(-1)![1], runs: runs.map(([slotTo, ballot]) => ({ slotTo, ballot })) },
});

/** Nodes 4 and 5 replace a failover. By default they have chosen 20 slots, and votes up to 22. */
const CASES = [
  { what: "the marks of the abandoned one vouch", earlier: abandoned(), why: /^$/ },
  { what: "it had no marks", earlier: abandoned({ marks: [] }), why: /out of sync/, end: 22, needsConsent: true },
  {
    what: "its loss was accepted with a node that may have had more",
    earlier: abandoned({ marks: [], acceptsLoss: true }),
    why: /out of sync/,
    needsConsent: true,
    end: 22,
  },
  {
    what: "it replaced an unknown one",
    earlier: abandoned({ isRetry: true }),
    why: /not finished/,
    end: 22,
    needsConsent: true,
  },
  {
    what: "others may have opened it, and serve this group",
    earlier: abandoned({ participants: [6, 7, 8].map(diskOf), acceptsLoss: true }),
    why: /not finished/,
    end: 22,
    needsConsent: true,
  },
  { what: "it has opened, and the group has not", base: ONE, earlier: opened(), why: /^$/ },
  { what: "its first members are undecided", base: ONE, earlier: opened(), group: { undecided: [IN_ONE] }, why: /^$/ },
  {
    what: "nobody knows its voters",
    base: ONE,
    earlier: abandoned(),
    why: /not finished/,
    end: 20,
    needsConsent: true,
  },
  {
    what: "the missing voters may have chosen entries in it",
    base: ONE,
    earlier: opened({ voters: [4, 5, 6, 7, 8] }),
    why: /not finished/,
    end: 22,
    needsConsent: true,
  },
  { what: "it has cut another log", base: ONE, earlier: opened({ isLossy: true }), why: /has lost writes/ },
  {
    what: "it has cut this log, and the voters have all up to that end",
    base: ONE,
    earlier: opened({ end: { slot: 21, ballot: OLD }, marks: [] }),
    why: /has lost writes/,
    end: 21,
  },
  {
    what: "a missing voter had more",
    base: ONE,
    earlier: opened({ end: { slot: 23, ballot: OLD } }),
    why: /only a missing node/,
    end: 22,
    needsConsent: true,
  },
  {
    what: "a missing voter had a higher ballot, and the votes that it dropped stay dropped",
    base: ONE,
    earlier: opened({ end: { slot: 21, ballot: NEW } }),
    why: /only a missing node/,
    end: 21,
    needsConsent: true,
  },
  {
    what: "its leader has proposed what only the missing voter had",
    base: ONE,
    earlier: opened({ end: { slot: 23, ballot: OLD } }),
    group: tail(20, [25, NEW]),
    why: /has lost writes/,
    end: 23,
  },
  {
    what: "the group has its new members, whatever the failover had lost",
    base: ONE,
    earlier: opened({ end: { slot: 5, ballot: OLD } }),
    members: IN_ONE,
    why: /^$/,
  },
];

test("standby rules 17 and 18: what a group loses if a failover is replaced", () => {
  for (const { what, base = FIRST, earlier, members = USUAL, group, why, end, needsConsent = false } of CASES) {
    const decision = { ...DECISION, number: 2, base, marks: [], earlier: [earlier] };
    const [verdict] = judge(decision, [holdingsOf(4, members, group), holdingsOf(5, members, group)]);
    assert.match(verdict!.why, why, what);
    assert.deepEqual([verdict!.end?.slot, verdict!.needsConsent], [end, needsConsent], what);
  }
});

test("standby rule 18: a kept end lies below the ballots of the new timeline", () => {
  const earlier = [opened({ end: { slot: 20, ballot: NEW } })];
  const [verdict] = judge({ ...DECISION, number: 2, base: ONE, earlier }, [holdingsOf(4), holdingsOf(5)]);
  assert.deepEqual(verdict!.end, { slot: 20, ballot: OLD });
});

test("a revision that an earlier failover has raised beyond its loss is not reported as surviving", () => {
  const decision = { ...DECISION, number: 2, base: ONE, earlier: [opened({ end: { slot: 21, ballot: OLD } })] };
  const raised = (node: number) => holdingsOf(node, USUAL, { ...tail(22, [23, NEW]), revision: 1e15 });
  assert.equal(judge(decision, [raised(4), holdingsOf(5, USUAL, { revision: 157 })])[0]!.revision, 157);
  assert.equal(judge(decision, [raised(4), raised(5)])[0]!.revision, 0);
});

test("standby rule 16: one node has opened a failover, while another has left it for the next", () => {
  const second = { ...DECISION, number: 2, earlier: [abandoned()] };
  const [four, five] = [
    { timeline: ONE, pausedFor: null, holdings: holdingsOf(4), opened: { decision: ALL, outcome: opened().outcome } },
    { timeline: timelineOf(second), pausedFor: second, holdings: holdingsOf(5), opened: null },
  ];
  const third = { ...DECISION, number: 3, base: ONE, marks: [], earlier: listEarlier([four, five], null, ONE) };
  assert.equal(judge(third, [four.holdings, five.holdings])[0]!.why, "");
  assert.deepEqual([canContinue(four, second, 4), canContinue(four, third, 4)], [false, true]);
  assert.equal(canContinue(five, third, 5), true);
  assert.equal(canContinue(five, third, 7), false, "a node that the base has left out has other logs");
  assert.equal(canContinue({ ...five, timeline: { number: 2, id: 1 } }, third, 5), false, "its failover is not listed");
});
