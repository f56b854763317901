import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const returnedToThePast: readonly Mutant[] = [
  {
    id: "56",
    what: "A replica that returns to its group starts from a snapshot that is older than what it knew.",
    patches: [
      {
        file: "packages/log/src/host/groups.ts",
        anchor: "const slotNeeded = (recovered?.durable.base ?? 0) + (recovered?.hasLeft === true ? 1 : 0);",
        replacement: "const slotNeeded = recovered?.hasLeft === true ? 1 : (recovered?.durable.base ?? 0);",
      },
    ],
    expects: ["P6", "X2"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
