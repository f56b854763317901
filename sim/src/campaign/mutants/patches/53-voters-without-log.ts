import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const votersWithoutLog: readonly Mutant[] = [
  {
    id: "53",
    what: "Nodes become voters before they have caught up with the log.",
    patches: [
      {
        file: "packages/paxos/src/membership/member-change.ts",
        anchor: "    if (behind.length === 0) return true;\n",
        replacement: "    if (behind.length >= 0) return true;\n",
      },
    ],
    expects: ["G8", "K1"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
