import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const RESTARTS = "test/log/host/restarted-supplier.test.ts";

/** Removals of the rules on replicas that are behind. */
export const BEHIND: readonly Removal[] = [
  removal(62, "a start inherits a range that ends below its snapshot", RESTARTS, [
    "log/src/wal/group-part.ts",
    "vouched.to >= snapshotSlot",
    "vouched.to >= 0",
  ]),
  removal(62, "a replica vouches for the slots that it has copied", RESTARTS, [
    "log/src/replica/checkpoints/checkpoints.ts",
    "Math.max(this.chosenAbove, this.#skippedSlot) + 1",
    "this.#skippedSlot + 1",
  ]),
  removal(62, "a start trusts a damaged log", RESTARTS, [
    "log/src/wal/wal.ts",
    "if (recovery.faults.length > 0) recovery.parts",
    "if (recovery.faults.length < 0) recovery.parts",
  ]),
  removal(62, "a restart trims the entries that a member lacks", RESTARTS, [
    "log/src/replica/context/log-retention.ts",
    "nowMs + RESTART_MS",
    "nowMs - RESTART_MS",
  ]),
];
