import type { Mutant } from "../mutant.ts";

export const noopsOverPromises: readonly Mutant[] = [
  {
    id: "10",
    what: "A new leader ignores the votes in the promises: it proposes only its own votes, and no-ops in other slots.",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "const reportedEntry = prepare.valueAt(slot);",
        replacement: "const reportedEntry = core.votes.get(slot);",
      },
    ],
    expects: ["B3", "C1"],
    revealedBy: "contention",
  },
];
