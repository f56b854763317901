import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const STORIES = "test/cluster/disk-space/known-stories.slow.test.ts";

/** Removals of rule 65, which keeps the account of a disk. */
export const SPACE: readonly Removal[] = [
  removal(65, "growth is accepted until a write fails", STORIES, [
    "log/src/host/upkeep/space-account.ts",
    "if (!checkpointsFit || isBlocked",
    'if (!isBlocked) return { level: facts.isLogExhausted ? "full" : "low", isPassing: facts.isLogExhausted };\n  if (!checkpointsFit || isBlocked',
  ]),
  removal(65, "the log takes the space of checkpoints", "test/log/wal/disk-full.test.ts", [
    "log/src/wal/segment.ts",
    "this.#spares.length >= SEGMENTS_MIN",
    "this.#spares.length >= 2 * SEGMENTS_MIN",
  ]),
  removal(65, "a growing group uses up the reserve", "test/log/rows/reserve.test.ts", [
    "log/src/store/snapshots.ts",
    "Math.max(this.fileBytes(group), ",
    "Math.max(Infinity, ",
  ]),
];
