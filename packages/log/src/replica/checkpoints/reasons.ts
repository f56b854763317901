/** The reasons that concern the whole node. `host/upkeep/plan.ts` has their rules. */
export type PlannedReason =
  | "log-size"
  | "disk-full"
  | "replay-bytes"
  | "replay-quiet"
  | "replay-time"
  | "replay-reads"
  | "changed-rows"
  | "dead-data"
  | "dead-log";

/** Why a checkpoint is taken. `docs/internals/protocol-storage.md` explains each, and a replica counts them. */
export type CheckpointReason =
  | PlannedReason
  | "entries"
  | "bytes"
  | "retry"
  | "backup"
  | "peer"
  | "skip"
  | "join"
  | "keeper"
  | "damage"
  | "memory";

/** Whether the reason is the amount of log since the last checkpoint. Nobody waits for such a checkpoint. */
export function isRoutine(reason: CheckpointReason | null): boolean {
  return reason === "entries" || reason === "bytes" || reason === "replay-bytes" || reason === "replay-time";
}
