/** The reasons of errors. Whoever creates an error gives it its reason, and frames carry that as a field. */

/** Tells apart errors with the same code. It is stable between releases, and the list grows. */
export type Reason =
  | "key-reserved"
  | "backlog-full"
  | "key-reused"
  | "deploy-behind"
  | "date-unknown"
  | "no-application"
  | "needs-admin"
  | "needs-pause"
  | "code-does-not-load"
  | "not-understood"
  | "lock-busy"
  | "lock-held-by-self"
  | "lock-unanswered"
  | "lock-held-too-long"
  | "lock-revoked"
  | "lock-not-confirmed"
  | "lock-session-ended"
  | "lock-client-closing"
  | "lease-ended"
  | "record-exists"
  | "record-missing"
  | "not-unique"
  | "bad-record"
  | "leader-busy"
  | "not-a-member";

type CodeWithReasons =
  | "OVERLOADED"
  | "REFUSED"
  | "NOT_ACTIVE"
  | "UNKNOWN_MACHINE"
  | "DENIED"
  | "BAD_OPTION"
  | "BAD_COMMAND"
  | "DEADLINE"
  | "LOCK_LOST";

export const REASON_CODES: { readonly [R in Reason]: CodeWithReasons } = {
  "key-reserved": "OVERLOADED",
  "backlog-full": "REFUSED",
  "key-reused": "REFUSED",
  "deploy-behind": "NOT_ACTIVE",
  "date-unknown": "NOT_ACTIVE",
  "no-application": "UNKNOWN_MACHINE",
  "needs-admin": "DENIED",
  "needs-pause": "BAD_OPTION",
  "code-does-not-load": "BAD_COMMAND",
  "not-understood": "BAD_COMMAND",
  "lock-busy": "DEADLINE",
  "lock-held-by-self": "DEADLINE",
  "lock-unanswered": "DEADLINE",
  "lock-held-too-long": "LOCK_LOST",
  "lock-revoked": "LOCK_LOST",
  "lock-not-confirmed": "LOCK_LOST",
  "lock-session-ended": "LOCK_LOST",
  "lock-client-closing": "LOCK_LOST",
  "lease-ended": "LOCK_LOST",
  "record-exists": "REFUSED",
  "record-missing": "REFUSED",
  "not-unique": "REFUSED",
  "bad-record": "REFUSED",
  "leader-busy": "BAD_OPTION",
  "not-a-member": "BAD_OPTION",
};

/**
 * Like `Reason`, for failures that only Quorate's own code acts on. It survives a change of the error's code.
 * @hidden
 */
export type InnerReason =
  /** The group refuses writes to keyspaces while a backup has paused it. */
  | "backup-pause"
  /** Another leader has appended effects to the log meanwhile. */
  | "cursor-moved"
  /** The log lacks the entry that an append has named as known. */
  | "log-ends-earlier"
  /** The call has an idempotency key, and the version of the log takes none yet. */
  | "no-version"
  /** A record cannot be written by a single command. */
  | "needs-transaction"
  /** The disk has not delivered the rows of a read in time. */
  | "rows-missing"
  /** An intent, not a claim, has blocked the transaction. */
  | "reserved"
  /** A keyspace has refused a part of a transaction for its size. */
  | "part-too-large";

/** Returns the reason of an `UNKNOWN_MACHINE` error about `machine`. */
export function reasonOfUnknown(machine: string): Reason | null {
  return machine === "quorate.app" ? "no-application" : null;
}
