import type { Mutant } from "../mutant.ts";

export const acceptedBeforeSync: readonly Mutant[] = [
  {
    id: "2",
    what: "An `accepted` message reports votes that are not on disk yet.",
    patches: [
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "const { durable } = core.durability;\n    const { promised, voteBallot, abstains }",
        replacement: "const durable = core.createMark(0);\n    const { promised, voteBallot, abstains }",
      },
    ],
    expects: ["A2", "C1", "C3", "J2"],
    revealedBy: "contention",
  },
];
