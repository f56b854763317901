import type { Mutant } from "../mutant.ts";

export const expiredKeysLiveOn: readonly Mutant[] = [
  {
    id: "64",
    what: "If many keys expire together, commands still see those that no clock step has deleted yet.",
    patches: [
      {
        file: "packages/kv/src/machine/machine.ts",
        anchor: "return dueMsOfCommand(this.#store, command);",
        replacement: "return Math.max(Infinity, dueMsOfCommand(this.#store, command));",
      },
    ],
    expects: ["D6"],
    revealedBy: "contention",
  },
];
