import { ExpiryQueue } from "@quorate/base";
import type { Settlement } from "../contract/composite.ts";
import { type CheckedPosition, must } from "../invariants.ts";
import type { SettleResult } from "./command.ts";
import type { SessionLimits } from "./limits.ts";
import { SessionRequests } from "./requests.ts";

/**
 * The `releasedTo` of an _evicted_ session. It has lost its results and can only be closed. But its client may not know
 * that, so it stays in the table, with its locks and ephemeral keys, until it expires.
 */
export const EVICTED: number = Number.MAX_SAFE_INTEGER;

/** One living session. */
export interface Session {
  /** The id of the session: the revision of the step that opened it. */
  readonly id: number;
  /**
   * The number of the request that opened the session. If a copy of that request arrives, the table
   * finds the session by this number.
   */
  readonly nonce: number;
  readonly ttlMs: number;
  /** Log time at which the session was opened. */
  readonly openedMs: number;
  /** Log time of the last renewal, or of the opening if there was none. */
  renewedMs: number;
  requests: SessionRequests;
  /**
   * The value of the table's `#generation` when this object was made. Each image starts a new
   * generation. Objects of earlier generations may be shared with an image, so they must be copied
   * before a change.
   */
  generation: number;
}

/**
 * The living sessions of one log, and the results that their clients have not released yet. The
 * table depends only on the log, so it is the same on all replicas. Ended sessions are removed. Ids
 * of sessions are revisions, so they are never reused (rule 23 in docs/internals/protocol-paxos.md).
 */
