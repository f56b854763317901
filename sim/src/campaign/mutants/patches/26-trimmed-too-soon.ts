import type { Mutant } from "../mutant.ts";

export const trimmedTooSoon: readonly Mutant[] = [
  {
    id: "26a",
    what: "The log is trimmed when a snapshot begins, not when it is durable.",
    patches: [
      {
        file: "packages/log/src/replica/checkpoints/checkpoints.ts",
        anchor: '    this.#enter({ kind: "writing", slot, onWritten: null });\n',
        replacement:
          '    this.#enter({ kind: "writing", slot, onWritten: null });\n    retention.trim(slot, membership);\n',
      },
      {
        file: "packages/log/src/replica/context/log-retention.ts",
        anchor: "must(base <= this.#context.store.durableTo,",
        replacement: "must(base >= 0,",
      },
    ],
    expects: ["E2", "M4"],
    revealedBy: "contention",
  },
  {
    id: "26b",
    what: "A snapshot is written under its final name, so after a power loss an incomplete one counts as the newest.",
    patches: [
      {
        file: "packages/log/src/store/snapshot-file.ts",
        anchor: "const unfinishedPath = path + UNFINISHED_SNAPSHOT_SUFFIX;",
        replacement: "const unfinishedPath = path;",
      },
    ],
    expects: ["M5"],
    revealedBy: "contention",
  },
];
