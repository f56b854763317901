import type { Mutant } from "../mutant.ts";

const LOG_CLOCK = "packages/log/src/replica/context/log-clock.ts";

export const logTimeLost: readonly Mutant[] = [
  {
    id: "49a",
    what: "A new leader continues log time from the last batch, and ignores the time that has passed since then.",
    patches: [
      {
        file: LOG_CLOCK,
        anchor: "newest !== null && continuesFrom(newest, applier.lastBatch, members)",
        replacement: "newest !== null && appliedMs < 0 && continuesFrom(newest, applier.lastBatch, members)",
      },
    ],
    expects: ["O3"],
    revealedBy: "contention",
  },
  {
    id: "49b",
    what: "A new leader continues from the highest log time that any leader ever reported, even if a later leader has written batches since.",
    patches: [
      {
        file: LOG_CLOCK,
        anchor: "    if (newest !== null && notice.ballot < newest.notice.ballot) return;\n",
        replacement: "    if (newest !== null && logTimeMs < newest.logTimeMs) return;\n",
      },
      {
        file: LOG_CLOCK,
        anchor: "  return lastBatch.origin === notice.ballot && voters.some(isLeader);\n",
        replacement: "  return lastBatch.slot > 0 || voters.some(isLeader);\n",
      },
    ],
    expects: ["O2", "I1"],
    revealedBy: "contention",
  },
];
