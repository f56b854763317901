import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const groupBegunAgain: readonly Mutant[] = [
  {
    id: "54",
    what: "A replica that returns to its group begins again with the first members of the group.",
    patches: [
      {
        file: "packages/log/src/host/groups.ts",
        anchor: "    return this.#context.folder.log.groups.get(group);\n",
        replacement: `    const recovered = this.#context.folder.log.groups.get(group);
    return recovered?.hasLeft === true ? undefined : recovered;
`,
      },
    ],
    expects: ["P6", "W1", "M4"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
