import type { Mutant } from "../mutant.ts";

const file = "packages/net/src/codec/grouped-calls.ts";

export const groupedCallBugs: readonly Mutant[] = [
  {
    id: "490a",
    what: "A node gives all calls of a `calls` item the number of the first one.",
    patches: [{ file, anchor: "    number: number + offset,\n", replacement: "    number,\n" }],
    expects: ["J2"],
    revealedBy: "contention",
  },
  {
    id: "490b",
    what: "A client puts calls into one `calls` item although their numbers are not consecutive.",
    patches: [{ file, anchor: "    frame.number === first.number + offset &&\n", replacement: "" }],
    expects: ["J2"],
    revealedBy: "contention",
  },
];
