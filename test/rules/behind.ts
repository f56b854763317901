import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const RESTARTS = "test/log/host/restarted-supplier.test.ts";
const MEMORY = "test/log/host/short-memory.slow.test.ts";

/** Removals of the rules on replicas that are behind. */
export const BEHIND: readonly Removal[] = [
  removal(62, "a start inherits a range that ends below its snapshot", "test/log/wal/group-part.test.ts", [
    "log/src/wal/group-part.ts",
    "vouched.to >= snapshotSlot",
    "vouched.to >= 0",
  ]),
  removal(
    62,
    "a replica vouches for the slots that it has copied",
    "test/log/replica/checkpoints/checkpoints.test.ts",
    [
      "log/src/replica/checkpoints/checkpoints.ts",
      "Math.max(this.chosenAbove, this.#skippedSlot) + 1",
      "this.#skippedSlot + 1",
    ],
  ),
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
  removal(63, "a replica keeps any amount of entries behind a gap", MEMORY, [
    "log/src/host/upkeep/plan.ts",
    "aheadBytes > aheadMax",
    "aheadBytes > aheadMax * Infinity",
  ]),
  removal(63, "a leader keeps a whole window for a follower", "test/paxos/accept-phase.test.ts", [
    "paxos/src/leader/accept-phase.ts",
    "if (bytes > messageBytesMax) return slot + 1;",
    "if (bytes > messageBytesMax * Infinity) return slot + 1;",
  ]),
  removal(63, "a paused replica takes a snapshot of any size", MEMORY, [
    "log/src/replica/memory-pause.ts",
    "SNAPSHOT_SHARE_MAX = 1 / 4",
    "SNAPSHOT_SHARE_MAX = Infinity",
  ]),
];
