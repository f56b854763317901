import type { Mutant } from "../mutant.ts";

export const catalogWrong: readonly Mutant[] = [
  {
    id: "66a",
    what: "The catalog keeps the lost disk of a node as present when the node registers a new one.",
    patches: [
      {
        file: "packages/catalog/src/catalog.ts",
        anchor: '(other) => other.node !== node.node || other.state === "removed"',
        replacement: "(other) => !isSameDisk(other, node)",
      },
    ],
    expects: ["N3"],
    revealedBy: "contention",
  },
  {
    id: "66b",
    what: "The catalog chooses the first members of the keyed groups without regard to their zones.",
    patches: [
      {
        file: "packages/catalog/src/first-members.ts",
        anchor: "countInZone(node.zone) - countInZone(best.zone) || ",
        replacement: "",
      },
    ],
    expects: ["N1"],
    revealedBy: "contention",
  },
];