export class SessionTable {
  readonly limits: SessionLimits;
  /**
   * Size of the unreleased results of all sessions in bytes, including `SETTLEMENT_OVERHEAD_BYTES`
   * for each.
   */
  resultBytesTotal = 0;
  /**
   * The sessions in ascending order of ids. No sorting is needed: ids are revisions, so each new id
   * is the highest.
   */
  readonly #sessions = new Map<number, Session>();
  readonly #byNonce = new Map<number, number>();
  readonly #expiry: ExpiryQueue = new ExpiryQueue((id) => {
    const session = this.#sessions.get(id);
    return session === undefined ? -1 : session.renewedMs + session.ttlMs;
  });
  #generation = 0;

  constructor(limits: SessionLimits) {
    this.limits = limits;
  }

  get count(): number {
    return this.#sessions.size;
  }

  isAlive(id: number): boolean {
    return this.#sessions.has(id);
  }

  /**
   * Returns the session that request number `nonce` opened. Read-only: use `getForUpdate` to change
   * a session.
   */
  findByNonce(nonce: number): Session | undefined {
    const id = this.#byNonce.get(nonce);
    return id === undefined ? undefined : this.#sessions.get(id);
  }

  /**
   * Returns a session that the caller may change. If an image shares the object, first replaces it
   * in the table by a copy.
   */
  getForUpdate(id: number): Session | undefined {
    const session = this.#sessions.get(id);
    if (session === undefined || session.generation === this.#generation) return session;
    const copy: Session = { ...session, requests: session.requests.copy(), generation: this.#generation };
    this.#sessions.set(id, copy);
    return copy;
  }

  /** Opens a session. `id` must be higher than all earlier ids, and the table must not be full. */
  open(id: number, nonce: number, ttlMs: number, logTimeMs: number): Session {
    return this.add(id, nonce, ttlMs, logTimeMs, logTimeMs);
  }

  /** Adds a session, for instance from an image. It has no settled requests yet. */
  add(id: number, nonce: number, ttlMs: number, openedMs: number, renewedMs: number): Session {
    const requests = new SessionRequests();
    const session: Session = { id, nonce, ttlMs, openedMs, renewedMs, requests, generation: this.#generation };
    this.#sessions.set(id, session);
    this.#byNonce.set(nonce, id);
    this.#expiry.add(id, renewedMs + ttlMs);
    return session;
  }

  /** Restarts the lifetime of `session`, which must come from `getForUpdate`. */
  renew(session: Session, logTimeMs: number): void {
    session.renewedMs = logTimeMs;
  }

  /** Stores the settlement of a request. `session` must come from `getForUpdate` or `add`. */
  storeSettlement(session: Session, number: number, settlement: Settlement): void {
    const bytesBefore = session.requests.bytesKept;
    session.requests.storeSettlement(number, settlement);
    this.resultBytesTotal += session.requests.bytesKept - bytesBefore;
  }

  /**
   * Returns the outcome of request `number`. If it was not applied yet, marks the number as used,
   * so that no late copy of the request can be applied. `session` must come from `getForUpdate`.
   */
  settle(session: Session, number: number, logTimeMs: number): SettleResult {
    if (number <= session.requests.releasedTo) return { outcome: "forgotten" };
    const settlement = session.requests.find(number);
    if (settlement === undefined) {
      this.storeSettlement(session, number, { error: "BURNT", bytes: new Uint8Array(0), revision: 0, logTimeMs });
      return { outcome: "not-applied" };
    }
    // Revision 0 means that the request was not applied. No later copy can be applied either,
    // because the session has stored this settlement.
    return settlement.revision === 0 ? { outcome: "not-applied" } : { outcome: "applied", settlement };
  }

  /** Drops the settlements up to number `releasedTo`. `session` must come from `getForUpdate`. */
  release(session: Session, releasedTo: number): void {
    const bytesBefore = session.requests.bytesKept;
    session.requests.release(releasedTo);
    this.resultBytesTotal += session.requests.bytesKept - bytesBefore;
  }

  /**
   * Returns whether commands of this session must be refused because too many results are
   * unreleased. `SessionLimits` describes the limits.
   *
   * @param number - that of the request. The oldest open one is spared, because the client can release nothing
   *   before it has this result. A slow method would otherwise be refused after each of its runs.
   */
  isOverloaded({ requests }: Session, number: number = 0): boolean {
    const { resultsMax, unreleasedBytesMax, unreleasedBytesTotalMax: totalMax } = this.limits;
    const isFull = requests.count >= resultsMax || requests.bytesKept >= unreleasedBytesMax;
    if (isFull && number !== requests.releasedTo + 1) return true;
    if (this.resultBytesTotal < totalMax) return false;
    return this.resultBytesTotal >= 2 * totalMax || requests.bytesKept * this.#sessions.size > totalMax;
  }

  /** Ends a living session and drops its results. */
  end(id: number): void {
    this.#remove(id);
    this.#expiry.rebuildIfSparse(this.#sessions.size);
  }

  /** Drops the results of a living session, and marks it as `EVICTED`. */
  evict(id: number): void {
    this.release(this.getForUpdate(id)!, EVICTED);
  }

  /**
   * If the unreleased results of all sessions have reached twice `unreleasedBytesTotalMax`, returns the sessions with the
   * largest results, without which the total is below `unreleasedBytesTotalMax`. The ids are in ascending order.
   */
  findLargest(): readonly number[] {
    const { unreleasedBytesTotalMax: totalMax } = this.limits;
    const ids: number[] = [];
    let total = this.resultBytesTotal;
    if (total < 2 * totalMax) return ids;
    const sizes = [...this.#sessions.values()].map(({ id, requests }) => [id, requests.bytesKept] as const);
    for (const [id, size] of sizes.sort(([one, size], [other, otherSize]) => otherSize - size || one - other)) {
      if (total < totalMax) break;
      total -= size;
      ids.push(id);
    }
    return ids.sort((one, other) => one - other);
  }

  /** Ends every session that has expired, and returns their ids in ascending order. */
  expire(logTimeMs: number): readonly number[] {
    const ids = this.#expiry.removeExpired(logTimeMs);
    for (const id of ids) this.#remove(id);
    return ids;
  }

  /** Returns the log time of the earliest expiry; Infinity if there is no session. */
  dueMs(): number {
    return this.#expiry.earliestMs();
  }

  /** Returns the living sessions in ascending order of ids. Read-only. */
  living(): IterableIterator<Session> {
    return this.#sessions.values();
  }

  /**
   * Returns all present sessions in ascending order of ids. They never change: later changes are
   * made to copies.
   */
  freeze(): readonly Session[] {
    this.#generation++;
    return [...this.#sessions.values()];
  }

  assertInvariants(position: CheckedPosition): void {
    let [lastId, resultBytes, earliestMs] = [0, 0, Infinity];
    for (const { id, nonce, ttlMs, openedMs, renewedMs, requests } of this.#sessions.values()) {
      must(lastId < id && id <= position.revision, "the ids of sessions are past revisions, in ascending order", id);
      must(this.#byNonce.get(nonce) === id, "a copy of an opening request finds its session", id);
      must(openedMs <= renewedMs && renewedMs <= position.logTimeMs, "a session was renewed within its life", id);
      requests.assertInvariants(id, position);
      lastId = id;
      resultBytes += requests.bytesKept;
      earliestMs = Math.min(earliestMs, renewedMs + ttlMs);
    }
    must(this.#byNonce.size === this.#sessions.size, "only living sessions have a nonce");
    must(this.resultBytesTotal === resultBytes, "the total of unreleased bytes is the sum over all sessions");
    must(this.dueMs() === earliestMs, "the table is due when its first session expires");
  }

  #remove(id: number): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#sessions.delete(id);
    this.#byNonce.delete(session.nonce);
    this.resultBytesTotal -= session.requests.bytesKept;
  }
}
