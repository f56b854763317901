import type { Mutant } from "../mutant.ts";
import type { Patch } from "../plant.ts";

function takeValueIf(condition: string): readonly Patch[] {
  return [
    {
      file: "packages/paxos/src/election/prepare-phase.ts",
      anchor: "if (highestVote === undefined || vote.ballot > highestVote.ballot)",
      replacement: `if (${condition})`,
    },
  ];
}

export const valueOfAnotherPromise: readonly Mutant[] = [
  {
    id: "7a",
    what: "A new leader proposes the value of any vote in the promises, not of the vote with the highest ballot.",
    patches: takeValueIf("highestVote === undefined || (vote.slot + vote.ballot + node) % 2 === 0"),
    expects: ["B3", "C1"],
    revealedBy: "contention",
  },
  {
    id: "7b",
    what: "A new leader proposes the value of the promise that arrived first.",
    patches: takeValueIf("highestVote === undefined"),
    expects: ["B3", "C1"],
    revealedBy: "contention",
  },
  {
    id: "7c",
    what: "A new leader proposes the value of the promise that arrived last.",
    patches: takeValueIf("highestVote === undefined || vote.ballot > 0"),
    expects: ["B3", "C1"],
    revealedBy: "contention",
  },
];
