import type { LeaseClock, LeaseTime, RequestId } from "@quorate/base";

/** The reply to a call or a read, or one event of a watch. */
export interface Reply {
  readonly bytes: Uint8Array;
  /**
   * For a call: the revision at which the command was applied. For a read: the revision of the last
   * change that the result includes.
   */
  readonly revision: number;
  /**
   * Log time at which the command was applied or the read was answered, in milliseconds. Always 0
   * for an event of a watch.
   */
  readonly logTimeMs: number;
}

/** Options of `Caller.watch`. */
export interface WatchCallOptions extends CallOptions {
  /**
   * Whether each event replaces the earlier ones, so that a slow reader gets only the newest. The
   * default is false.
   */
  readonly newestOnly?: boolean;
}

/**
 * How fresh a read must be.
 *
 * - `linearizable`: sees every write that was acknowledged before the read began.
 * - `lease`: gives the same guarantee as `linearizable`, but only while the clocks of all nodes
 *   stay within the assumed bound on drift (2 % by default).
 * - `session`: sees all earlier writes of the client's own session. It never sees an older state
 *   than an earlier read of the session, even if another replica answers.
 * - `stale`: returns the present state of the replica that answers, which may be old. The reply
 *   contains the revision of this state.
 */
export type ReadLevel = "linearizable" | "lease" | "session" | "stale";

/** Options of every call. */
export interface CallOptions {
  /** Time limit in milliseconds. 0 means no limit. The default is the `defaultTimeoutMs` of `connect`, or 10,000. */
  readonly timeoutMs?: number;
  /** Cancels the wait for the result. The request may still be applied. */
  readonly signal?: AbortSignal;
}

/** Options of a call to your own machine. */
export interface MachineCallOptions extends CallOptions {
  /**
   * Not empty, of any length. For 24 hours, a call to this machine, or to this room of a keyed one, with the same key
   * changes nothing, and ends as the first one did: with its result, its refusal or its fault. With another command, it
   * is refused.
   */
  readonly idempotencyKey?: string | null | undefined;
}

/** Options of a read. */
export interface ReadOptions extends CallOptions {
  /** How fresh the result must be. The default is `linearizable`. */
  readonly level?: ReadLevel;
  /**
   * Id of the only node to ask. By default, `level` decides whether the client asks the leader or
   * any node.
   */
  readonly at?: number;
}

/**
 * The final outcome of a request. `forgotten`: the log no longer knows the outcome, because the
 * session ended or the client released the result.
 */
export type Settled =
  | { readonly outcome: "applied"; readonly reply: Reply }
  | { readonly outcome: "not-applied" }
  | { readonly outcome: "forgotten" };

/** A client's session in the log, and how long the client may assume that it is alive. */
export interface SessionLease {
  /** The id of the session: the revision of the step that opened it. */
  readonly id: number;
  /** The lifetime that the log granted, in milliseconds. */
  readonly ttlMs: number;
  /** The clock that measures how long the client may rely on this session and on its locks. */
  readonly clock: LeaseClock;
  /**
   * Returns for how many milliseconds the client may still rely on the session. This time ends
   * before the log can expire the session. At 0 or less, the session may have ended. A renewal may
   * make the value positive again.
   *
   * @param now - a fresh reading of `clock`, if the caller has one.
   */
  remainingMs(now?: LeaseTime): number;
  /**
   * Returns the number of milliseconds until the client must treat the session as ended. A renewal
   * can prolong this time.
   *
   * If the wall clock jumps ahead, `remainingMs()` drops immediately, but this value does not. The
   * jump does not prove that time has passed, because somebody may have set the clock.
   */
  endsInMs(now?: LeaseTime): number;
  /**
   * Calls `renewed` after each renewal that prolongs the lease. Returns the function that
   * unregisters `renewed`.
   */
  onRenewed(renewed: () => void): () => void;
  /**
   * The renewal from which the lease counts: when its first copy was sent, and the revision at which
   * the log applied it. Without it, a client that has waited long for a lock must confirm the grant.
   */
  readonly lastRenewal?: { readonly sent: LeaseTime; readonly revision: number } | undefined;
  /** Aborts when the log reports that the session has ended, or when the client closes it. */
  readonly ended: AbortSignal;
}

/**
 * The connection that every typed client uses, for instance the client of the key-value store. It
 * sends commands and queries as bytes.
 */
export interface Caller {
  /**
   * Sends a command and returns its result. The log applies the command once, even if the client
   * has to send it several times. Throws QuorateError, whose `outcome` says whether the command was
   * applied.
   */
  call(machine: string, command: Uint8Array, options?: CallOptions): Promise<Reply>;
  /** Sends a query. A query needs no request number, and is retried automatically. */
  read(machine: string, query: Uint8Array, options?: ReadOptions): Promise<Reply>;
  /**
   * Returns the events of a watch, one Reply each. The watch survives reconnects, changes of leader
   * and outages. The watch ends with an error only if every replica would refuse it.
   *
   * If another cluster replaces this one, as after a restore, the watch begins again there. But if its
   * request depends on `afterRevision`, it throws `COMPACTED`.
   *
   * @param request - returns the encoded watch request. It is called again after each reconnect.
   * `afterRevision` is the last revision whose events were all delivered. Later events may be
   * delivered twice, so the receiver must recognize duplicates.
   */
  watch(
    machine: string,
    request: (afterRevision: number) => Uint8Array,
    options?: WatchCallOptions,
  ): AsyncIterable<Reply>;
  /**
   * Returns the final outcome of `request`. If the request was not applied yet, the log marks its
   * number as used, so that the request can never be applied.
   */
  settle(request: RequestId, options?: CallOptions): Promise<Settled>;
  /** Returns the open session, and opens one if there is none. */
  session(options?: CallOptions): Promise<SessionLease>;
}
