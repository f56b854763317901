/**
 * The write lock of a database: a FIFO queue of claims, which each replica derives from the log, and keeps in memory.
 *
 * 1. A caller appends a claim. The index of that entry is its ticket. An exclusive claim also sets the latch of the log.
 * 2. The claim is granted when no other has a lower ticket. Shared claims do not wait for each other.
 * 3. The commit of a transaction releases its claim, so the next holder has its writes without another round trip.
 * 4. A process renews its claims. A waiter expires those that stay silent while its own entries get through.
 *    A process that reads of its own expiry queues again, at the end.
 * 5. A replica that begins in the middle of the log reads the preceding entries before it grants anything.
 *
 * Invariants:
 * - Serializability depends on nothing here. If there are two holders, the hash of outcomes refuses a stale commit.
 * - All replicas order claims alike, whichever of them they know, so claims never wait for each other in a cycle.
 */
import { randomBytes } from "node:crypto";
import { type Clock, hasCode, type QuorateError } from "@quorate/base";
import type { LatchGuard, LogEntry } from "@quorate/sdk";
import { isLockCommand, type LockCommand } from "../commands/lock-command.ts";
import { RESULT } from "../driver.ts";
import type { SqlCommandResult } from "../types.ts";

export const LEASE_MS = 3000;
/** A process cannot renew its claim during a statement. Those of migrations and large transactions are often slow. */
export const LONG_LEASE_MS = 15_000;
const RENEWAL_MS = LEASE_MS / 4;
/** Plain writes stop queueing behind a claim that has been silent for this long. The latch then decides whether they may pass. */
const FORGET_MS = 60_000;

/** What the lock needs of its log. */
export interface LockLog {
  /** Resolves when this replica has applied the entry. */
  send(command: LockCommand): Promise<unknown>;
  supportsLatch(): boolean;
  /** Returns the last entries up to `index`. It never rejects. */
  readRecent(index: number): Promise<readonly LogEntry[]>;
}

export interface ClaimListener {
  /** The claim holds the lock, and the replica has all that was written before. After a loss, that happens again. */
  granted(): void;
  failed(error: unknown): void;
}

export interface Claim {
  /** It changes when the claim queues again. */
  id: string;
  readonly isShared: boolean;
  readonly listener: ClaimListener;
  isHeld: boolean;
  /** How often others have expired it. */
  lossCount: number;
  /** When the last of its entries that this replica has applied was sent. */
  renewedAtMs: number;
  /** A renewal that follows the commit in the log would bring the claim back. */
  isCommitting: boolean;
  /** If this changes, the next renewal tells the other replicas the new lease. */
  leaseMs: number;
  release(): void;
}

interface QueuedClaim {
  readonly isShared: boolean;
  readonly ticket: number;
  readonly leaseMs: number;
  readonly heardAtMs: number;
  /** The part of the time since `heardAtMs` in which this replica's own entries got through. */
  silentMs: number;
  hasOutlastedOutage: boolean;
}

/** By the ids of the claims. */
type Queue = Map<string, QueuedClaim>;

export class WriteLock {
  readonly #clock: Clock;
  readonly #log: LockLog;
  /** In the order of the tickets. */
  readonly #queue: Queue = new Map();
  readonly #own = new Map<string, Claim>();
  /** Releases that are on their way to the log. */
  readonly #releases = new Set<Promise<void>>();
  /** The ids of the claims that have ended while `recover` reads the preceding entries. Null at all other times. */
  #endedDuringRecovery: Set<string> | null = null;
  #appliedIndex = 0;
  #lastRoundTripAtMs = -Infinity;
  #lastUnlatchedAtMs = -Infinity;
  #cancelRenewal: (() => void) | null = null;

