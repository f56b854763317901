import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReplicaReport } from "quorate";
import type { ObservedCluster, ObservedNode } from "../../../packages/server/page/observed.ts";
import { judge, type Verdict } from "../../../packages/server/page/verdict.ts";

/**
 * Returns the verdict on a cluster with voters 1 to `voters`, whose node 1 leads.
 *
 * @param reports - one for each node, in the order of their ids; null if the node does not answer.
 */
function judgeNodes(voters: number, reports: readonly (Partial<ReplicaReport> | null)[]): Verdict {
  const list = (from: number, to: number): string =>
    Array.from({ length: to - from + 1 }, (_, index) => from + index).join(" ");
  const members = { voters: list(1, voters), nonVoters: list(voters + 1, reports.length) };
  const nodes = reports.map((report, index): ObservedNode => {
    const id = index + 1;
    const answer = report === null ? null : ({ node: id, role: "follower", ...members, ...report } as ReplicaReport);
    return { id, endpoint: "", report: answer, heardMs: 0, slots: new Map(), slotLast: 0, replicas: [] };
  });
  const cluster: Pick<ObservedCluster, "leader" | "nodes" | "processes" | "refusesToken"> = {
    leader: nodes[0]!,
    nodes: new Map(nodes.map((node) => [node.id, node])),
    processes: null,
    refusesToken: false,
  };
  return judge(cluster);
}

const KEYED = { groups: 3 };

test("while groups lack copies, the verdict does not promise that a node may fail", () => {
  assert.deepEqual(judgeNodes(3, [{ ...KEYED, groupsLackingCopies: 3 }, {}, {}]), {
    mood: "warn",
    sentence: "All three nodes work, and node 1 leads.",
    advice: "If a node fails now, some keyed state machines may stop until it is back.",
    problems: ["Node 1: too few copies exist of 3 of the groups that it leads."],
  });
});

test("each problem of the deployed code gets a line", () => {
  const { mood, problems } = judgeNodes(3, [{}, { appProblems: "a timer fails\na method is slow" }, {}]);
  assert.deepEqual([mood, problems], ["warn", ["Node 2: a timer fails.", "Node 2: a method is slow."]]);
});

test("each machine with a stopped timer gets a line", () => {
  const { mood, problems } = judgeNodes(3, [{ timerProblems: "a is off\nb is off" }, {}, {}]);
  assert.deepEqual([mood, problems], ["warn", ["Node 1: a is off.", "Node 1: b is off."]]);
});

test("each slow machine gets a line", () => {
  const { mood, problems } = judgeNodes(3, [{ slowMachines: "a is slow\nb is slow" }, {}, {}]);
  assert.deepEqual([mood, problems], ["warn", ["Node 1: a is slow.", "Node 1: b is slow."]]);
});

test("without keyed state machines, the verdict promises what the main group survives", () => {
  assert.deepEqual(judgeNodes(5, [{}, {}, {}, {}, {}]), {
    mood: "good",
    sentence: "All five nodes work, and node 1 leads.",
    advice: "Any 2 of them may fail. The others go on, and no acknowledged write is lost.",
    problems: [],
  });
  assert.equal(judgeNodes(5, [{}, {}, {}, {}, null]).advice, "1 more may fail.");
});

test("with keyed state machines, whose data has three copies, no second node may fail", () => {
  const whole = judgeNodes(5, [KEYED, KEYED, KEYED, KEYED, KEYED]);
  assert.deepEqual([whole.mood, whole.advice.split(".")[0]], ["good", "Any one of them may fail"]);
  const { advice } = judgeNodes(5, [KEYED, KEYED, KEYED, KEYED, null]);
  assert.equal(advice, "If a node fails now, some keyed state machines may stop until it is back.");
});

test("the verdict is not good while keyed state machines do not work", () => {
  const { mood, advice, problems } = judgeNodes(3, [KEYED, KEYED, { ...KEYED, groupProblem: "group 5 has no leader" }]);
  assert.equal(mood, "warn");
  assert.deepEqual(problems, ["Node 3: some keyed state machines do not work: group 5 has no leader"]);
  assert.doesNotMatch(advice, /may fail/u);
});

test("a node that does not answer is missing, even if it does not vote in the main group", () => {
  assert.match(judgeNodes(3, [KEYED, KEYED, KEYED, KEYED, KEYED]).sentence, /^All five nodes work/u);
  const { mood, sentence, advice } = judgeNodes(3, [KEYED, KEYED, KEYED, KEYED, null]);
  assert.deepEqual([mood, sentence], ["warn", "Node 5 is missing. The others go on, and node 1 leads."]);
  assert.equal(advice, "If a node fails now, some keyed state machines may stop until it is back.");
});

test("the verdict says why a node refuses requests", () => {
  const { mood, problems } = judgeNodes(3, [{}, { halt: "its state differs" }, { halt: "" }]);
  assert.deepEqual([mood, problems], ["warn", ["Node 2 refuses requests: its state differs"]]);
});

test("the verdict is not good on a node that has found damage", () => {
  const { mood, problems } = judgeNodes(3, [{}, { damagedPlaces: 1, damage: "a.snap at offset 8" }, {}]);
  assert.equal(mood, "warn");
  assert.deepEqual(problems, ["Node 2 has found damage since its start, first in a.snap at offset 8. Check its disk."]);
});

test("the verdict names a stalled disk, and a node that avoids leading", () => {
  const { mood, problems } = judgeNodes(3, [{}, { diskStalled: 1 }, { avoidsLeading: "it is slow" }]);
  assert.equal(mood, "warn");
  assert.deepEqual(problems, [
    "Node 2: the disk completes no writes. Check or replace it.",
    "Node 3 avoids leading, because it is slow.",
  ]);
});

for (const { what, third, mayFail } of [
  { what: "a full disk", third: { diskFull: 1, diskUsedPercent: 100 }, mayFail: false },
  { what: "a full disk of unknown size", third: { diskFull: 1 }, mayFail: false },
  { what: "a shortage that checkpoints will end", third: { diskFull: 1, diskUsedPercent: 70 }, mayFail: true },
  { what: "full memory", third: { memory: "full" }, mayFail: false },
  { what: "a stalled disk", third: { diskStalled: 1 }, mayFail: false },
  { what: "an emptied disk", third: { role: "removed" }, mayFail: false },
  { what: "a lost vote", third: { vote: "lost" }, mayFail: false },
  { what: "a cut link", third: { unreachableNodes: "2" }, mayFail: false },
] as const) {
  test(`beside a node with ${what}, ${mayFail ? "any" : "no other"} node may fail`, () => {
    const { mood, advice } = judgeNodes(3, [{}, {}, third]);
    assert.equal(mood, "warn");
    assert.match(advice, mayFail ? /^Any one of them may fail/u : /^If one more fails, writes stop/u);
  });
}

test("the verdict is bad while most voters are full", () => {
  const { mood, sentence } = judgeNodes(3, [{}, { diskFull: 1 }, { memory: "full" }]);
  assert.deepEqual([mood, sentence], ["bad", "Too few nodes can store writes."]);
});

test("a stopped machine is the headline, although all nodes work", () => {
  const stopped = { stoppedMachines: "audit" };
  const verdict = judgeNodes(3, [
    { ...stopped, stopProblems: 'group 1: machine "audit" is stopped' },
    stopped,
    stopped,
  ]);
  assert.deepEqual(
    [verdict.mood, verdict.sentence, verdict.problems],
    ["bad", 'Machine "audit" is stopped.', ['Group 1: machine "audit" is stopped']],
  );
});
