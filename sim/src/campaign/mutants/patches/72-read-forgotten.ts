import type { Mutant } from "../mutant.ts";

export const readForgotten: readonly Mutant[] = [
  {
    id: "72",
    what: "A read whose reply did not fit waits for a drain that an empty socket never reports.",
    patches: [
      {
        file: "packages/net/src/server/client-connection.ts",
        anchor: "if (this.#delayedReads.length > 0 && this.#socket.queuedBytes === 0) this.#resumeReads();",
        replacement: "",
      },
    ],
    expects: ["K3"],
    revealedBy: "contention",
  },
];
