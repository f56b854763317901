import type { LeaseClock, LeaseTime } from "@quorate/base";
import { LocalLease, type SessionLease } from "@quorate/machine";

/** With a standby site, the holder of a lock renews while this much of the lifetime is left, to outlast a failover. */
const FAILOVER_RESERVE_MS = 9_000;
const RENEWAL_MS_MIN = 1_000;
/** The log keeps a few more results than the default window has. */
const URGENT_RESERVE = 16;

/**
 * One session of a client. Assigns request numbers, tracks which outcomes are known, and measures
 * how long the client may assume that the session is alive without another renewal (rule 25).
 */
export class Session implements SessionLease {
  readonly id: number;
  /** The cluster that has opened it; 0 if its node has not said so. */
  clusterId: number;
  readonly clock: LeaseClock;
  /** Whether full disks have refused one of its session commands since the last renewal. */
  lacksSpace = false;
  lastRenewal: SessionLease["lastRenewal"];
  /** Only `end` sets it. */
  isOver = false;
  readonly #windowMax: number;
  readonly #drift: number;
  readonly #renewalMayBeDue: () => void;
  readonly #renewalListeners = new Set<() => void>();
  readonly #endController = new AbortController();
  /** Numbers of the requests above `#releasedTo` whose outcome the client knows. */
  readonly #finished = new Set<number>();
  #ttlMs: number;
  #localLease: LocalLease;
  #lastNumber = 0;
  #releasedTo = 0;
  /** No call starts before this number is released. */
  #awaitedNumber = 0;

  constructor(options: {
    readonly id: number;
    readonly clusterId?: number;
    readonly clock: LeaseClock;
    readonly ttlMs: number;
    /** When the client sent the first copy of the request that opened this session. */
    readonly openSentAt: LeaseTime;
    readonly windowMax: number;
    readonly drift: number;
    /** Called by `remainingMs` if less than a third of the lifetime remains. */
    readonly renewalMayBeDue: () => void;
  }) {
    this.id = options.id;
    this.clusterId = options.clusterId ?? 0;
    this.clock = options.clock;
    this.#ttlMs = options.ttlMs;
    this.#windowMax = options.windowMax;
    this.#drift = options.drift;
    this.#renewalMayBeDue = options.renewalMayBeDue;
    this.#localLease = new LocalLease(options.clock, options.openSentAt, options.ttlMs, options.drift);
  }

  get ttlMs(): number {
    return this.#ttlMs;
  }

  get ended(): AbortSignal {
    return this.#endController.signal;
  }

  /**
   * The client knows the outcomes of all requests up to this number. Every call reports the number,
   * so that the log can delete the results of these requests.
   */
  get releasedTo(): number {
    return this.#releasedTo;
  }

  /**
   * Whether another call may start. The log keeps each result until the client confirms its
   * receipt, and the number of results that it can keep is limited.
   */
  get canStartCall(): boolean {
    return this.#hasRoomIn(this.#windowMax);
  }

  get canStartUrgentCall(): boolean {
    return this.#hasRoomIn(this.#windowMax + URGENT_RESERVE);
  }

  #hasRoomIn(window: number): boolean {
    return this.#lastNumber - this.#releasedTo < window && this.#releasedTo >= this.#awaitedNumber;
  }

  get hasOpenRequests(): boolean {
    return this.#lastNumber > this.#releasedTo;
  }

  remainingMs(now?: LeaseTime): number {
    if (this.isOver) return 0;
    const remainingMs = this.#localLease.remainingMs(now);
    if (remainingMs < this.#ttlMs / 3) this.#renewalMayBeDue();
    return remainingMs;
  }

  endsInMs(now?: LeaseTime): number {
    return this.isOver ? 0 : this.#localLease.endsInMs(now);
  }

  onRenewed(renewed: () => void): () => void {
    this.#renewalListeners.add(renewed);
    if (this.#renewalListeners.size === 1) this.#renewalMayBeDue();
    return () => this.#renewalListeners.delete(renewed);
  }

  /** Returns the next request number. Each number is used once. */
  nextNumber(): number {
    this.#lastNumber += 1;
    return this.#lastNumber;
  }

  /**
   * Holds back new calls, also urgent ones, until all numbers so far are released. The log has refused one of them, and may
   * refuse the later ones. While one such refusal is unreleased, it would refuse a new call too (rule 23).
   */
  awaitRelease(): void {
    this.#awaitedNumber = this.#lastNumber;
  }

  /** Marks the outcome of `number` as known. */
  markFinished(number: number): void {
    if (number !== this.#releasedTo + 1) {
      if (number > this.#releasedTo) this.#finished.add(number);
      return;
    }
    this.#releasedTo = number;
    while (this.#finished.size > 0 && this.#finished.delete(this.#releasedTo + 1)) this.#releasedTo += 1;
  }

  /**
   * Handles a renewal that the log has applied at `revision`. The client sent the first copy of this
   * renewal at `sent`.
   */
  handleRenewal(sent: LeaseTime, ttlMs: number, revision: number): void {
    if (this.isOver) return;
    this.lacksSpace = false;
    const localLease = new LocalLease(this.clock, sent, ttlMs, this.#drift);
    this.#ttlMs = ttlMs;
    if (!localLease.isLongerThan(this.#localLease)) return;
    this.#localLease = localLease;
    this.lastRenewal = { sent, revision };
    for (const renewed of [...this.#renewalListeners]) renewed();
  }

  /**
   * Returns the milliseconds until the next renewal is due. The last renewal was sent at `sent`. A
   * renewal is due after a third of the lifetime, or earlier if the session may expire soon.
   */
  renewalDueInMs(sent: LeaseTime, hasStandby: boolean = false): number {
    // Only locks listen. Everything else expires in log time, which stops during a failover.
    const needsReserve = hasStandby && this.#renewalListeners.size > 0;
    const reserveIntervalMs = needsReserve ? Math.max(RENEWAL_MS_MIN, this.#ttlMs - FAILOVER_RESERVE_MS) : Infinity;
    const intervalMs = Math.min(this.#ttlMs / 3, reserveIntervalMs);
    const sinceRenewalMs = this.clock.read().elapsedMsMax - sent.elapsedMsMax;
    const expiresSoonInMs = this.#localLease.remainingMs() - this.#ttlMs / 3;
    return Math.min(intervalMs - sinceRenewalMs, Math.max(expiresSoonInMs, this.#ttlMs / 10 - sinceRenewalMs));
  }

  /**
   * Marks the session as ended. Must run before the client asks the log to close the session: a
   * client must stop relying on a session before the log can end it (rule 25). Also runs when the
   * log reports that the session has ended.
   */
  end(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#renewalListeners.clear();
    this.#finished.clear();
    this.#endController.abort();
  }
}
