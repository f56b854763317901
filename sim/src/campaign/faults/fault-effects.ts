import type { FaultKind } from "../../world/facts/fault.ts";

/** Faults that cut the power, which may lose unsynced data. */
export const POWER_LOSSES: readonly FaultKind[] = [
  "power-loss",
  "file-crash",
  "leader-crash",
  "members-crash",
  "blackout",
  "at-moment",
];

/** Faults that make syncs fail. */
export const SYNC_ERRORS: readonly FaultKind[] = ["disk-error"];

/** Faults that make a disk write data to a wrong position. */
export const MISDIRECTED_WRITES: readonly FaultKind[] = ["misdirected-write"];

/** Faults that damage synced data. */
export const DISK_DAMAGE: readonly FaultKind[] = [...MISDIRECTED_WRITES, "bit-rot", "lost-write"];

/** Faults after which a node may have to join the cluster again with an empty disk. */
export const DISK_REPLACEMENTS: readonly FaultKind[] = [...DISK_DAMAGE, "wipe", "old-copy"];

/** Faults that end a process, which then restarts from its disk. */
export const RESTARTS: readonly FaultKind[] = [
  ...POWER_LOSSES,
  ...SYNC_ERRORS,
  "kill",
  "members-mistake",
  "reconfigure",
  ...DISK_REPLACEMENTS,
];

/**
 * Faults that change the membership. Either the operator asks for a change, or a node joins again
 * with an empty disk, and then counts as a new member.
 */
export const MEMBERSHIP_CHANGES: readonly FaultKind[] = [
  "members-add",
  "members-remove",
  "members-replace",
  "members-many",
  "members-crash",
  "members-return",
  "leader-removed",
  "candidate-removed",
  "newcomer-removed",
  "reconfigure",
  ...DISK_REPLACEMENTS,
];

/** Faults that make a leader transfer its leadership or resign. */
export const TRANSFERS: readonly FaultKind[] = [
  "transfer",
  "step-down",
  "leader-duel",
  "leader-overtaken",
  "leader-reelected",
  "leader-outrun",
  "members-mistake",
  ...MEMBERSHIP_CHANGES,
];

/** Faults that interrupt the connection between two nodes. */
export const CUT_LINKS: readonly FaultKind[] = [
  "one-way",
  "partial",
  "isolate",
  "split",
  "flap",
  "leader-cut-off",
  "relay-deaf",
  "at-moment",
];
