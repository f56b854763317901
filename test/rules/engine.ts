import { BUGS } from "../paxos/explore/bugs.ts";
import type { Patch } from "@quorate/sim/mutants";
import type { Removal } from "./removal.ts";

const SAFE = "test/paxos/explore/safe.slow.test.ts";
const SCHEDULES = "test/paxos/schedules.slow.test.ts";
const REGRESSIONS = "test/paxos/regressions.test.ts";
const LEASE = "test/paxos/lease.test.ts";
const SCENARIOS = "test/paxos/scenarios.test.ts";
const PARTITIONS = "test/paxos/partial-partitions.test.ts";
const SLOW_DISKS = "test/paxos/slow-disks.test.ts";
const LEAVING = "test/paxos/leaving.test.ts";
const VOTE_RECOVERY = "test/paxos/vote-recovery.test.ts";
const MEMBER_QUORUM = "test/paxos/member-quorum.test.ts";

function ofBug(number: number): readonly Patch[] {
  const bug = BUGS.find((one) => one.name === String(number));
  if (bug === undefined) throw new Error(`there is no bug ${number}`);
  return bug.patches;
}

/** Removals of rules 1 to 22 and 26, which the engine enforces. */
export const ENGINE: readonly Removal[] = [
  {
    rule: 1,
    without: "a learned entry is stored with its origin instead of its teller's ballot",
    patches: [
      {
        file: "packages/paxos/src/acceptor/acceptor.ts",
        anchor: "      return;\n    }\n    this.store(entry);\n",
        replacement: "      return;\n    }\n    this.store({ ...entry, ballot: entry.origin });\n",
      },
    ],
    test: SCENARIOS,
  },
  { rule: 2, without: "accept is guarded by the ballot last accepted", patches: ofBug(5), test: SAFE },
  { rule: 2, without: "accept does not raise the promised ballot", patches: ofBug(6), test: SAFE },
  {
    rule: 2,
    without: "messages that speak for records leave before these are durable",
    patches: [
      {
        file: "packages/paxos/src/core.ts",
        anchor: "if (to.length > 0) this.durability.whenDurable(to, message);",
        replacement: "this.send(to, message);",
      },
    ],
    test: SAFE,
  },
  {
    rule: 2,
    without: "accepted is made from what is in memory, not from what is durable",
    patches: [
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor:
          "    const { durable } = core.durability;\n    const { promised, voteBallot, abstains } = core.acceptor;",
        replacement:
          "    const durable = core.createMark(0);\n    const { promised, voteBallot, abstains } = core.acceptor;",
      },
    ],
    test: SAFE,
  },
  {
    rule: 3,
    without: "a leader goes on in its ballot after it promised a higher one",
    patches: [
      {
        file: "packages/paxos/src/create-engine.ts",
        anchor: `if (leadership !== null && leadership.ballot < core.acceptor.promised) this.resign("promised a higher ballot", 0);`,
        replacement: "",
      },
    ],
    test: SCHEDULES,
  },
  {
    rule: 4,
    without: "the watermark passes over votes of any ballot",
    patches: [
      {
        file: "packages/paxos/src/acceptor/acceptor.ts",
        anchor: "vote !== null && vote.ballot === this.voteBallot && !this.isFaulty(next)",
        replacement: "vote !== null && vote.ballot > 0 && !this.isFaulty(next)",
      },
    ],
    test: SCHEDULES,
  },
  {
    rule: 5,
    without: "a promise counts for a slot that its node cannot read",
    patches: [
      {
        file: "packages/paxos/src/election/prepare-phase.ts",
        anchor: "promiser.pageFrom <= SLOT_MAX || promiser.faulty.has(slot)",
        replacement: "promiser.pageFrom <= SLOT_MAX",
      },
    ],
    test: SCHEDULES,
  },
  {
    rule: 5,
    without: "a node regains its vote under the leader that may have counted a lost vote",
    patches: [
      {
        file: "packages/paxos/src/acceptor/vote-recovery.ts",
        anchor: "lostBallotMax !== null && leaderBallot <= lostBallotMax",
        replacement: "lostBallotMax !== null && leaderBallot < 0",
      },
    ],
    test: VOTE_RECOVERY,
  },
  {
    rule: 5,
    without: "a node regains its vote although one voter has not told its ballot",
    patches: [
      {
        file: "packages/paxos/src/acceptor/vote-recovery.ts",
        anchor: "if (silent.length > 0)",
        replacement: "if (silent.length > 1)",
      },
    ],
    test: VOTE_RECOVERY,
  },
  {
    rule: 6,
    without: "a leader starts at its own chosenTo + 1, whatever the promises say is chosen",
    patches: [
      {
        file: "packages/paxos/src/election/prepare-requests.ts",
        anchor: "if (core.learner.chosenTo >= prepare.chosenTo) return true;",
        replacement: "if (core.learner.chosenTo >= 0 || prepare.chosenTo >= 0) return true;",
      },
    ],
    test: SAFE,
  },
  {
    rule: 7,
    without: "a leader fills reported slots with no-ops",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "const reportedEntry = prepare.valueAt(slot);",
        replacement: "const reportedEntry = prepare.valueAt(-slot);",
      },
    ],
    test: SAFE,
  },
  { rule: 7, without: "the first vote reported is taken, not the highest", patches: ofBug(7), test: SCENARIOS },
  {
    rule: 8,
    without: "a leader stays open when a snapshot replaces its state",
    patches: [
      {
        file: "packages/paxos/src/create-engine.ts",
        anchor: "if (this.leadership?.isOpen && slot > core.learner.appliedTo)",
        replacement: "if (this.leadership?.isOpen && slot < 0)",
      },
    ],
    test: SCENARIOS,
  },
  {
    rule: 8,
    without: "a leader is open before what it proposed again is chosen and applied",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "    if (learner.chosenTo < accepts.openSlot || learner.appliedTo < accepts.openSlot) return;\n",
        replacement: "    if (learner.chosenTo < 0) return;\n",
      },
    ],
    test: SCHEDULES,
  },
  {
    rule: 9,
    without: "every entry is called anchored",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "const anchored = this.core.learner.chosenTo === slot - 1;",
        replacement: "const anchored = true;",
      },
    ],
    test: SCHEDULES,
  },
  {
    rule: 10,
    without: "a leader proposes a set whose quorum does not answer",
    patches: [
      {
        file: "packages/paxos/src/membership/member-change.ts",
        anchor: "if (quorum.isAcceptQuorum(respondingVoters) && quorum.isPrepareQuorum(respondingVoters)) return null;",
        replacement: "if (respondingVoters >= 0) return null;",
      },
    ],
    test: SCENARIOS,
  },
  {
    rule: 10,
    without: "batches are proposed above a change that is not chosen",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "if (accepts.changeSlot !== 0 || !this.prepareRequests.learnReportedSlots()) return false;",
        replacement: "if (!this.prepareRequests.learnReportedSlots()) return false;",
      },
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "      accepts.changeSlot !== 0 ||\n      this.memberChange.isStepReady ||",
        replacement: "      this.memberChange.isStepReady ||",
      },
    ],
    test: SCHEDULES,
  },
  {
    rule: 10,
    without: "a leader carries out a change that was planned on other members",
    patches: [
      {
        file: "packages/paxos/src/membership/outdated-order.ts",
        anchor: "if (plannedAtSlot === undefined || plannedAtSlot === slot) return null;",
        replacement: "if (plannedAtSlot === undefined || slot >= 0) return null;",
      },
    ],
    test: MEMBER_QUORUM,
  },
  {
    rule: 11,
    without: "a leader goes on above a change without promises of the new set",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "    this.hasPromises = false;\n    this.prepareRequests.askMissing();",
        replacement: "    this.prepareRequests.askMissing();",
      },
    ],
    test: SCENARIOS,
  },
  {
    rule: 12,
    without: "who learns of a change does not promise its floor",
    patches: [
      {
        file: "packages/paxos/src/create-engine.ts",
        anchor: "acceptor.raisePromise(membership.floor)",
        replacement: "acceptor.raisePromise(membership.floor * 0)",
      },
    ],
    test: SCHEDULES,
  },
  {
    rule: 13,
    without: "who does not know that it is removed is not told",
    patches: [
      {
        file: "packages/paxos/src/membership/leaving.ts",
        anchor: "    this.catchUp.sendChosen(peer.node, chosenTo + 1);\n    return selfRemoved;",
        replacement: "    return selfRemoved;",
      },
    ],
    test: LEAVING,
  },
  {
    rule: 13,
    without: "a removed node goes before the new set has what only it may have",
    patches: [
      {
        file: "packages/paxos/src/membership/leaving.ts",
        anchor: "if (core.learner.quorum.isAcceptQuorum(this.informedVoters)) {",
        replacement: "if (core.learner.quorum.isAcceptQuorum(this.informedVoters) || core.nowMs > 0) {",
      },
    ],
    test: LEAVING,
  },
  {
    rule: 13,
    without: "a voter that stays without a vote leaves it to others to tell the new set",
    patches: [
      {
        file: "packages/paxos/src/membership/leaving.ts",
        anchor: "core.nowMs < this.nextAskMs || core.isVoter) return;",
        replacement: "core.nowMs < this.nextAskMs || this.isMember) return;",
      },
    ],
    test: SCENARIOS,
  },
  {
    rule: 13,
    without: "a removed node stops although it may be a member again",
    patches: [
      {
        file: "packages/paxos/src/membership/leaving.ts",
        anchor: "if (this.isMember || !this.mayBeMember()) {",
        replacement: "if (this.isMember || !this.mayBeMember() || core.nowMs > 0) {",
      },
    ],
    test: LEAVING,
  },
  {
    rule: 13,
    without: "a removed node deletes the ballot that it has promised",
    patches: [
      {
        file: "packages/log/src/wal/group-facts.ts",
        anchor: 'if (record.hasLeft) this.#facts.delete("chosen");',
        replacement: "if (record.hasLeft) this.#promised = record.membership.floor;",
      },
    ],
    test: "test/log/wal/leave.test.ts",
  },
  {
    rule: 14,
    without: "a disk that comes back with less than was heard of it is listened to",
    patches: [
      {
        file: "packages/paxos/src/peers.ts",
        anchor: "if (sender.unitAtStart < peer.unit) {",
        replacement: "if (sender.unitAtStart < 0) {",
      },
    ],
    test: REGRESSIONS,
  },
  {
    rule: 14,
    without: "a replaced disk that leads goes on above the change that replaces it",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: `      return this.actions.resign("another disk of this node is a member", 0);\n`,
        replacement: "      this.prepareRequests.askMissing();\n",
      },
    ],
    test: "test/paxos/two-incarnations.test.ts",
  },
  {
    rule: 15,
    without: "what is acknowledged is taken as chosen whatever ballot it was accepted in",
    patches: [
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "vote === null || vote.ballot < ballot ||",
        replacement: "vote === null ||",
      },
    ],
    test: SAFE,
  },
  { rule: 16, without: "messages are counted, not nodes", patches: ofBug(12), test: SAFE },
  {
    rule: 17,
    without: "after a restart nothing above the checkpoint is known chosen, the last change neither",
    patches: [
      {
        file: "packages/paxos/src/learner/catch-up.ts",
        anchor: "while (this.lacksRecovered) {",
        replacement: "while (this.lacksRecovered && learner.chosenTo < learner.appliedTo) {",
      },
    ],
    test: LEAVING,
  },
  {
    rule: 17,
    without: "a change is recorded as chosen before what stands below it",
    patches: [
      {
        file: "packages/paxos/src/create-engine.ts",
        anchor: `core.durability.record({ kind: "members", membership });`,
        replacement: `core.durability.records["items"].unshift({ kind: "members", membership });`,
      },
    ],
    test: LEAVING,
  },
  {
    rule: 18,
    without: "a read is confirmed by the round that is under way",
    patches: [
      {
        file: "packages/paxos/src/leader/heartbeat-rounds.ts",
        anchor: "const confirmedRound = this.highestReachedByQuorum((peer) => peer.answeredRound, this.round);",
        replacement:
          "const confirmedRound = this.highestReachedByQuorum((peer) => peer.answeredRound + 1, this.round);",
      },
    ],
    test: LEASE,
  },
  {
    rule: 18,
    without: "an answer to a round that another process began confirms a read",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "if (message.life !== this.core.config.life || !this.heartbeatRounds.hasBegun(message.round))",
        replacement: "if (!this.heartbeatRounds.hasBegun(message.round))",
      },
    ],
    test: "test/paxos/hostile.slow.test.ts",
  },
  {
    rule: 19,
    without: "a lease is released by whoever gives up the same ballot, from whatever disk",
    patches: [
      {
        file: "packages/paxos/src/reads/lease.ts",
        anchor: "const isHolder = this.holderIncarnation === 0 || this.holderIncarnation === incarnation;",
        replacement: "const isHolder = this.holderIncarnation >= 0 || this.holderIncarnation === incarnation;",
      },
    ],
    test: "test/paxos/two-incarnations.test.ts",
  },
  {
    rule: 19,
    without: "a lease is released by whoever gives up a higher ballot",
    patches: [
      {
        file: "packages/paxos/src/reads/lease.ts",
        anchor: "if (this.ballot === ballot && isHolder) this.untilMs = -Infinity;",
        replacement: "if (this.ballot < ballot || (this.ballot === ballot && isHolder)) this.untilMs = -Infinity;",
      },
    ],
    test: LEASE,
  },
  {
    rule: 19,
    without: "a lease is used for all of its length, whatever clocks do",
    patches: [
      {
        file: "packages/paxos/src/reads/lease.ts",
        anchor: "return (leaseMs * (1 - drift)) / (1 + drift) - CLOCK_PAUSE_MS_MAX;",
        replacement: "return leaseMs + drift * 0;",
      },
    ],
    test: LEASE,
  },
  {
    rule: 19,
    without: "a grant binds nobody",
    patches: [
      {
        file: "packages/paxos/src/reads/lease.ts",
        anchor: "return nowMs < this.untilMs && ballot > this.ballot;",
        replacement: "return nowMs < -1 && ballot > this.ballot;",
      },
    ],
    test: LEASE,
  },
  {
    rule: 19,
    without: "a restarted node has forgotten what it granted",
    patches: [
      {
        file: "packages/paxos/src/create-engine.ts",
        anchor: "if (this.earlierLeaseMs > 0) core.grants.untilMs = nowMs + this.earlierLeaseMs;",
        replacement: "core.grants.untilMs = -Infinity;",
      },
    ],
    test: LEASE,
  },
  {
    rule: 20,
    without: "a node with a full disk starts its pre-vote as early as any other",
    patches: [
      {
        file: "packages/paxos/src/election/election.ts",
        anchor: "(core.avoidsLeading ? EXTRA_TIMEOUTS_TO_AVOID_LEADING * this.timeoutMs : 0)",
        replacement: "0",
      },
    ],
    test: SCENARIOS,
  },
  {
    rule: 20,
    without: "a voter agrees in a pre-vote although it hears a leader",
    patches: [
      {
        file: "packages/paxos/src/election/election.ts",
        anchor: "return this.isLeaderLost || core.nowMs - this.leaderHeardMs >= this.timeoutMs;",
        replacement: "return this.isLeaderLost || core.nowMs - this.leaderHeardMs >= 0;",
      },
    ],
    test: PARTITIONS,
  },
  {
    rule: 20,
    without: "a voter whose disk is stalled says yes, and cannot promise",
    patches: [
      {
        file: "packages/paxos/src/election/election.ts",
        anchor: "    if (core.isDiskStalled) return false;\n",
        replacement: "",
      },
    ],
    test: SCENARIOS,
  },
  {
    rule: 20,
    without: "a campaign has an election timeout, however slow the disks are",
    patches: [
      {
        file: "packages/paxos/src/election/election.ts",
        anchor: "firstMs * 2 ** doublings",
        replacement: "Math.min(this.timeoutMs, firstMs * 2 ** doublings)",
      },
    ],
    test: SLOW_DISKS,
  },
  {
    rule: 20,
    without: "whoever promised a ballot does not wait for it",
    patches: [
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "if (this.promiseBallot(ballot)) this.election.postponeCampaign();",
        replacement: "this.promiseBallot(ballot);",
      },
    ],
    test: SLOW_DISKS,
  },
  {
    rule: 21,
    without: "a new leader waits for first answers no longer than on links without delay",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "    this.deadline.onQuorumResponse();\n    this.heartbeatRounds.start();\n",
        replacement: "    this.deadline.restart();\n    this.heartbeatRounds.start();\n",
      },
    ],
    test: "test/paxos/leader-silence.test.ts",
  },
  {
    rule: 21,
    without: "a leader that no quorum answers goes on",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: `    if (this.deadline.hasPassed) return this.actions.resign("no quorum answered for an election timeout", 0);\n`,
        replacement: "",
      },
    ],
    test: PARTITIONS,
  },
  {
    rule: 21,
    without: "the election timeout does not grow with the delays that are measured",
    patches: [
      {
        file: "packages/paxos/src/election/election-timeout.ts",
        anchor: "const TIMEOUT_GROWTH_MAX = 8;",
        replacement: "const TIMEOUT_GROWTH_MAX = 1;",
      },
    ],
    test: "test/paxos/election-timeout.slow.test.ts",
  },
  {
    rule: 22,
    without: "a process that is gone is not suspected",
    patches: [
      {
        file: "packages/paxos/src/election/election.ts",
        anchor: "if (node !== this.leader || this.isLeaderLost) return;",
        replacement: "if (node > 0) return;",
      },
    ],
    test: "test/paxos/engine.slow.test.ts",
  },
  {
    rule: 26,
    without: "a machine that slept keeps its lease",
    patches: [
      {
        file: "packages/paxos/src/leader/heartbeat-rounds.ts",
        anchor: "    this.grantsVoidUntilMs = Math.max(this.grantsVoidUntilMs, this.core.nowMs);\n",
        replacement: "",
      },
    ],
    test: LEASE,
  },
];
