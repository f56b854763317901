import assert from "node:assert/strict";
import { test } from "node:test";
import { failOverHere } from "../../../packages/cluster/src/standby/decide.ts";
import { STANDBY_TOPICS, surveyCodec, timelineOf } from "../../../packages/cluster/src/standby/messages.ts";
import { bugs, diskOf, failure, fakeCluster, fakeReplica, inTurn, nodeOf } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { DECISION, fakeArbiter, FIRST, holdingsOf, MARK, membersOf, NODES, sitesCatalog, USUAL } from "./fake-sites.ts";

const LOSS = { group: 1, why: "it is out of sync", revision: 5, silentMs: null };
const SECOND = { number: 1, id: 77 };

/**
 * Asks `node` for a failover. `surveys` has the nodes that answer, each with what differs from a node in the
 * first timeline. The participants open the new timeline at once, unless `collected` says otherwise.
 */
async function decide(setup: object = {}) {
  const { node = 4, surveys = { 4: {}, 5: {} }, members = USUAL, catalog = {}, record = {}, ...more } = setup as never;
  const { request = {}, leaders = [], collected = () => ({}), answer = null, wallMs = 1_000, signal = {} } = more;
  const [clock, cluster, arbiter] = [new TestClock(), fakeCluster(), fakeArbiter(record)];
  const surveyOf = (id: number) => ({
    timeline: FIRST,
    pausedFor: null,
    holdings: holdingsOf(id, members),
    opened: null,
    ...surveys[id],
  });
  const decisions = [];
  const participant = {
    problem: "its disk is slow",
    timeline: FIRST,
    detached: null,
    survey: async () => surveyOf(node),
    async collect(decision) {
      decisions.push(decision);
      const { verdicts = [], ...timeline } = collected();
      Object.assign(participant, {
        timeline: { ...timelineOf(decision), isOpen: true, ...timeline },
        detached: { decision },
      });
      return verdicts;
    },
  };
  cluster.on[STANDBY_TOPICS.survey] = ({ at }) =>
    at in surveys ? surveyCodec.encode(surveyOf(at)) : failure("NO_REPLICA");
  [clock.wallAheadMs, arbiter.answer] = [wallMs, answer];
  const context = {
    bugs,
    ...{ node, clock, signal, ask: cluster.ask, arbiter: () => arbiter },
    host: { leaders: () => new Map(leaders.map((group) => [group, 1])) },
    main: fakeReplica({ membership: { members } }),
    readCatalog: async () => sitesCatalog(catalog),
  };
  const flags = { acceptsLoss: false, isForced: false, isDryRun: false, lockPauseMs: null, ...request };
  const result = await clock
    .finish(failOverHere(context as never, participant as never, flags))
    .catch((error) => error);
  const outcome =
    result instanceof Error ? `${result["code"]}: ${result.message}` : result.isOpen ? "open" : "not open";
  return { result, outcome, decision: decisions[0], arbiter, cluster, tookMs: clock.nowMs() };
}

test("a failover raises the timeline at the arbiter, and moves the marks into its decision (standby rule 6)", async () => {
  const { result, decision, arbiter, cluster } = await decide();
  assert.deepEqual(result, { timeline: 1, participants: [4, 5], isOpen: true, losses: [] });
  assert.deepEqual(decision, { ...DECISION, revision: 1_000_000 });
  assert.deepEqual(arbiter.record, { id: "1", voidFrom: 0, timeline: timelineOf(decision), decision, marks: [] });
  assert.equal(cluster.trace(), "failover-survey@5 failover-survey@6");
});

test("a dry run, and a loss that is not accepted, change nothing", async () => {
  for (const [marks, request, losses, begins] of [
    [[MARK], { isDryRun: true }, [], false],
    [[], {}, [LOSS], false],
    [[], { acceptsLoss: true, isDryRun: true }, [LOSS], false],
    [[], { acceptsLoss: true }, [], true],
  ] as const) {
    const { result, decision, arbiter } = await decide({ record: { marks }, request });
    assert.deepEqual([result.isOpen, result.losses], [begins, losses]);
    assert.deepEqual([decision !== undefined, arbiter.record.decision !== null], [begins, begins]);
  }
});

