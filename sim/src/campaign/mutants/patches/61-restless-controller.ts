import type { Mutant } from "../mutant.ts";

export const restlessController: readonly Mutant[] = [
  {
    id: "61",
    what: "The placement controllers move replicas back and forth between nodes with nearly the same load.",
    patches: [
      {
        file: "packages/placement/src/rules/bytes.ts",
        anchor: "fitsGap(sizeOf(group), gap)",
        replacement: "fitsGap(0.7 * sizeOf(group), gap)",
      },
    ],
    expects: ["P4", "P5"],
    revealedBy: "contention",
  },
];
