import type { Mutant } from "../mutant.ts";

export const leaderRemembers: readonly Mutant[] = [
  {
    id: "32",
    what: "Replicas do not remember which requests they have applied, so a repeated request is applied again.",
    patches: [
      {
        file: "packages/machine/src/step/requests.ts",
        anchor: "  if (firstSettlement !== undefined) return firstSettlement;\n",
        replacement: "",
      },
      {
        file: "packages/machine/src/session/requests.ts",
        anchor: "if (number <= this.releasedTo || this.#settlements.has(number))",
        replacement: "if (number < 0)",
      },
    ],
    expects: ["F1", "J1"],
    revealedBy: "contention",
  },
];
