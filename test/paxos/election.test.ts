import assert from "node:assert/strict";
import { test } from "node:test";
import { ballotOf, type DurableState, type EngineConfig, type NodeReport } from "@quorate/paxos";
import { Election } from "../../packages/paxos/src/election/election.ts";
import { ElectionTimeout } from "../../packages/paxos/src/election/election-timeout.ts";
import { CatchUp } from "../../packages/paxos/src/learner/catch-up.ts";
import { RemovalNotifier } from "../../packages/paxos/src/membership/leaving.ts";
import { majorityOf } from "./nodes.ts";
import {
  Actions,
  coreOf,
  entryOf,
  flexibleOf,
  HIGH,
  limitsOf,
  LOW,
  OWN,
  peerOf,
  reportOf,
  takeEvents,
  takeKinds,
  takeSent,
  THREE,
} from "./parts.ts";

const RIVAL = ballotOf(9, 3);

function createNode(members = THREE, durable: Partial<DurableState> = {}, config: Partial<EngineConfig> = {}) {
  const core = coreOf(members, durable, config);
  const actions = new Actions();
  const catchUp = new CatchUp(core, actions, 0);
  const election = new Election(core, catchUp, new RemovalNotifier(core, catchUp, 0), actions);
  election.start(0);
  const at = (nowMs: number) => ((core.nowMs = nowMs), election);
  return {
    core,
    actions,
    election,
    at,
    follow: (nowMs = 0, life = 1, ballot = LOW) => at(nowMs).onLeaderMessage(peerOf(core, 2, { life }), ballot),
    /** Reports the leadership notice of node 2. */
    report: (nowMs: number, fields: Partial<NodeReport> = {}) =>
      at(nowMs).hear(reportOf(2, { heardMs: nowMs, claimedBallot: LOW, ...fields })),
    /** Returns the ballot of the pre-vote that begins at this time; 0 if none does. */
    preVoteAt: (nowMs: number): number => (at(nowMs).tick(false), takeSent(core)[0]?.["ballot"] ?? 0),
    answer: (node: number, ballot: number, fields = {}) =>
      election.onPreVoteAnswer(peerOf(core, node), {
        kind: "pre-vote-answer",
        ballot,
        granted: true,
        promised: 0,
        chosenTo: 0,
        ...fields,
      }),
    grantsAt: (nowMs: number, ballot = RIVAL) => (
      at(nowMs).onPreVote(peerOf(core, 3), { kind: "pre-vote", ballot, chosenTo: 0 }),
      takeSent(core)[0]!["granted"]
    ),
    resign: (node: number, ballot: number, successor = 0) =>
      election.onResign(peerOf(core, node), { kind: "resign", ballot, successor }),
  };
}

function assertWithin(ms: number, fromMs: number, belowMs: number): void {
  assert.ok(ms >= fromMs && ms < belowMs, `${ms} is not in ${fromMs} … ${belowMs}`);
}

test("a pre-vote begins one to two timeouts after the last message of a leader, and is repeated", () => {
  const { election, follow, preVoteAt } = createNode();
  follow(1_000);
  const { dueMs } = election;
  assertWithin(dueMs, 1_300, 1_600);
  assert.deepEqual([dueMs - 1, dueMs].map(preVoteAt), [0, OWN]);
  assertWithin(election.dueMs - dueMs, 150, 450);
});

test("a node waits one more timeout if it does not know the fate of more than a window of its votes", () => {
  for (const [votes, fromMs] of [
    [1, 300],
    [2, 600],
  ]) {
    const { core, election, follow } = createNode(THREE, { promised: LOW }, limitsOf({ windowSlots: 1 }));
    core.acceptor.startVoting(LOW, 1);
    for (let slot = 1; slot <= votes; slot++) core.acceptor.accept([entryOf(slot, LOW)]);
    follow();
    assertWithin(election.dueMs, fromMs, fromMs + 300);
  }
});

