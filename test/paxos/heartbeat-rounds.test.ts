import assert from "node:assert/strict";
import { test } from "node:test";
import { AcceptPhase } from "../../packages/paxos/src/leader/accept-phase.ts";
import { HeartbeatRounds } from "../../packages/paxos/src/leader/heartbeat-rounds.ts";
import { usableMs } from "../../packages/paxos/src/reads/lease.ts";
import { StandbyWait } from "../../packages/paxos/src/standby/standby-wait.ts";
import { member } from "./nodes.ts";
import { coreOf, flexibleOf, OWN, peerOf, sync, takeKinds, THREE } from "./parts.ts";

const LEASED = { ...THREE, leaseMs: 1_000 };
const USABLE_MS = usableMs(1_000, 0.02);

/** Returns a leader that has sent its first round at time 0. */
function createLeader(members = THREE) {
  const core = coreOf(members, { promised: OWN });
  const accepts = new AcceptPhase(core, OWN, 1);
  const rounds = new HeartbeatRounds(core, new StandbyWait(core, OWN));
  const sendsAt = (nowMs: number) => ((core.nowMs = nowMs), rounds.sendRoundIfDue(accepts), takeKinds(core).length > 0);
  const answer = (node: number, round: number, grantedMs = members.leaseMs) =>
    rounds.recordAnswer(peerOf(core, node), { round, grantedMs } as never);
  sendsAt(0);
  return { core, accepts, rounds, sendsAt, answer };
}

test("a round begins every heartbeat interval, and for a read, which does not delay the next one", () => {
  const { core, sendsAt } = createLeader();
  assert.deepEqual([49, 50].map(sendsAt), [false, true]);
  core.reads.addRead(1, 0, 1, 0);
  assert.deepEqual([60, 99, 100].map(sendsAt), [true, false, true]);
});

test("votes of all members postpone the next round, from the oldest of them, unless a round was demanded", () => {
  const dueAfterVotes = (members = THREE, following = [2, 3], isDemanded = false) => {
    const { core, accepts, rounds, answer } = createLeader(members);
    for (const node of following) answer(node, 1);
    if (isDemanded) rounds.start();
    accepts.thrifty.broadcastMs = 30;
    for (const node of [2, 3]) {
      core.nowMs = node * 10;
      rounds.recordVote(peerOf(core, node), accepts);
    }
    return rounds.dueMs;
  };
  assert.deepEqual(
    [dueAfterVotes(), dueAfterVotes(THREE, [2]), dueAfterVotes(LEASED), dueAfterVotes(THREE, [2, 3], true)],
    [70, 50, 50, -Infinity],
  );
});

test("a vote or an answer replaces a presumed answer", () => {
  const { core, accepts, rounds, answer } = createLeader();
  const peers = [2, 3].map((node) => peerOf(core, node, { isAnswerPresumed: true }));
  rounds.recordVote(peers[0]!, accepts);
  answer(3, 1);
  for (const { isAnswerPresumed, answeredMs } of peers) assert.deepEqual([isAnswerPresumed, answeredMs], [false, 0]);
});

test("a read is confirmed only by a quorum's answers to a round that began after it", () => {
  const { core, rounds, sendsAt, answer } = createLeader();
  core.reads.addRead(7, 0, 1, 4);
  answer(2, 1);
  sendsAt(1);
  assert.equal(core.reads.answers.length, 0);
  answer(2, 2);
  answer(2, 1);
  rounds.confirmReads();
  assert.deepEqual(core.reads.answers.takeAll(), [{ token: 7, bound: 4, validUntilMs: Infinity }]);
});

test("a leader does not count itself as a voter if the voter is another disk of its node", () => {
  const { core, rounds, answer } = createLeader({
    ...THREE,
    voters: [{ ...member(1), incarnation: 5 }, member(2), member(3)],
  });
  answer(2, 1);
  core.nowMs = 1;
  assert.equal(rounds.isQuorumResponding(), false);
});

test("a quorum responds if enough voters for both phases have answered within two intervals and one turn", () => {
  for (const [members, nowMs, isResponding] of [
    [THREE, 109, true],
    [THREE, 110, false],
    [flexibleOf(3, 1), 0, false],
    [flexibleOf(1, 3), 0, false],
  ] as const) {
    const { core, rounds, answer } = createLeader(members);
    answer(2, 1);
    Object.assign(core, { nowMs, turnMs: 10 });
    assert.equal(rounds.isQuorumResponding(), isResponding);
  }
});

test("a lease runs from the newest heartbeat for which a quorum has granted its full length", () => {
  const { core, rounds, sendsAt, answer } = createLeader(LEASED);
  answer(2, 1);
  assert.equal(rounds.leaseUntilMs(), -Infinity, "its length is not on disk yet");
  sync(core);
  assert.equal(rounds.leaseUntilMs(), USABLE_MS);
  [50, 100].forEach(sendsAt);
  answer(2, 2);
  answer(2, 1);
  answer(2, 3, 0);
  answer(3, 3, 999);
  assert.equal(rounds.leaseUntilMs(), 50 + USABLE_MS);
});

test("an answer that arrives more than a lease after its heartbeat grants nothing", () => {
  for (const [nowMs, untilMs] of [
    [1_000, USABLE_MS],
    [1_001, -Infinity],
  ]) {
    const { core, rounds, sendsAt, answer } = createLeader(LEASED);
    sync(core);
    sendsAt(nowMs);
    answer(2, 1);
    assert.equal(rounds.leaseUntilMs(), untilMs);
  }
});

test("after a sleep only later rounds renew the lease, and after a transfer none does", () => {
  const { core, rounds, sendsAt, answer } = createLeader(LEASED);
  const leaseAfterAnswer = (round: number) => (answer(2, round), rounds.leaseUntilMs());
  sync(core);
  rounds.voidGrants();
  sendsAt(50);
  assert.deepEqual([1, 2].map(leaseAfterAnswer), [-Infinity, 50 + USABLE_MS]);
  rounds.giveUpLease();
  sendsAt(100);
  assert.equal(leaseAfterAnswer(3), -Infinity);
});

test("answers are checked for lost entries once per round trip, and not for the rounds of reads", () => {
  const { core, rounds, sendsAt } = createLeader();
  const check = (round: number) => {
    let outcome = "skipped";
    const accepts = { resendLost: (_peer, _acceptedTo, isLate: boolean) => (outcome = isLate ? "late" : "in time") };
    rounds.checkForLoss(peerOf(core, 2), { round, acceptedTo: 0 } as never, accepts as never);
    return outcome;
  };
  assert.deepEqual([1, 1].map(check), ["in time", "skipped"]);
  [50, 100].forEach(sendsAt);
  assert.deepEqual([2, 3].map(check), ["late", "skipped"]);
  core.reads.addRead(1, 0, 1, 0);
  sendsAt(101);
  assert.equal(check(4), "skipped");
});
