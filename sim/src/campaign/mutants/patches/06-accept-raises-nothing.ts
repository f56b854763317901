import {
  WITHOUT_FOLLOWED_BALLOT_ASSERTION,
  WITHOUT_LEASE_BALLOT_ASSERTION,
  WITHOUT_GRANT_BALLOT_ASSERTION,
  WITHOUT_VOTE_ASSERTION,
} from "../assertions.ts";
import type { Mutant } from "../mutant.ts";

export const acceptRaisesNothing: readonly Mutant[] = [
  {
    id: "6",
    what: "A node that accepts an entry does not count this as a promise of the entry's ballot.",
    patches: [
      WITHOUT_FOLLOWED_BALLOT_ASSERTION,
      WITHOUT_VOTE_ASSERTION,
      WITHOUT_LEASE_BALLOT_ASSERTION,
      WITHOUT_GRANT_BALLOT_ASSERTION,
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "if (!acceptor.abstains) {\n        this.promiseBallot(ballot);",
        replacement: "if (!acceptor.abstains) {",
      },
    ],
    expects: ["A3", "A5", "C1"],
    revealedBy: "contention",
  },
];