test("a node that may not lead starts no pre-vote, and needs no timer unless the reason passes by itself", () => {
  const [outdated, stalled, bound] = [createNode(), createNode(), createNode(THREE, { leaseMsMax: 9_000 })];
  outdated.report(0, { membersSlot: 5 });
  stalled.core.acceptor.raisePromise(LOW);
  stalled.core.durability.numberRecords(0);
  for (const node of [createNode(majorityOf(2, 3)), createNode(THREE, { promisedLost: true }), outdated])
    assert.deepEqual([node.preVoteAt(5_000), node.election.dueMs], [0, Infinity]);
  for (const node of [stalled, bound]) assert.deepEqual([node.preVoteAt(5_000), node.grantsAt(5_000)], [0, false]);
});

test("a pre-vote is granted after a timeout of silence, for a ballot that this node could promise", () => {
  const { actions, election, at, follow, grantsAt } = createNode(THREE, { promised: RIVAL - 1_024 });
  follow();
  assert.deepEqual(
    [at(299).hearsLeader, grantsAt(299), at(300).hearsLeader, grantsAt(300)],
    [true, false, false, true],
  );
  assert.deepEqual([grantsAt(300, RIVAL - 1_024), grantsAt(300, 0), election.leader], [false, false, 2]);
  actions.leadership = { ballot: OWN, wantsToLearn: true };
  assert.equal(grantsAt(300), false);
  assert.equal(createNode(THREE, { promisedLost: true }).grantsAt(300), false);
});

test("a node that begins a pre-vote no longer counts as a follower", () => {
  const { core, grantsAt } = createNode();
  const peer = peerOf(core, 3, { isFollowing: true });
  grantsAt(0);
  assert.equal(peer.isFollowing, false);
});

test("a campaign begins once, when the supporters are a quorum for both phases", () => {
  for (const [members, counts] of [
    [THREE, [1, 1]],
    [flexibleOf(2, 3), [0, 1]],
    [flexibleOf(3, 2), [0, 1]],
  ] as const) {
    const { actions, preVoteAt, answer } = createNode(members);
    const ballot = preVoteAt(1_000);
    answer(2, ballot, { granted: false });
    answer(2, ballot + 1_024);
    assert.deepEqual(
      [2, 3].map((node) => (answer(node, ballot), actions.campaigns.length)),
      counts,
    );
  }
});

test("a pre-vote ends with any sign of a leader, and with a failover", () => {
  const endings: ((node: ReturnType<typeof createNode>) => void)[] = [
    ({ follow }) => follow(1_000),
    ({ report }) => report(1_000),
    ({ election }) => election.leaveTimeline(),
  ];
  for (const end of endings) {
    const node = createNode();
    node.follow();
    const ballot = node.preVoteAt(1_000);
    end(node);
    node.answer(3, ballot);
    assert.deepEqual(node.actions.campaigns, []);
  }
});

test("the next ballot is above every ballot that a leader, a leadership notice or an answer has named", () => {
  const { core, election, follow, report, answer } = createNode();
  follow(0, 1, HIGH);
  follow(0, 1, LOW);
  assert.equal(election.nextBallot(), ballotOf(4, 1));
  report(0, { claimedBallot: ballotOf(5, 2) });
  assert.equal(election.nextBallot(), ballotOf(6, 1));
  answer(3, OWN, { promised: RIVAL });
  assert.deepEqual([election.nextBallot(), takeKinds(core)], [ballotOf(10, 1), []]);
  answer(3, OWN, { chosenTo: 1 });
  assert.deepEqual([election.nextBallot(), takeKinds(core)], [ballotOf(10, 1), ["fetch 3"]]);
});

test("if the leader's process is gone, pre-votes follow within milliseconds, until a leader is heard", () => {
  const { election, at, follow, preVoteAt, grantsAt } = createNode();
  follow();
  election.suspect(3);
  assert.ok(election.hearsLeader);
  election.suspect(2);
  const { dueMs } = election;
  assertWithin(dueMs, 0, 15);
  at(15).suspect(2);
  assert.deepEqual([election.dueMs, election.hearsLeader, grantsAt(15), preVoteAt(15)], [dueMs, false, true, OWN]);
  assertWithin(election.dueMs, 30, 45);
  follow(20);
  assert.deepEqual([election.hearsLeader, grantsAt(20)], [true, false]);
});

