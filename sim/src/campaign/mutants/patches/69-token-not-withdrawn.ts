import type { Mutant } from "../mutant.ts";

export const tokenNotWithdrawn: readonly Mutant[] = [
  {
    id: "69",
    what: "A node continues to send the events of a watch to a client whose token was removed.",
    patches: [
      {
        file: "packages/net/src/server/client-guard.ts",
        anchor: "        if (this.#closeIfRevoked()) return;\n",
        replacement: "",
      },
    ],
    expects: ["T1"],
    revealedBy: ["client-denied"],
  },
];
