import type { Mutant } from "../mutant.ts";

export const keysOfOthers: readonly Mutant[] = [
  {
    id: "60a",
    what: "A group accepts commands for keys that belong to other groups.",
    patches: [
      {
        file: "packages/keyed/src/transactions/ranges-machine.ts",
        anchor: "return this.#owned.some(([from, end]) => from <= position && position < end);",
        replacement: "return this.#owned.length > 0 || position < 0;",
      },
    ],
    expects: ["D7"],
    revealedBy: "contention",
  },
  {
    id: "60b",
    what: "A keyed machine remembers only the first session of a key, and so misses the end of the others.",
    patches: [
      {
        file: "packages/keyed/src/rooms/keyed-machine.ts",
        anchor: "!this.#logic.handlesSessionEnd(at.version) || sessions.includes(at.session);",
        replacement: "!this.#logic.handlesSessionEnd(at.version) || sessions.length > 0;",
      },
    ],
    expects: ["D6", "J6"],
    revealedBy: "contention",
  },
];
