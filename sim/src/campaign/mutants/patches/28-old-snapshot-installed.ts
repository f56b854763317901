import type { Mutant } from "../mutant.ts";

export const oldSnapshotInstalled: readonly Mutant[] = [
  {
    id: "28",
    what: "A received snapshot replaces the state even if the state is newer.",
    patches: [
      {
        file: "packages/log/src/transfer/receive.ts",
        anchor: "if (slot <= appliedTo || slot <= storedSlot) return;",
        replacement: "if (slot <= storedSlot) return;",
      },
      {
        file: "packages/log/src/replica/checkpoints/checkpoints.ts",
        anchor: "if (head.slot <= applier.appliedTo || inbox.isClosed",
        replacement: "if (inbox.isClosed",
      },
      {
        file: "packages/log/src/replica/checkpoints/checkpoints.ts",
        anchor: "if (isAhead) this.#replaceState(outcome);",
        replacement: "this.#replaceState(outcome);",
      },
      {
        file: "packages/log/src/replica/apply/applier.ts",
        anchor:
          "    if (slot <= this.appliedTo) throw new Error(`a snapshot of slot ${slot} is older than slot ${this.appliedTo}`);\n",
        replacement: "",
      },
    ],
    expects: ["D1", "D4"],
    revealedBy: "contention",
  },
];
