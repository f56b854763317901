import type { Mutant } from "../mutant.ts";

export const localEntryTakenAsChosen: readonly Mutant[] = [
  {
    id: "16",
    what: "When a slot is reported as chosen, a follower applies its own vote there, even if it is of an older ballot.",
    patches: [
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "vote === null || vote.ballot < ballot ||",
        replacement: "vote === null ||",
      },
    ],
    expects: ["C2", "D2", "D3"],
    revealedBy: "contention",
  },
];
