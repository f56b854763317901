/** The operations on the locks of sessions. */
export const SESSION_LOCK_OPERATIONS = [
  "exclusive",
  "shared",
  "permits",
  "several",
  "try",
  "give-up",
  "with-lock",
  "force",
  "force-now",
  "fenced",
  "fence",
  "keep",
  "campaign",
  "observe",
  "look",
  "abandon",
  "pass-on",
] as const;

/** The operations on locks with a deadline. */
export const DEADLINE_OPERATIONS = ["hold-max", "lease", "repeat-lease", "use-lease-id", "late-copy"] as const;

/** The operations that lock clients perform. `clients/lock-operations.ts` implements them. */
export const LOCK_OPERATIONS: readonly LockOperation[] = [...SESSION_LOCK_OPERATIONS, ...DEADLINE_OPERATIONS];

/** One of the {@link LOCK_OPERATIONS}. */
export type LockOperation = (typeof SESSION_LOCK_OPERATIONS | typeof DEADLINE_OPERATIONS)[number];

/** The operations that store clients perform. `clients/store-operations.ts` implements them. */
export const STORE_OPERATIONS = [
  "transaction",
  "branches",
  "swap",
  "increment",
  "append",
  "range",
  "scan",
  "count",
  "status",
  "past",
  "of-one-node",
  "expiring",
  "touch",
  "ephemeral",
  "delete",
  "delete-range",
  "compact",
  "read-together",
  "follow",
] as const;

/** One of the {@link STORE_OPERATIONS}. */
export type StoreOperation = (typeof STORE_OPERATIONS)[number];
