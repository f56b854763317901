import type { Mutant } from "../mutant.ts";

export const tailTakenForDurable: readonly Mutant[] = [
  {
    id: "25a",
    what: "When a sync ends, records that were added to the log after it began count as durable too.",
    patches: [
      {
        file: "packages/log/src/wal/group-commit.ts",
        anchor: "    this.#writeNext();\n    for (const waitingRecord of records) waitingRecord.onDurable?.(unit);",
        replacement:
          "    const tail = [...records, ...this.#waiting];\n    this.#writeNext();\n    for (const waitingRecord of tail) waitingRecord.onDurable?.(unit);",
      },
    ],
    expects: ["A2"],
    revealedBy: "contention",
  },
  {
    id: "25b",
    what: "The answer to a heartbeat reports votes that are not on disk yet.",
    patches: [
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "acceptedTo: durable.voteBallot === message.ballot ? durable.acceptedTo : message.startSlot - 1,",
        replacement: "acceptedTo: core.acceptor.acceptedTo,",
      },
    ],
    expects: ["A2"],
    revealedBy: "contention",
  },
];
