import type { Mutant } from "../mutant.ts";

/** It does harm only in runs that lower `controller.wholeReportsMax`. */
export const largeClusterBugs: readonly Mutant[] = [
  {
    id: "73",
    what: "In a large cluster, no report to the placement controller has the members of the main group.",
    needs: "sites",
    patches: [
      {
        file: "packages/placement/src/messages/brief-report.ts",
        anchor: ' && replica.role === "non-voter"',
        replacement: "",
      },
    ],
    expects: ["Z1"],
    revealedBy: "contention",
  },
];
