import type { Mutant } from "../mutant.ts";

export const promiseCutShort: readonly Mutant[] = [
  {
    id: "9a",
    what: "If a promise does not fit into one message, only its first page is sent, and it looks complete.",
    patches: [
      {
        file: "packages/paxos/src/acceptor/acceptor.ts",
        anchor: "        slotTo = slot - 1;\n        break;",
        replacement: "        break;",
      },
    ],
    expects: ["A5", "B3", "C1"],
    revealedBy: "contention",
  },
  {
    id: "9b",
    what: "A promise leaves out the slots that its sender knows to be chosen, and does not say that they are chosen.",
    patches: [
      {
        file: "packages/paxos/src/acceptor/acceptor.ts",
        anchor: "      slotTo,\n      chosenTo,",
        replacement: "      slotTo,\n      chosenTo: Math.min(chosenTo, slotFrom - 1),",
      },
    ],
    expects: ["A5", "B3", "C1"],
    revealedBy: "contention",
  },
];
