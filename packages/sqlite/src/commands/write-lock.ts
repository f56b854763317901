/**
 * The write lock of a database: a FIFO queue of claims, which each replica derives from the log, and keeps in memory.
 *
 * 1. A caller appends a claim. The index of that entry is its ticket.
 * 2. Its turn has come when no claim has a lower ticket. Shared claims do not wait for each other.
 * 3. The commit of a transaction releases its claim, so the next holder has its writes without another round trip.
 * 4. A process renews its claims. Each replica drops those of others that it has not heard of for a lease.
 *
 * Invariants:
 * - Safety depends on nothing here. Two holders at once cost only a conflict.
 * - All replicas order claims alike, whichever of them they know, so claims never wait for each other in a cycle.
 */
import { randomBytes } from "node:crypto";
import { type Clock, hasCode } from "@quorate/base";
import type { LogEntry } from "@quorate/sdk";
import { RESULT } from "../driver.ts";
import type { SqlCommandResult } from "../types.ts";

const LEASE_MS = 3000;
const RENEWAL_MS = LEASE_MS / 4;

/** It changes no data. A new claim has the ticket 0. This is a stored format. */
export interface TurnCommand {
  readonly sqlite: 2;
  readonly claims: readonly (readonly [id: string, isShared: boolean, ticket: number, leaseMs: number])[];
  readonly release?: string;
}

export interface Turn {
  readonly id: string;
  /** Resolves when the turn has come, and the replica has all that was written before. */
  readonly granted: Promise<void>;
  /** A renewal that follows the commit in the log would bring the claim back. */
  isCommitting: boolean;
  release(): void;
}

interface QueuedClaim {
  readonly isShared: boolean;
  readonly ticket: number;
  readonly leaseMs: number;
  readonly heardAtMs: number;
}

export function isTurnCommand(value: unknown): value is TurnCommand {
  const { sqlite, claims } = (value ?? {}) as Partial<TurnCommand>;
  return sqlite === 2 && Array.isArray(claims) && claims.every(Array.isArray);
}

export class Turns {
  readonly #clock: Clock;
  readonly #send: (command: TurnCommand) => Promise<unknown>;
  /** In the order of the tickets. */
  #queue = new Map<string, QueuedClaim>();
  readonly #own = new Map<string, { readonly turn: Turn; grant(): void; fail(error: unknown): void }>();
  /** Releases that are on their way to the log. */
  readonly #releases = new Set<Promise<void>>();
  #renewalDueMs = Infinity;
  #blockedMs = 0;
  #cancelRenewal: (() => void) | null = null;

