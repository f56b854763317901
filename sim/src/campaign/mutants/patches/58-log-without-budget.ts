import type { Mutant } from "../mutant.ts";

export const logWithoutBudget: readonly Mutant[] = [
  {
    id: "58",
    what: "Idle groups take no checkpoints, so their old entries keep the log of all other groups from being trimmed.",
    patches: [
      {
        file: "packages/log/src/host/upkeep/upkeep.ts",
        anchor: "    if (pinningGroups.length === 0) return;\n",
        replacement: "    if (pinningGroups.length >= 0) return;\n",
      },
    ],
    expects: ["W3"],
    revealedBy: "contention",
  },
];