test("when the leader resigns, its successor campaigns at once, and the others give it time", () => {
  for (const [successor, campaigns, fromMs, belowMs] of [
    [0, [], 0, 75],
    [3, [], 300, 600],
    [1, [OWN], 300, 600],
  ] as const) {
    const { core, actions, election, follow, resign, grantsAt, preVoteAt } = createNode();
    follow();
    resign(2, LOW, successor);
    assert.deepEqual(
      [actions.campaigns, election.leader, grantsAt(0), takeEvents(core)],
      [campaigns, 0, true, ["leader-changed", "leader-changed"]],
    );
    assertWithin(election.dueMs, fromMs, belowMs);
    preVoteAt(600);
    assertWithin(election.dueMs, 750, 1_050);
  }
});

test("a resignation of an old ballot or of another node leaves the leader in place", () => {
  const { core, actions, election, follow, resign } = createNode(THREE, { promised: HIGH });
  follow(0, 1, HIGH);
  resign(2, LOW, 1);
  resign(3, HIGH, 1);
  actions.leadership = { ballot: OWN, wantsToLearn: true };
  resign(3, RIVAL, 1);
  assert.deepEqual(
    [election.leader, actions.campaigns, takeEvents(core).slice(1)],
    [2, [], ["stale ballot", "malformed"]],
  );
});

test("each failed ballot doubles the time for a campaign, up to a limit, until there is a leader", () => {
  const resets: ((node: ReturnType<typeof createNode>) => void)[] = [
    ({ follow }) => follow(1),
    ({ report }) => report(1),
    ({ election }) => election.onStoppedLeading({ leads: true, lacksChosen: false }),
    ({ election }) => election.leaveTimeline(),
  ];
  for (const reset of resets) {
    const node = createNode();
    const { election } = node;
    node.follow();
    assert.equal(election.beginCampaign(), 300);
    election.postponeCampaign();
    assertWithin(election.dueMs, 600, 1_200);
    assert.deepEqual([election.beginCampaign(), election.beginCampaign()], [1_200, 2_300]);
    reset(node);
    assert.equal(election.beginCampaign(), 300);
  }
});

test("after a failed campaign or a failover, the next pre-vote comes soon", () => {
  const { core, election, at } = createNode();
  at(1_000).beginCampaign();
  election.onStoppedLeading({ leads: false, lacksChosen: false });
  assertWithin(election.dueMs, 1_075, 1_375);
  assert.equal(election.beginCampaign(), 600);
  at(5_000).leaveTimeline();
  assertWithin(election.dueMs, 5_000, 5_150);
  assert.deepEqual(takeEvents(core), []);
});

test("a follower needs no timer while the process that it follows is alive and repeats its notice", () => {
  for (const [fields, reliesOnNotice] of [
    [{}, true],
    [{ isAlive: false }, false],
    [{ life: 2 }, false],
    [{ claimedBallot: HIGH }, false],
    [{ node: 3 }, false],
  ] as const) {
    const { election, follow, report } = createNode();
    follow();
    report(10, fields);
    follow(20);
    assert.equal(election.dueMs === Infinity, reliesOnNotice);
  }
});

test("a leadership notice no longer counts after a message of another process or ballot, a higher promise, or a suspicion", () => {
  const endings: ((node: ReturnType<typeof createNode>) => void)[] = [
    ({ follow }) => follow(20, 2),
    ({ follow }) => follow(20, 1, HIGH),
    ({ core }) => core.acceptor.raisePromise(RIVAL),
    ({ election }) => election.suspect(2),
  ];
  for (const end of endings) {
    const node = createNode(THREE, { promised: LOW });
    node.follow();
    node.report(10);
    end(node);
    assert.ok(node.election.dueMs < 1_000);
  }
});

test("a leadership notice that is withdrawn starts the election, but one that was never sent does not", () => {
  const { election, follow, report } = createNode();
  follow();
  report(10, { claimedBallot: 0 });
  assert.ok(election.hearsLeader);
  report(20);
  report(30, { claimedBallot: 0 });
  assertWithin(election.dueMs, 30, 45);
});

test("a suspicion ends only with a newer heartbeat of a node that is alive", () => {
  for (const [heardMs, isAlive, hearsLeader] of [
    [11, true, true],
    [10, true, false],
    [11, false, false],
  ] as const) {
    const { election, follow, report } = createNode();
    follow(10);
    election.suspect(2);
    report(20, { heardMs, isAlive });
    assert.equal(election.hearsLeader, hearsLeader);
    if (!hearsLeader) assertWithin(election.dueMs, 10, 25);
  }
});

