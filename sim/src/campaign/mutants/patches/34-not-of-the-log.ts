import type { Mutant } from "../mutant.ts";

export const notOfTheLog: readonly Mutant[] = [
  {
    id: "34a",
    what: "Each replica reads its own wall clock when it applies a batch, instead of the time in the batch.",
    patches: [
      {
        file: "packages/machine/src/compose/compose.ts",
        anchor: "this.logTimeMs = nextLogTimeMs(this.logTimeMs, logTimeMs);",
        replacement: "this.logTimeMs = nextLogTimeMs(this.logTimeMs, logTimeMs * 0 + Date.now());",
      },
    ],
    expects: ["X1", "X3", "D3", "F3"],
    revealedBy: "contention",
  },
  {
    id: "34b",
    what: "A leader takes the time of batches from its wall clock, which may jump.",
    patches: [
      {
        file: "packages/log/src/replica/engine-rounds.ts",
        anchor: "batcher.propose(this.#propose, nowMs,",
        replacement: "batcher.propose(this.#propose, context.clock.wallMs(),",
      },
      {
        file: "packages/log/src/replica/engine-rounds.ts",
        anchor: "batcher.startLeading(output.openBallot, logTimeMs, nowMs, versions.size > 0);",
        replacement: "batcher.startLeading(output.openBallot, logTimeMs, context.clock.wallMs(), versions.size > 0);",
      },
    ],
    expects: ["O2", "F3", "I1", "I3"],
    revealedBy: ["wall-jump", "sleep"],
  },
  {
    id: "34c",
    what: "After a restore from a snapshot, the newest waiting client gets the lock first.",
    patches: [
      {
        file: "packages/lock/src/machine/machine.ts",
        anchor: "return lockImage({ requests,",
        replacement: "return lockImage({ requests: requests.toReversed(),",
      },
    ],
    expects: ["D3", "D5", "I4"],
    revealedBy: "contention",
  },
];
