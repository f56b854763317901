import { SESSION_LIMITS } from "@quorate/machine";

/**
 * Maximum number of sessions that all clients with one token may have in one group through one node.
 * This is more than the number of connections that a node accepts, and a tenth of the sessions that
 * a group can have.
 */
export const SESSIONS_PER_GROUP_MAX = 10_000;

/** The nodes do not know each other's counts, so each allows an equal share of this. */
const SESSIONS_THROUGH_ALL_NODES_MAX = SESSION_LIMITS.sessionsMax / 2;

/**
 * Maximum number of sessions that all clients with one token may have in all groups together through
 * one node. A client with keyed machines may have one or two in each group.
 */
export const SESSIONS_PER_TOKEN_MAX = 100_000;

/**
 * Limits how many sessions all clients with one token have through this node. Otherwise, one
 * hostile client could use up all sessions that a group allows.
 *
 * The node does not know when a client closes a session. So a session counts until it would have
 * expired.
 */
export class SessionQuota {
  /**
   * By group: when each session expires unless it is renewed, in monotonic milliseconds. The
   * key is the number of the request that opened the session.
   */
  readonly #groups = new Map<number, Map<number, number>>();
  /** Number of sessions in all groups. */
  #count = 0;
  /** No session expires before this time. */
  #earliestEndMs = Infinity;
  readonly #countNodes: () => number;

  constructor(countNodes: () => number) {
    this.#countNodes = countNodes;
  }

  /**
   * Records that a session may live for `ttlMs` from now on. Returns false, and records nothing, if
   * the session is new and the token has no quota left. Implements `Rights.countSession`.
   *
   * @param number - the number of the request that opens or has opened the session.
   */
  countSession(group: number, number: number, ttlMs: number, nowMs: number): boolean {
    if (!this.#has(group, number)) {
      if (this.#isFull(group)) this.#removeExpired(nowMs);
      if (this.#isFull(group)) return false;
      this.#count += 1;
    }
    const sessions = this.#groups.getOrInsertComputed(group, () => new Map());
    // A repeated opening may ask for a shorter lifetime, but the log keeps the first one.
    const endMs = Math.max(sessions.get(number) ?? 0, nowMs + Math.min(ttlMs, SESSION_LIMITS.ttlMsMax));
    sessions.set(number, endMs);
    this.#earliestEndMs = Math.min(this.#earliestEndMs, endMs);
    return true;
  }

  #has(group: number, number: number): boolean {
    return this.#groups.get(group)?.has(number) === true;
  }

  #isFull(group: number): boolean {
    const share = Math.min(SESSIONS_PER_GROUP_MAX, Math.floor(SESSIONS_THROUGH_ALL_NODES_MAX / this.#countNodes()));
    return (this.#groups.get(group)?.size ?? 0) >= share || this.#count >= SESSIONS_PER_TOKEN_MAX;
  }

  #removeExpired(nowMs: number): void {
    if (nowMs < this.#earliestEndMs) return;
    this.#earliestEndMs = Infinity;
    for (const [group, sessions] of this.#groups) {
      for (const [number, endMs] of sessions) {
        if (endMs <= nowMs) {
          sessions.delete(number);
          this.#count -= 1;
        } else this.#earliestEndMs = Math.min(this.#earliestEndMs, endMs);
      }
      if (sessions.size === 0) this.#groups.delete(group);
    }
  }
}
