import type { Mutant } from "../mutant.ts";

const file = "packages/net/src/codec/grouped-calls.ts";

export const groupedCallBugs: readonly Mutant[] = [
  {
    id: "490a",
    what: "A node gives all calls of a `calls` item the number of the first one.",
    patches: [{ file, anchor: "    number: number + offset,\n", replacement: "    number,\n" }],
    expects: ["X1", "J2"],
    revealedBy: "contention",
  },
  {
    id: "490b",
    what: "A node gives the commands of a `calls` item their numbers in reverse order.",
    patches: [
      { file, anchor: "commands.map((command, offset)", replacement: "[...commands].reverse().map((command, offset)" },
    ],
    expects: ["C4"],
    revealedBy: "contention",
  },
];
