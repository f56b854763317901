/** What `quorate serve` shares with the process that starts it. The library imports this file, so it must not load commander. */

/**
 * Environment variable that a parent process such as `quorate up` sets for its replicas. It means
 * that the parent prints their errors and stops them.
 */
export const STOPPED_BY_PARENT_VARIABLE = "QUORATE_STOPPED_BY_PARENT";

/** A message from a replica to its parent process over IPC. */
export type ServeNotice = { readonly kind: "ready"; readonly endpoint: string } | WaitingNotice | FailedNotice;

/** Sent each second until the node serves, with the reason why it does not serve yet. */
export interface WaitingNotice {
  readonly kind: "waiting";
  readonly what: string;
  readonly isBlocked: boolean;
}

/** Sent if a node cannot start, or can no longer serve. */
export interface FailedNotice {
  readonly kind: "failed";
  readonly code: string;
  readonly message: string;
}
