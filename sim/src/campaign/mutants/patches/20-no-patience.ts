import type { Mutant } from "../mutant.ts";

export const noElectionBackoff: readonly Mutant[] = [
  {
    id: "20a",
    what: "A candidate that loses to a higher ballot campaigns again at once, without a pause or a pre-vote.",
    originalBug:
      "elections without random delays: in Quorate, candidates start with a pre-vote and ballots are ordered, so one of several candidates always wins",
    patches: [
      {
        file: "packages/paxos/src/election/election.ts",
        anchor:
          "    this.nextPreVoteMs = this.core.nowMs + this.campaignTimeoutMs / 4 + this.randomBelow(this.campaignTimeoutMs);\n",
        replacement: "    this.nextPreVoteMs = this.core.nowMs;\n",
      },
      {
        file: "packages/paxos/src/election/election.ts",
        anchor: "    this.preVoteBallot = ballot;\n",
        replacement:
          "    if (this.isLeaderLost && this.leader === 0) return this.actions.campaign(ballot);\n    this.preVoteBallot = ballot;\n",
      },
    ],
    expects: ["K1", "K2"],
    revealedBy: "contention",
  },
  {
    id: "20b",
    what: "A node that hears no leader campaigns at once, without a pre-vote.",
    patches: [
      {
        file: "packages/paxos/src/election/election.ts",
        anchor: "    this.preVoteBallot = ballot;\n",
        replacement: "    if (ballot > 0) return this.actions.campaign(ballot);\n    this.preVoteBallot = ballot;\n",
      },
    ],
    expects: ["K2"],
    revealedBy: "contention",
  },
];