test("a silent arbiter prevents a failover unless it is forced, and a cluster without one asks none", async () => {
  const [answer, request] = [failure("DEADLINE"), { isForced: true, acceptsLoss: true }];
  assert.match((await decide({ answer })).outcome, /^BAD_OPTION: the arbiter a does not answer/);
  const forced = await decide({ answer, request });
  assert.deepEqual([forced.outcome, forced.decision.arbiter, forced.decision.isConfirmed], ["open", "", true]);
  const without = await decide({ members: membersOf([1], [4, 5], { arbiter: "" }), request });
  assert.deepEqual([without.outcome, without.arbiter.requests], ["open", 0]);
});

test("a failover needs a majority of the site's present disks, among them the node that is asked", async () => {
  const withNode = (more: object) => ({ nodes: [nodeOf(7, { site: "west", ...more }), ...NODES] });
  for (const [setup, expected] of [
    [{ surveys: { 4: {} } }, /^BAD_OPTION: .* of the 3 nodes of site west.* Only node 4 can take part. failed with/],
    [{ catalog: withNode({}) }, /majority of the 4 nodes/],
    [{ catalog: withNode({ state: "removed" }) }, /^open$/],
    [{ surveys: { 4: {}, 5: { holdings: { ...holdingsOf(5), incarnation: 9 } } } }, /node 5 has another disk/],
    [{ surveys: { 4: {}, 5: { timeline: SECOND }, 6: { timeline: SECOND } } }, /Only nodes 5.* 6 can take part/],
    [{ node: 7, catalog: withNode({ site: "north" }) }, /^BAD_OPTION: node 7 is in no standby site/],
    [{ node: 7, catalog: { ...withNode({ site: undefined }), standby: undefined } }, /in no standby site/],
  ] as const)
    assert.match((await decide(setup)).outcome, expected);
});

test("a site that has all voters, or whose primary works, does not fail over", async () => {
  const twoGroups = { record: { marks: [MARK, { ...MARK, group: 2 }] }, request: { acceptsLoss: true } };
  const replaced = { nodes: [nodeOf(1, { site: "west", state: "removed" }), ...NODES] };
  for (const [setup, expected] of [
    [{ node: 1, surveys: { 1: {}, 2: {} } }, /^BAD_OPTION: site east is the primary already/],
    [{ members: membersOf([1], [4, 5]), catalog: replaced }, /^open$/],
    [{ leaders: [1] }, /^BAD_OPTION: all groups have a leader/],
    [{ leaders: [1], request: { isForced: true } }, /^open$/],
    [{ leaders: [1], request: { isDryRun: true } }, /^not open$/],
    [{ leaders: [1], ...twoGroups }, /^open$/],
  ] as const)
    assert.match((await decide(setup)).outcome, expected);
});

test("the new timeline is above all known ones, and only the marks of its base count", async () => {
  const inSecond = { 4: { timeline: SECOND }, 5: { timeline: SECOND } };
  for (const [setup, expected] of [
    [{ catalog: { timeline: { number: 4 } } }, [5, FIRST, 1, false]],
    [{ surveys: inSecond, record: { timeline: SECOND, decision: DECISION } }, [2, SECOND, 1, false]],
    [{ surveys: inSecond }, [2, SECOND, 0, false]],
    [{ surveys: inSecond, record: { timeline: { number: 1, id: 78 } } }, [2, SECOND, 0, true]],
    [{ record: { timeline: { number: 3, id: 1 } } }, [4, FIRST, 0, true]],
    [
      { surveys: { ...inSecond, 6: { timeline: { number: 1, id: 78 } } }, record: { timeline: SECOND } },
      [2, SECOND, 1, false],
    ],
  ] as const) {
    const { number, base, marks, isRetry } = (await decide({ ...setup, request: { acceptsLoss: true } })).decision;
    assert.deepEqual([number, base, marks.length, isRetry], expected);
  }
});

