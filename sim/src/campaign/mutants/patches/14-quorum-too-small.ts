import type { Mutant } from "../mutant.ts";
import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";

export const quorumTooSmall: readonly Mutant[] = [
  {
    id: "14a",
    what: "A quorum is half of the voters, rounded down.",
    patches: [
      {
        file: "packages/paxos/src/quorum/majority.ts",
        anchor: "countVotes(votes) * 2 > voters",
        replacement: "countVotes(votes) >= Math.floor(voters / 2)",
      },
    ],
    expects: ["B4", "C1"],
    revealedBy: "contention",
  },
  {
    id: "14b",
    what: "A quorum is half of the voters, rounded up: too few if their number is even.",
    patches: [
      {
        file: "packages/paxos/src/quorum/majority.ts",
        anchor: "countVotes(votes) * 2 > voters",
        replacement: "countVotes(votes) * 2 >= voters",
      },
    ],
    expects: ["B4", "G8", "C1"],
    revealedBy: "contention",
  },
  {
    id: "14c",
    what: "The size of a quorum stays the same when members are added or removed.",
    patches: [
      {
        file: "packages/paxos/src/learner/learner.ts",
        anchor: "    this.quorum = quorumOf(this.membership.members);",
        replacement: `    const { isPrepareQuorum, isAcceptQuorum } = this.quorum ?? quorumOf(this.memberships[0]!.members);
    this.quorum = { ...quorumOf(this.membership.members), isPrepareQuorum, isAcceptQuorum };`,
      },
    ],
    expects: ["G2", "B4", "C1"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
