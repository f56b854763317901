import type { Mutant } from "../mutant.ts";

export const stepSkippedEarly: readonly Mutant[] = [
  {
    id: "70",
    what: "Replicas skip a step once a majority has failed at it, although another one may have applied it.",
    patches: [
      {
        file: "packages/log/src/replica/apply/skip-agreement.ts",
        anchor: "missing.length === 0 ||",
        replacement: "2 * missing.length < members.voters.length ||",
      },
    ],
    expects: ["D8"],
    revealedBy: ["short-stack"],
  },
];
