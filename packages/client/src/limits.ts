/** Time and size limits of a client. All times are in milliseconds. */
export interface ClientLimits {
  /** Default timeout of a call. */
  readonly timeoutMs: number;
  /**
   * Maximum number of requests in the window of one session. The window starts at the oldest
   * request whose outcome the client does not know yet, and includes all later requests. The log
   * must keep the results of all these requests. While the window is full, further calls wait in
   * the client. Must be below `SessionLimits.resultsMax` of the log.
   */
  readonly windowMax: number;
  /**
   * Maximum number of calls and reads to one group that wait in the client. Further ones fail with
   * `OVERLOADED`.
   */
  readonly waitingMax: number;
  /**
   * Maximum size of one command or query in bytes. Larger ones fail with `TOO_LARGE` before they
   * are sent. Must be well below the frame size that a replica accepts.
   */
  readonly requestBytesMax: number;
  /**
   * While this many bytes or more wait to be sent on a connection, further requests wait in the
   * client. So on a slow network, requests that nobody waits for any more do not delay the others.
   */
  readonly queuedBytesMax: number;
  /**
   * If a reply is due on a connection, and nothing has arrived for this long, the client sends a
   * ping. If that gets no answer for as long again, plus the round trip time, the client asks other
   * nodes who leads. If the silent node leads nothing any more, its requests go to other nodes.
   */
  readonly overdueMs: number;
  /**
   * If a reply is due on a connection, and nothing has arrived for this long, the client sends
   * another ping. It closes the connection soon if other nodes report other leaders.
   */
  readonly pingMs: number;
  /**
   * If a reply is due on a connection, and nothing has arrived for this long, the client closes the
   * connection. If no reply is due, the client sends a ping after this time, and closes the
   * connection if it then stays silent. Must be more than twice `pingMs`.
   */
  readonly silenceMs: number;
  /**
   * A connection that was not used for this long is closed, unless it leads to the replica that
   * gets the calls. At least twice `retryMsMax` applies.
   */
  readonly unusedMs: number;
  /**
   * If a dialled endpoint has not answered within this time, another endpoint is dialled as well.
   */
  readonly hedgeMs: number;
  /**
   * The pause between two attempts to dial the same endpoint grows from `redialMsMin` to
   * `redialMsMax`.
   */
  readonly redialMsMin: number;
  readonly redialMsMax: number;
  /**
   * If a replica refuses a request and names no other node to ask, the client pauses before it
   * tries again. The pause grows from `retryMsMin` to `retryMsMax`.
   */
  readonly retryMsMin: number;
  readonly retryMsMax: number;
  /** The client warns after requests or watches have waited this long without a connection. */
  readonly outageWarningMs: number;
  /**
   * Longest time that `close()` waits for the log to close the session. After that, the session
   * expires by itself.
   */
  readonly closeMs: number;
  /** Maximum total size of the events that one watch buffers for its reader, in bytes. */
  readonly watchWindowBytes: number;
  /**
   * Maximum number of outcomes that the client remembers after it has asked the log for them, so
   * that `settle` can return them again.
   */
  readonly outcomesMax: number;
}

/**
 * Default lifetime of a session in milliseconds. If a client fails, the log releases its locks and
 * deletes its ephemeral keys after this time.
 */
export const SESSION_TTL_MS: number = 10_000;

/**
 * During an election, a replica cannot pass calls on to the leader, and refuses them. If it still
 * refuses them after this many milliseconds, the client tries another replica. Most elections are
 * shorter.
 */
export const TRY_OTHERS_AFTER_MS: number = 1000;

/**
 * If a node has refused a call, the client ignores for this many milliseconds that the node reports
 * itself as the leader. A node may need a second to report that it no longer leads.
 */
export const REPORT_DELAY_MS: number = 2000;

/** The default limits. */
export const CLIENT_LIMITS: ClientLimits = {
  timeoutMs: 10_000,
  windowMax: 1000,
  waitingMax: 65_536,
  requestBytesMax: 4 * 1024 * 1024,
  queuedBytesMax: 4 * 1024 * 1024,
  overdueMs: 100,
  pingMs: 1000,
  silenceMs: 4000,
  unusedMs: 30_000,
  hedgeMs: 250,
  redialMsMin: 20,
  redialMsMax: 2000,
  retryMsMin: 10,
  retryMsMax: 500,
  outageWarningMs: 5000,
  closeMs: 2000,
  watchWindowBytes: 1 << 20,
  outcomesMax: 4096,
};
