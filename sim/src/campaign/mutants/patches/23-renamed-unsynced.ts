import type { Mutant } from "../mutant.ts";

export const renamedUnsynced: readonly Mutant[] = [
  {
    id: "23a",
    what: "A new file of the log is created under its final name, so a power loss can leave an incomplete file there.",
    originalBug: "a new file that is not synced: in Quorate, the function that creates a file always syncs it",
    patches: [
      {
        file: "packages/log/src/wal/segment.ts",
        anchor: "  disk.create(\n    path + UNFINISHED_SUFFIX,",
        replacement: "  disk.create(\n    path,",
      },
      {
        file: "packages/log/src/wal/segment.ts",
        anchor: "disk.rename(path + UNFINISHED_SUFFIX, path, ",
        replacement: "disk.rename(path, path, ",
      },
      {
        file: "packages/log/src/wal/segment.ts",
        anchor: "const unfinishedPath = segmentPath(number) + UNFINISHED_SUFFIX;",
        replacement: "const unfinishedPath = segmentPath(number);",
      },
    ],
    expects: ["M5"],
    revealedBy: "contention",
  },
  {
    id: "23b",
    what: "A snapshot gets its final name before it is synced.",
    patches: [
      {
        file: "packages/log/src/store/snapshot-file.ts",
        anchor: "    file.sync((syncError) => {",
        replacement: "    ((next: (error: QuorateError | null) => void) => next(null))((syncError) => {",
      },
    ],
    expects: ["E2", "M4"],
    revealedBy: "contention",
  },
];
