import type { Mutant } from "../mutant.ts";

export const longestLog: readonly Mutant[] = [
  {
    id: "8",
    what: "A new leader takes over all votes from the promise with the highest slot, as if it were the longest log in Raft.",
    patches: [
      {
        file: "packages/paxos/src/election/prepare-phase.ts",
        anchor: "if (highestVote === undefined || vote.ballot > highestVote.ballot)",
        replacement:
          "if (highestVote === undefined || page.votes[page.votes.length - 1]!.slot > this.highestReportedSlot)",
      },
    ],
    expects: ["B3", "C1"],
    revealedBy: "contention",
  },
];
