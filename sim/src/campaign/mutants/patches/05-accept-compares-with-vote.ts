import {
  WITHOUT_FOLLOWED_BALLOT_ASSERTION,
  WITHOUT_LEASE_BALLOT_ASSERTION,
  WITHOUT_VOTE_ASSERTION,
} from "../assertions.ts";
import type { Mutant } from "../mutant.ts";

export const acceptComparesWithVote: readonly Mutant[] = [
  {
    id: "5",
    what: "A node accepts entries in every ballot that is not below its last vote, even if it has promised a higher ballot.",
    patches: [
      WITHOUT_FOLLOWED_BALLOT_ASSERTION,
      WITHOUT_VOTE_ASSERTION,
      WITHOUT_LEASE_BALLOT_ASSERTION,
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "else if (ballot < acceptor.promised)",
        replacement: "else if (ballot < acceptor.voteBallot)",
      },
    ],
    expects: ["A3", "C1"],
    revealedBy: "contention",
  },
];
