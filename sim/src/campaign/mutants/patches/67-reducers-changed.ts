import type { Mutant } from "../mutant.ts";

export const reducersChanged: readonly Mutant[] = [
  {
    id: "67a",
    what: "Two references to one object become two objects when a state is encoded.",
    patches: [
      {
        file: "packages/machine/src/state/state-codec.ts",
        anchor: "    if (!this.visit(value)) return [];\n",
        replacement: "",
      },
    ],
    expects: ["D3", "D5", "D6", "J6"],
    revealedBy: "contention",
  },
  {
    id: "67b",
    what: "A timer that is still due after it has fired is turned off.",
    patches: [
      {
        file: "packages/machine/src/reducer/timed-reducer.ts",
        anchor: "    if (!rulesOf(this.log.logVersion).repeatsLateTimers) throw this.#stalled(current, at);",
        replacement: "    if (at.revision > 0) throw this.#stalled(current, at);",
      },
    ],
    expects: ["X3", "D6", "J6"],
    revealedBy: "contention",
  },
];
