/**
 * How a lock request uses a lock. With `permits`, the lock is a counting semaphore.
 */
export type LockMode = "exclusive" | "shared" | "permits";

/** One lock that a lock request asks for, and the mode in which the request uses it. */
export interface Want {
  readonly lock: string;
  readonly mode: LockMode;
  /** Number of permits that the lock request takes; 0 unless `mode` is `permits`. */
  readonly permits: number;
  /**
   * Size of the semaphore; 0 unless `mode` is `permits`. A new lock request is refused if existing requests
   * for the same semaphore have another size.
   */
  readonly permitsMax: number;
}

/**
 * State of a lock request.
 * - `queued`: the request waits.
 * - `held`: the request was granted. If it has a deadline, that is `endsAtMs`.
 * - `revoked`: a forced release revoked the grant. The holder must release the request before
 *   `endsAtMs`.
 * - `lost`: the holder disappeared without releasing the request. Its locks stay closed until
 *   `endsAtMs`, the end of the lock delay.
 */
export type ClaimState = "queued" | "held" | "revoked" | "lost";

/**
 * A session's request for one or several locks, which are granted all together or not at all. It
 * is removed when it is released or cancelled. A lost request is removed at the end of its lock delay.
 *
 * Immutable: a change replaces the object. So an image (for a snapshot) only has to copy the list
 * of lock requests.
 */
export interface LockRequest {
  /**
   * Revision of the step that created the lock request. It identifies the request inside the machine, and
   * orders all requests.
   */
  readonly sequence: number;
  /** A lease has its own `sequence` here, which is the id of no session. */
  readonly session: number;
  /** Number that the client chose, unique within its session; `LEASE_REQUEST_NUMBER` for a lease. */
  readonly id: number;
  /** Sorted by the name of the lock. Each lock occurs only once. */
  readonly wants: readonly Want[];
  readonly state: ClaimState;
  /** Fencing token: the revision of the step that granted the lock request; 0 while it waits. */
  readonly token: number;
  readonly delayMs: number;
  /**
   * Time to live of the owner's session, in milliseconds. The owner may rely on a confirmation by
   * the log for at most this time. The log no longer confirms a revoked lock request, so the request ends at
   * most `sessionTtlMs` after its revocation. For a lease, this is the longest time to live that it has been given.
   */
  readonly sessionTtlMs: number;
  /** Data that the owner publishes, for instance to the observers of an election. */
  readonly value: Uint8Array;
  /** Revision of the step that set `value`. */
  readonly valueRevision: number;
  /** Log time at which the lock request was created. */
  readonly queuedAtMs: number;
  /** Log time of the grant; 0 while the lock request waits. */
  readonly grantedAtMs: number;
  /** Log time at which the present state ends; 0 while the lock request waits, or is held without a deadline. */
  readonly endsAtMs: number;
  /** Absent unless the lock request ends by itself. */
  readonly deadline?: Deadline | undefined;
  /** Absent unless an `acquire` with a requester has created or joined the lock request. */
  readonly repetitions?: Repetitions | undefined;
}

/** Tells apart the callers that use one `requestId` (lock rule 13). */
export interface Requester {
  /** The name of the caller's access token, which the node fills in. Empty if it has none. */
  readonly tokenName: string;
  /** Whether the caller has chosen the `value`. A default one differs between the processes that repeat a request. */
  readonly hasOwner: boolean;
}

/** One `acquire` of a request that its caller may repeat. */
export interface Copy {
  readonly session: number;
  readonly id: number;
  /** Whether the log has told this copy of the lease. */
  readonly isRecipient: boolean;
}

/** See `copies.ts`. */
export interface Repetitions {
  readonly requester: Requester;
  /** Oldest first. */
  readonly copies: readonly Copy[];
  /** Whether a copy that `copies` lacks may have got the lease. */
  readonly hasUnlistedRecipient: boolean;
}

/** The terms of a lock request that ends by itself (lock rule 7). */
export interface Deadline {
  /**
   * For how long the lock request is held, in milliseconds of log time from its grant, or from when its owner collects
   * that.
   */
  readonly ttlMs: number;
  /**
   * 32 hexadecimal digits that the requester has drawn. With them, the lock request leaves its session when it is collected,
   * and is then a _lease_. Empty if the request stays with its session. No query may return it.
   */
  readonly secret: string;
}

/** The `id` of every lease. No request of a session has this number. */
export const LEASE_REQUEST_NUMBER: number = Number.MAX_SAFE_INTEGER;

/** Whether the lock request belongs to no session. */
export function isLease({ id, session, sequence }: LockRequest): boolean {
  return id === LEASE_REQUEST_NUMBER && session === sequence;
}

/** Whether the lock request has its locks: it is held, or revoked but not yet ended. */
export function isHeld(request: LockRequest): boolean {
  return request.state === "held" || request.state === "revoked";
}