  constructor(clock: Clock, log: LockLog) {
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Whether a write needs a claim: a transaction holds or awaits the lock, or a recent exclusive claim has not set the
   * latch, so the next one may not set it either.
   */
  get isContended(): boolean {
    const sinceMs = this.#clock.nowMs() - FORGET_MS;
    for (const { isShared, heardAtMs } of this.#queue.values()) if (!isShared && heardAtMs > sinceMs) return true;
    return this.#lastUnlatchedAtMs > sinceMs;
  }

  get hasOwnClaims(): boolean {
    return this.#own.size + this.#releases.size > 0;
  }

  /** For writes without a claim. They may pass only the claims that this replica has seen end. */
  newGuard(): LatchGuard {
    const latchMax = (): number => {
      const isFree = this.#endedDuringRecovery === null && [...this.#queue.values()].every(({ isShared }) => isShared);
      return isFree ? this.#appliedIndex : 0;
    };
    return { latchMax, refusal: null };
  }

  claim(isShared: boolean, leaseMs: number, listener: ClaimListener): Claim {
    const claim: Claim = {
      id: "",
      isShared,
      listener,
      isHeld: false,
      lossCount: 0,
      renewedAtMs: this.#clock.nowMs(),
      isCommitting: false,
      leaseMs,
      release: () => this.#release(claim.id),
    };
    this.#append(claim);
    return claim;
  }

  /** Whether the log may have an expiry of `claim` that this replica has not applied yet. */
  mayHaveExpired(claim: Claim): boolean {
    return this.#clock.nowMs() > claim.renewedAtMs + LEASE_MS - RENEWAL_MS;
  }

  /** Learns of the entries that the store has just applied. */
  observe(entries: readonly LogEntry[], results: readonly SqlCommandResult[]): void {
    for (const [offset, entry] of entries.entries()) {
      this.#appliedIndex = entry.index;
      if (results[offset]!.sqliteCode === RESULT.busySnapshot) continue;
      for (const id of this.#replay(this.#queue, entry)) {
        this.#endedDuringRecovery?.add(id);
        this.#drop(id);
      }
    }
    this.#grant();
  }

  /** Learns that the store stands at `index`, after a start or a load. */
  async recover(index: number): Promise<void> {
    const endedMeanwhile = new Set<string>();
    this.#endedDuringRecovery = endedMeanwhile;
    this.#appliedIndex = index;
    const entries = await this.#log.readRecent(index);
    if (this.#endedDuringRecovery !== endedMeanwhile) return;
    const found: Queue = new Map();
    for (const entry of entries) for (const id of this.#replay(found, entry)) this.#drop(id);
    for (const [id, claim] of found) if (!endedMeanwhile.has(id) && !this.#queue.has(id)) this.#queue.set(id, claim);
    sortByTicket(this.#queue);
    this.#endedDuringRecovery = null;
    this.#grant();
  }

  /** Releases all claims. Resolves when the log has that, or when waiting for it would save the others little. */
  async close(reason: unknown): Promise<void> {
    for (const [id, { listener }] of this.#own) {
      listener.failed(reason);
      this.#release(id);
    }
    if (this.#releases.size === 0) return;
    await new Promise((resolve) => {
      const cancel = this.#clock.after(RENEWAL_MS, () => resolve(undefined));
      void Promise.all(this.#releases).then(cancel).then(resolve);
    });
  }

  #append(claim: Claim): void {
    claim.id = randomBytes(9).toString("base64");
    this.#own.set(claim.id, claim);
    void this.#send({ sqlite: 2, claims: [[claim.id, claim.isShared, 0, claim.leaseMs]] });
    this.#scheduleRenewal();
  }

  /** All own claims move, so that they keep their order. The releases undo the renewals that are in flight. */
  #queueAgain(): void {
    for (const claim of Array.from(this.#own.values())) {
      claim.release();
      claim.isHeld = false;
      claim.lossCount += 1;
      this.#append(claim);
    }
  }

  /** Returns the ids of the claims that end with `entry`. */
  #replay(queue: Queue, { value, index }: LogEntry): string[] {
    const { release, expired } = (value ?? {}) as Partial<LockCommand>;
    const ended: string[] = Array.isArray(expired) ? [...(expired as string[])] : [];
    if (ended.some((id) => this.#own.has(id))) this.#queueAgain();
    if (isLockCommand(value)) this.#enqueue(queue, value, index);
    if (release !== undefined) ended.push(release);
    for (const id of ended) queue.delete(id);
    return ended;
  }

  #drop(id: string): void {
    this.#queue.delete(id);
    this.#forget(id);
  }

  #enqueue(queue: Queue, { claims, isLatched }: LockCommand, index: number): void {
    const isInOrder = claims.every(([id, , ticket]) => (queue.get(id)?.ticket ?? 0) === ticket);
    const heardAtMs = this.#clock.nowMs();
    for (const [id, isShared, ticket, leaseMs] of claims) {
      queue.set(id, { isShared, ticket: ticket || index, leaseMs, heardAtMs, silentMs: 0, hasOutlastedOutage: false });
      if (!isShared && !(isLatched === true && this.#log.supportsLatch())) this.#lastUnlatchedAtMs = heardAtMs;
    }
    if (!isInOrder) sortByTicket(queue);
  }

  #grant(): void {
    if (this.#endedDuringRecovery !== null) return;
    let isFirst = true;
    for (const [id, { isShared }] of this.#queue) {
      const own = this.#own.get(id);
      if ((isShared || isFirst) && own?.isHeld === false) {
        own.isHeld = true;
        // This may run within the store's `apply`.
        void Promise.resolve().then(own.listener.granted);
      }
      if (!isShared) return;
      isFirst = false;
    }
  }

  /** An entry of this replica has just got through the log, so the renewals of others could have too. */
  #expireSilentClaims(sentAtMs: number): void {
    const nowMs = this.#clock.nowMs();
    const expired: string[] = [];
    for (const [id, claim] of this.#queue) {
      if (this.#own.has(id)) continue;
      claim.silentMs += Math.min(RENEWAL_MS, nowMs - Math.max(claim.heardAtMs, this.#lastRoundTripAtMs));
      // The owner gets a whole lease to find the new leader. But only once, or nothing would expire on a slow link.
      if (nowMs - sentAtMs > RENEWAL_MS && !claim.hasOutlastedOutage) {
        claim.hasOutlastedOutage = true;
        claim.silentMs = 0;
      }
      if (claim.silentMs >= LEASE_MS && nowMs >= claim.heardAtMs + claim.leaseMs) expired.push(id);
    }
    this.#lastRoundTripAtMs = nowMs;
    // A waiter whose replica lags is silent too, but blocks nobody. So expire claims only if the first one is among them.
    const [first = ""] = this.#queue.keys();
    if (expired.includes(first)) void this.#send({ sqlite: 2, claims: [], expired });
  }

  #scheduleRenewal(): void {
    this.#cancelRenewal ??= this.#clock.after(RENEWAL_MS, () => {
      this.#cancelRenewal = null;
      this.#scheduleRenewal();
      const claims = [...this.#queue]
        .filter(([id]) => this.#own.get(id)?.isCommitting === false)
        .map(([id, { isShared, ticket }]) => [id, isShared, ticket, this.#own.get(id)!.leaseMs] as const);
      if (claims.length > 0) void this.#send({ sqlite: 2, claims });
    });
  }

  #release(id: string): void {
    if (!this.#own.has(id)) return;
    this.#forget(id);
    const sent = this.#send({ sqlite: 2, claims: [], release: id }).finally(() => this.#releases.delete(sent));
    this.#releases.add(sent);
  }

  #forget(id: string): void {
    this.#own.delete(id);
    if (this.#own.size > 0) return;
    this.#cancelRenewal?.();
    this.#cancelRenewal = null;
  }

  /** Callers that still wait for the lock get the error. If a release is lost, its claim expires. */
  async #send(given: LockCommand): Promise<void> {
    const isLatched = given.claims.some(([, isShared]) => !isShared) && this.#log.supportsLatch();
    const command = isLatched ? { ...given, isLatched } : given;
    const sentAtMs = this.#clock.nowMs();
    const ownNotices = (): Claim[] => command.claims.flatMap(([id]) => this.#own.get(id) ?? []);
    try {
      await this.#log.send(command);
      for (const claim of ownNotices()) claim.renewedAtMs = sentAtMs;
      this.#expireSilentClaims(sentAtMs);
    } catch (error) {
      if (hasCode(error, "RESULT_LOST")) this.#observeLost(command, Number((error as QuorateError).detail["index"]));
      else for (const { isHeld, listener } of ownNotices()) if (!isHeld) listener.failed(error);
    }
  }

  /** This replica has passed its own entry within a snapshot. */
  #observeLost(command: LockCommand, index: number): void {
    this.#replay(this.#queue, { value: command, index, position: "" });
    sortByTicket(this.#queue);
    this.#grant();
  }
}

function sortByTicket(queue: Queue): void {
  const sorted = [...queue].sort(([, a], [, b]) => a.ticket - b.ticket);
  queue.clear();
  for (const [id, claim] of sorted) queue.set(id, claim);
}
