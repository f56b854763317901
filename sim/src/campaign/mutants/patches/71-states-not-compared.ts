import type { Mutant } from "../mutant.ts";

export const statesNotCompared: readonly Mutant[] = [
  {
    id: "71",
    what: "Replicas compare only their results, so one whose state differs is not repaired.",
    patches: [
      {
        file: "packages/log/src/replica/audit/audit.ts",
        anchor: "this.#checksum = crc32c(chunk, this.#checksum);",
        replacement: "this.#checksum = 0;",
      },
    ],
    expects: ["D9"],
    revealedBy: ["impure-machine"],
  },
];
