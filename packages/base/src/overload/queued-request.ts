import type { RequestId } from "../errors.ts";

/** The id under which a part of the node submits a command to its own replica. */
export interface QueuedRequestId extends RequestId {
  /** Commands take turns by session. Those of a lane keep one order instead, because each builds on those before it. */
  readonly lane?: "run-records";
  /** Whether its client lets the leader hold an `acquire` and its reply back for a moment (lock rules 5 and 6). */
  readonly isPatient?: boolean;
}
