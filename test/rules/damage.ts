import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const SCHEDULES = "test/paxos/lost-promises.slow.test.ts";
const FOUND_SCHEDULES = "test/paxos/found-schedules.test.ts";
const RECOVERIES = "test/paxos/vote-recovery.test.ts";
const LOG = "test/log/wal/damage-model.slow.test.ts";
const WAL_MODEL = "test/log/wal/model.test.ts";
const VOTE_RECOVERY = "paxos/src/acceptor/vote-recovery.ts";

/** Removals of the rules for a damaged log. */
export const DAMAGE: readonly Removal[] = [
  removal(5, "a node regains its vote before it has learned what its lost votes chose", SCHEDULES, [
    VOTE_RECOVERY,
    "survey.bound >= 0 && learner.chosenTo >= survey.bound",
    "survey.bound >= 0",
  ]),
  removal(5, "a node regains its vote after the first survey", SCHEDULES, [
    VOTE_RECOVERY,
    "if (this.lostBallotMax !== null) return",
    "if (survey.number > 0) return",
  ]),
  removal(5, "a candidate counts a promise that leaves out its first slots", RECOVERIES, [
    "paxos/src/leader/leadership.ts",
    "isFirstPage && page.slotFrom > Math.max(this.core.learner.chosenTo, page.chosenTo) + 1",
    "isFirstPage && page.slotFrom < 0",
  ]),
  removal(5, "the answers of a majority end a survey", SCHEDULES, [
    VOTE_RECOVERY,
    "if (silent.length > 0)",
    "if (!quorum.isPrepareQuorum(survey.answered))",
  ]),
  removal(5, "a node that has lost its promise asks only the leader of the highest ballot", FOUND_SCHEDULES, [
    VOTE_RECOVERY,
    "    this.leaderBallot = ballot;\n",
    "    if (ballot < this.leaderBallot) return;\n    this.leaderBallot = ballot;\n",
  ]),
  removal(5, "a node that has lost its promise asks a leader that does not know its members", RECOVERIES, [
    "paxos/src/acceptor/follower.ts",
    "if (chosenTo >= core.learner.membership.slot) this.actions",
    "this.actions",
  ]),
  removal(5, "a survey takes its read index from any process of the leader's node", RECOVERIES, [
    VOTE_RECOVERY,
    "this.survey.bound < 0 && this.isLeader(peer)",
    "this.survey.bound < 0 && peer.node > 0",
  ]),
  removal(5, "a survey waits for the read index of a leader that is gone", RECOVERIES, [
    VOTE_RECOVERY,
    "if (this.survey.polled === null) this.beginRead();",
    "if (this.readNumber === 0) this.beginRead();",
  ]),
  removal(58, "the log is not scrubbed", "test/log/host/upkeep/log-scrubber.test.ts", [
    "log/src/host/upkeep/log-scrubber.ts",
    "this.dueMs = clock.nowMs() + findPauseMs();",
    "this.dueMs = clock.nowMs() + Infinity;",
  ]),
  removal(58, "a damaged segment stays while the log writes to it", LOG, [
    "log/src/wal/wal.ts",
    "segment === this.#commit.current.number",
    "segment > this.#commit.current.number",
  ]),
  removal(58, "a read looks for its record at the offset to which it was copied meanwhile", WAL_MODEL, [
    "log/src/wal/open-segments.ts",
    "const at = offsets[index - first]!;",
    "const at = wanted[index]!.offset;\nconst isStale = (_index: number): boolean => offsets.length === 0;",
  ]),
  removal(59, "the log writes no witnesses", "test/log/wal/witness.test.ts", [
    "log/src/wal/wal.ts",
    "this.#parts.size > 1",
    "false",
  ]),
  removal(59, "a witness clears a group whose last record is in the first lost sector", LOG, [
    "log/src/wal/group-facts.ts",
    "last.sector >= doubt.fromSector",
    "last.sector > doubt.fromSector",
  ]),
  removal(59, "a witness clears groups of damage that is older than it knows", LOG, [
    "log/src/wal/group-facts.ts",
    "fromSector > doubt.fromSector",
    "fromSector < 0",
  ]),
  removal(59, "a process testifies to a log that it could not read", "test/log/host/roster.test.ts", [
    "log/src/wal/recovery.ts",
    "this.#groups.faults.length === 0 ? this.#groups.lastWrites : null",
    "this.#groups.lastWrites",
  ]),
];