test("the timer runs from the last heartbeat of a silent node, for as long as the host waits for it", () => {
  const { election, follow, report } = createNode();
  follow();
  report(9_000, { heardMs: 8_000, isAlive: false, silentMsMax: 1_000 });
  assertWithin(election.dueMs, 9_000, 10_000);
});

test("the pause between rare heartbeats does not make the timeout grow", () => {
  const { core, follow, report } = createNode();
  follow();
  report(10, { silentMsMax: 1_900, slackMs: 1_600 });
  follow(800);
  assert.equal(core.currentElectionTimeoutMs, 300);
});

test("the timeout grows with the silences of a leader that turn out to be delays", () => {
  const timeoutAfter = (steps: (node: ReturnType<typeof createNode>) => unknown) => {
    const node = createNode();
    node.follow(1_000);
    steps(node);
    return node.core.currentElectionTimeoutMs;
  };
  const grownMs = 50 + 4 * 350;
  assert.equal(
    timeoutAfter(({ follow }) => follow(1_400)),
    grownMs,
  );
  assert.equal(
    timeoutAfter(({ report }) => report(1_400)),
    300,
  );
  assert.equal(
    timeoutAfter(({ report }) => [report(1_300, { heardMs: 1_000, isAlive: false }), report(1_400)]),
    grownMs,
  );
  assert.equal(
    timeoutAfter(({ at }) => [at(1_300).beginCampaign(), at(1_400).onMessageFrom(3)]),
    300,
  );
  assert.equal(
    timeoutAfter(({ at }) => [at(1_300).beginCampaign(), at(1_400).onMessageFrom(2)]),
    grownMs,
  );
  assert.equal(
    timeoutAfter(({ at }) => [at(1_010).beginCampaign(), at(1_020).onMessageFrom(2), at(1_400).onMessageFrom(2)]),
    300,
  );
  assert.equal(
    timeoutAfter(({ at }) => [at(1_300).suspect(2), at(1_300).beginCampaign(), at(1_400).onMessageFrom(2)]),
    300,
  );
});

test("the timeout grows at most eightfold, ignores longer silences, and shrinks back within 30 s", () => {
  const timeout = new ElectionTimeout(300, 50);
  timeout.recordSilence(2_401, 0);
  assert.equal(timeout.timeoutAt(0), 300);
  timeout.recordSilence(2_400, 1_000);
  timeout.recordSilence(100, 1_000);
  assert.deepEqual(
    [1_000, 27_250, 31_000].map((nowMs) => timeout.timeoutAt(nowMs)),
    [2_400, 50 + 4 * (2_350 / 8), 300],
  );
});

test("a restart of the timer counts as a sign of the leader", () => {
  const { at, grantsAt } = createNode();
  at(1_000).start(1_000);
  assert.deepEqual(
    [1_299, 1_300].map((nowMs) => grantsAt(nowMs)),
    [false, true],
  );
});

test("a node that leads or campaigns starts no pre-vote, and one that avoids leading waits four more timeouts", () => {
  const { core, election, at, preVoteAt } = createNode();
  const { dueMs } = election;
  at(dueMs).tick(true);
  assert.deepEqual(takeKinds(core), []);
  core.avoidsLeading = true;
  assert.deepEqual(
    [dueMs + 1_199, dueMs + 1_200].map((nowMs) => preVoteAt(nowMs) !== 0),
    [false, true],
  );
});

test("a pre-vote for the ballot of another node, and an answer for another ballot, are ignored", () => {
  const { core, actions, election, preVoteAt, answer } = createNode();
  answer(2, preVoteAt(1_000) + 1_024);
  election.onPreVote(peerOf(core, 3), { kind: "pre-vote", ballot: HIGH, chosenTo: 0 });
  assert.deepEqual([takeEvents(core), takeKinds(core), actions.campaigns], [["not asked for", "malformed"], [], []]);
});

test("a campaign that does not come about is tried again one to two timeouts after its pre-vote has succeeded", () => {
  const { election, at, preVoteAt, answer } = createNode();
  const ballot = preVoteAt(1_000);
  at(1_149);
  answer(2, ballot);
  assertWithin(election.dueMs, 1_449, 1_749);
});
