import type { Patch } from "./plant.ts";

/**
 * Each patch in this file removes one assertion of the consensus engine. Some mutants (copies of
 * the code with a planted bug) need such a patch. Otherwise the assertion would stop the node
 * before the simulator can detect the bug.
 */
export const WITHOUT_FOLLOWED_BALLOT_ASSERTION: Patch = {
  file: "packages/paxos/src/acceptor/acceptor.ts",
  anchor: '    must(ballot === this.promised, "a node accepts entries only in the ballot that it promised");\n',
  replacement: "",
};

export const WITHOUT_VOTE_ASSERTION: Patch = {
  file: "packages/paxos/src/acceptor/acceptor.ts",
  anchor:
    '    must(entry.ballot === this.voteBallot && entry.ballot === this.promised, "a vote is cast in the promised ballot");\n',
  replacement: "",
};

export const WITHOUT_CAMPAIGN_BALLOT_ASSERTION: Patch = {
  file: "packages/paxos/src/leader/leadership.ts",
  anchor: '    must(ballot > core.acceptor.promised, "a campaign takes a ballot above every promised one (rule 3)");\n',
  replacement: "",
};

export const WITHOUT_PROMISED_BALLOT_ASSERTION: Patch = {
  file: "packages/paxos/src/acceptor/acceptor.ts",
  anchor: '    must(this.voteBallot < this.promised, "a node has voted only in ballots that it promised before");\n',
  replacement: "",
};

export const WITHOUT_CHOSEN_MEMBERSHIP_ASSERTION: Patch = {
  file: "packages/paxos/src/learner/learner.ts",
  anchor:
    '    must(membership.slot <= this.chosenTo, "a membership comes into force only once it is chosen (rule 11)");\n',
  replacement: "",
};

export const WITHOUT_UNDECIDED_CHANGE_ASSERTION: Patch = {
  file: "packages/paxos/src/leader/accept-phase.ts",
  anchor: '    must(this.changeSlot === 0, "nothing is proposed above an undecided membership change (rule 10)");\n',
  replacement: "",
};

export const WITHOUT_LEASE_BALLOT_ASSERTION: Patch = {
  file: "packages/paxos/src/acceptor/follower.ts",
  anchor:
    '    must(message.ballot === core.acceptor.promised, "only the leader of the promised ballot gets a lease (rule 19)");\n',
  replacement: "",
};

export const WITHOUT_DURABLE_PROMISE_ASSERTION: Patch = {
  file: "packages/paxos/src/acceptor/durability.ts",
  anchor: '    must(mark.promised >= promised, "the durable promised ballot never falls (rule 2)");\n',
  replacement: "",
};

export const WITHOUT_GRANT_BALLOT_ASSERTION: Patch = {
  file: "packages/paxos/src/create-engine.ts",
  anchor:
    '    must(core.grants.ballot <= leadership.ballot, "a leader grants no lease to a higher ballot (rule 19)");\n',
  replacement: "",
};
