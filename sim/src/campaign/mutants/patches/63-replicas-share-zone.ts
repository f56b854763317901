import type { Mutant } from "../mutant.ts";

export const replicasShareZone: readonly Mutant[] = [
  {
    id: "63",
    what: "The placement controllers count one zone too few, so two replicas of a group stay in the same zone.",
    patches: [
      {
        file: "packages/placement/src/rules/zones.ts",
        anchor: "leastCrowding(group.voters.length, zones)",
        replacement: "leastCrowding(group.voters.length, zones - 1)",
      },
    ],
    expects: ["P3"],
    // The first members of a group are not chosen by their zones. So even without faults, some of
    // them must move.
    revealedBy: "contention",
  },
];
