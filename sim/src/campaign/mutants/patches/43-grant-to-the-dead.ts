import type { Mutant } from "../mutant.ts";

export const grantToTheDead: readonly Mutant[] = [
  {
    id: "43",
    what: "A waiting client stays in the queue after its session has ended, and gets the lock.",
    patches: [
      {
        file: "packages/lock/src/machine/grant.ts",
        anchor: "if (!hasLivingCopy(request, context)) {",
        replacement: "if (request.session < 0 && !hasLivingCopy(request, context)) {",
      },
      {
        file: "packages/lock/src/machine/machine.ts",
        anchor: "      else this.#removeRequest(request, changedLocks);\n    }\n",
        replacement: "    }\n",
      },
    ],
    expects: ["I7", "I3", "I5", "I9"],
    revealedBy: "contention",
  },
];