test("a wall clock before 1970 or from 2100 on does not raise the revision", async () => {
  const end = Date.UTC(2100, 0, 1);
  for (const [wallMs, revision] of [
    [-5, 0],
    [end - 1, (end - 1) * 1_000],
    [end, 0],
  ])
    assert.equal((await decide({ wallMs })).decision.revision, revision);
});

const PAUSED = { timeline: timelineOf(DECISION), pausedFor: DECISION };

test("an unfinished failover is continued as it was decided, and its loss can be accepted later", async () => {
  const recorded = { timeline: timelineOf(DECISION), decision: DECISION, marks: [] };
  const accepting = { ...DECISION, acceptsLoss: true };
  for (const [setup, expected] of [
    [{ record: recorded }, DECISION],
    [{ surveys: { 4: {}, 5: PAUSED, 6: {} } }, DECISION],
    [{ surveys: { 4: PAUSED, 5: PAUSED }, request: { acceptsLoss: true } }, accepting],
    [{ surveys: { 4: {}, 5: { ...PAUSED, pausedFor: accepting } } }, accepting],
  ] as const) {
    const { outcome, decision, arbiter } = await decide(setup);
    assert.deepEqual([outcome, decision], ["open", expected]);
    assert.deepEqual(arbiter.record, fakeArbiter(setup["record"]).record);
  }
  const { outcome } = await decide({ node: 6, surveys: { 4: PAUSED, 5: PAUSED, 6: {} } });
  assert.match(outcome, /^BAD_OPTION: nodes 4.* 5 have begun a failover without node 6/);
});

test("a failover is replaced without a loss only if the arbiter shows none of the other site, and is not stored there", async () => {
  const surveys = { 4: PAUSED, 6: {} };
  const recordOf = (decision) => ({ timeline: timelineOf(decision), decision, marks: [] });
  const ofEast = { ...DECISION, number: 2, site: "east", participants: [1, 2].map(diskOf) };
  const answer = failure("DEADLINE");
  for (const { what, setup, outcome } of [
    { what: "its own", setup: { record: recordOf(DECISION) }, outcome: /^open$/ },
    { what: "one of the other site", setup: { record: recordOf(ofEast) }, outcome: /^not open$/ },
    { what: "a silent arbiter", setup: { answer }, outcome: /other site may have taken over/ },
    { what: "the same, forced", setup: { answer, request: { isForced: true } }, outcome: /^open$/ },
  ]) {
    const run = await decide({ surveys, ...setup });
    assert.match(run.outcome, outcome, what);
    assert.deepEqual(run.arbiter.record, fakeArbiter(setup.record).record, what);
  }
});

test("the request waits for the new timeline to open, for some seconds at most, or until the reports show a loss", async () => {
  const lossy = { isOpen: false, verdicts: [{ ...LOSS, needsConsent: true }] };
  for (const [setup, expected, tookMs] of [
    [{ collected: inTurn({ verdicts: "node 5 is slow" }, { isOpen: false }, { id: 1 }, {}) }, /^open$/, 60],
    [{ collected: inTurn(lossy) }, /^not open$/, 0],
    [{ collected: inTurn(lossy, {}), request: { acceptsLoss: true } }, /^open$/, 20],
    [{ collected: inTurn({ verdicts: "node 5 is slow" }) }, /^DEADLINE: .* yet: node 5 is slow/, 8_000],
    [{ collected: inTurn({ isOpen: false }), signal: { aborted: true } }, /^DEADLINE: .* yet: its disk is slow/, 0],
  ] as const) {
    const run = await decide(setup);
    assert.match(run.outcome, expected);
    assert.ok(run.tookMs >= tookMs && run.tookMs <= 2 * tookMs, `${run.tookMs} ms`);
  }
});
