/** The six message types of a state machine. */
export interface Shape {
  command: unknown;
  result: unknown;
  query: unknown;
  answer: unknown;
  watch: unknown;
  event: unknown;
}

/**
 * Describes the present step: one change of the replicated state, for instance by a command. The
 * object is reused between calls: copy the fields that you keep.
 */
export interface At {
  /**
   * Revision of this step. All machines of the log share one counter, and no revision is reused.
   */
  readonly revision: number;
  /**
   * Log time in milliseconds. It never goes back. Quorate assumes that it runs at most 2 % faster
   * than real time (`DRIFT_DEFAULT`).
   */
  readonly logTimeMs: number;
  /** The session that sent the command; 0 if the step has no session, for instance in `advance` or a transaction. */
  readonly session: number;
  /**
   * The version of the machine that is in force at this step. It decides what the step does,
   * whichever release runs on this node. The log switches to a newer version once all voters
   * support it, and never goes back.
   */
  readonly version: number;
  /** Set only in `sessionEnded` of a room that has moved away from the group of the session. */
  readonly isMove?: boolean;
}
