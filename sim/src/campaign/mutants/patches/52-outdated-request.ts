import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const outdatedRequest: readonly Mutant[] = [
  {
    id: "52",
    what: "A leader accepts a membership change that was planned on members that are no longer in force.",
    patches: [
      {
        file: "packages/paxos/src/membership/outdated-order.ts",
        anchor: "if (plannedAtSlot === undefined || plannedAtSlot === slot) return null;",
        replacement: "if (plannedAtSlot !== slot || plannedAtSlot === slot) return null;",
      },
    ],
    expects: ["G10"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
