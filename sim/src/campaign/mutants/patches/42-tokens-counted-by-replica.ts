import type { Mutant } from "../mutant.ts";

export const tokensCountedByReplica: readonly Mutant[] = [
  {
    id: "42",
    what: "Each replica has its own counter of fencing tokens, which starts again when its process restarts.",
    originalBug:
      "a counter in the memory of the leader: in Quorate, every replica computes the token when it applies the grant",
    patches: [
      {
        file: "packages/lock/src/machine/request-table.ts",
        anchor: "  readonly endTimes: RequestEndTimes = new RequestEndTimes();",
        replacement: "  readonly endTimes: RequestEndTimes = new RequestEndTimes();\n  granted = 0;",
      },
      {
        file: "packages/lock/src/machine/machine.ts",
        anchor: "token: isGrantable ? at.revision : 0,",
        replacement: "token: isGrantable ? ++table.granted : 0,",
      },
      {
        file: "packages/lock/src/machine/grant.ts",
        anchor: "token: at.revision,",
        replacement: "token: ++table.granted,",
      },
    ],
    expects: ["I2", "D5", "D3"],
    revealedBy: "contention",
  },
];
