import type { LockRequest } from "./lock-request.ts";
import type { LockRequestTable } from "./request-table.ts";

/**
 * The leader of an election, and the value that it publishes.
 *
 * An election is an exclusive lock whose holder has a value. A candidate campaigns by acquiring the
 * lock and resigns by releasing it; observers watch the lock.
 */
export interface Leader {
  readonly session: number;
  /** Fencing token of this leader: greater than the token of every earlier leader. */
  readonly token: number;
  readonly value: Uint8Array;
  /** Revision of the step that set `value`. */
  readonly valueRevision: number;
  /**
   * If a forced release revoked the lock of this leader: log time at which the leader loses it at
   * the latest. Otherwise 0.
   */
  readonly endsAtMs: number;
}

/**
 * Returns the holder of `lock`, or null if there is none. Of several holders of a shared lock,
 * returns the one that has held it longest.
 */
export function findLeader(table: LockRequestTable, lock: string): Leader | null {
  let leader: LockRequest | null = null;
  for (const sequence of table.locks.get(lock)?.occupants ?? []) {
    const request = table.getRequest(sequence);
    if (request.state === "lost") continue;
    if (
      leader === null ||
      request.token < leader.token ||
      (request.token === leader.token && sequence < leader.sequence)
    ) {
      leader = request;
    }
  }
  if (leader === null) return null;
  const { session, token, value, valueRevision, state, endsAtMs } = leader;
  return { session, token, value, valueRevision, endsAtMs: state === "revoked" ? endsAtMs : 0 };
}