  constructor(clock: Clock, send: (command: TurnCommand) => Promise<unknown>) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Whether a transaction has its turn, or waits for it. */
  get isContended(): boolean {
    for (const [, { isShared }] of this.#liveClaims()) if (!isShared) return true;
    return false;
  }

  get hasOwnClaims(): boolean {
    return this.#own.size + this.#releases.size > 0;
  }

  claim(isShared: boolean, leaseMs: number = LEASE_MS): Turn {
    const id = randomBytes(9).toString("base64");
    let grant!: () => void;
    let fail!: (error: unknown) => void;
    const granted = new Promise<void>((resolve, reject) => ([grant, fail] = [resolve, reject]));
    const turn: Turn = { id, granted, isCommitting: false, release: () => this.#release(id) };
    this.#own.set(id, { turn, grant, fail });
    const append = (): void =>
      void this.#send({ sqlite: 2, claims: [[id, isShared, 0, leaseMs]] }).catch((error: unknown) => {
        // A claim that this replica has passed within a snapshot has no ticket here.
        if (hasCode(error, "RESULT_LOST") && this.#own.has(id)) append();
        else fail(error);
      });
    append();
    this.#scheduleRenewal();
    return turn;
  }

  /** Learns of the entries that the store has just applied. */
  observe(entries: readonly LogEntry[], results: readonly SqlCommandResult[]): void {
    for (const [offset, { value, index }] of entries.entries()) {
      const { sqlite, release } = (value ?? {}) as Partial<TurnCommand>;
      if (sqlite !== 2) continue;
      if (isTurnCommand(value)) this.#enqueue(value, index);
      if (release === undefined || results[offset]!.sqliteCode === RESULT.busySnapshot) continue;
      this.#queue.delete(release);
      this.#forget(release);
    }
    this.#grant();
  }

  /** Releases all claims. Resolves when the log has that, or when waiting for it would save the others little. */
  async close(reason: unknown): Promise<void> {
    for (const [id, { fail }] of this.#own) {
      fail(reason);
      this.#release(id);
    }
    if (this.#releases.size === 0) return;
    await new Promise((resolve) => {
      const cancel = this.#clock.after(RENEWAL_MS, () => resolve(undefined));
      void Promise.all(this.#releases).then(cancel).then(resolve);
    });
  }

  #enqueue({ claims }: TurnCommand, index: number): void {
    const isInOrder = claims.every(([id, , ticket]) => (this.#queue.get(id)?.ticket ?? 0) === ticket);
    const heardAtMs = this.#awakeMs();
    for (const [id, isShared, ticket, leaseMs] of claims)
      this.#queue.set(id, { isShared, ticket: ticket || index, leaseMs, heardAtMs });
    if (!isInOrder) this.#queue = new Map([...this.#queue].sort(([, a], [, b]) => a.ticket - b.ticket));
  }

  *#liveClaims(): Generator<[string, QueuedClaim]> {
    for (const [id, claim] of this.#queue) {
      if (this.#own.has(id) || this.#awakeMs() < claim.heardAtMs + claim.leaseMs) yield [id, claim];
      else this.#queue.delete(id);
    }
  }

  #grant(): void {
    let isFirst = true;
    for (const [id, { isShared }] of this.#liveClaims()) {
      if (isShared || isFirst) this.#own.get(id)?.grant();
      if (!isShared) return;
      isFirst = false;
    }
  }

  #scheduleRenewal(): void {
    if (this.#cancelRenewal !== null) return;
    this.#renewalDueMs = this.#clock.nowMs() + RENEWAL_MS;
    this.#cancelRenewal = this.#clock.after(RENEWAL_MS, () => {
      this.#stopRenewal();
      this.#scheduleRenewal();
      const claims = [...this.#queue]
        .filter(([id]) => this.#own.get(id)?.turn.isCommitting === false)
        .map(([id, { isShared, ticket, leaseMs }]) => [id, isShared, ticket, leaseMs] as const);
      // Applying this entry also drops the claims that have expired.
      if (claims.length > 0) void this.#advise({ sqlite: 2, claims });
    });
  }

  #release(id: string): void {
    if (!this.#own.has(id)) return;
    this.#forget(id);
    const sent = this.#advise({ sqlite: 2, claims: [], release: id }).finally(() => this.#releases.delete(sent));
    this.#releases.add(sent);
  }

  #forget(id: string): void {
    this.#own.delete(id);
    if (this.#own.size === 0) this.#stopRenewal();
  }

  /** Stands still while the renewal is overdue. A slow command blocks all replicas, and must not expire their claims. */
  #awakeMs(): number {
    return Math.min(this.#clock.nowMs(), this.#renewalDueMs) - this.#blockedMs;
  }

  #stopRenewal(): void {
    this.#blockedMs += Math.max(0, this.#clock.nowMs() - this.#renewalDueMs);
    this.#renewalDueMs = Infinity;
    this.#cancelRenewal?.();
    this.#cancelRenewal = null;
  }

  /** If a renewal or a release is lost, the claim expires. Callers that still wait for their turn get the error. */
  async #advise(command: TurnCommand): Promise<void> {
    try {
      await this.#send(command);
    } catch (error) {
      if (!hasCode(error, "RESULT_LOST")) for (const [id] of command.claims) this.#own.get(id)?.fail(error);
    }
  }
}
