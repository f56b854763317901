import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const promiseLostOnLeaving: readonly Mutant[] = [
  {
    id: "55",
    what: "A replica that has left its group forgets which ballot it has promised.",
    patches: [
      {
        file: "packages/log/src/wal/group-part.ts",
        anchor: "left(this.facts.toDurable(this.index, 0, this.#shared.unitAtStart));",
        replacement: "left({ ...this.facts.toDurable(this.index, 0, this.#shared.unitAtStart), promised: 0 });",
      },
    ],
    expects: ["W1"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
