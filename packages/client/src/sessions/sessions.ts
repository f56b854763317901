import { type Clock, type LeaseClock, type LeaseTime, QuorateError } from "@quorate/base";
import {
  LocalLease,
  type CallOptions,
  ORDERED_SESSION_OFFSET,
  type Reply,
  sessionCommands,
  decodeOpened,
  decodeRenewed,
} from "@quorate/machine";
import { keyedInteger } from "../keyed-random.ts";
import { limitCall } from "../retry/limit-call.ts";
import type { ClientLimits } from "../limits.ts";
import { waitError } from "../requests/request-errors.ts";
import { type NoAnswerReport, NO_REPORT } from "../connections/report.ts";
import { createRequestId, type OnEnd, type Request } from "../requests/request.ts";
import { tryDecode } from "../try-decode.ts";
import { Session } from "../requests/session.ts";
import { decodeSettlement, type KnownOutcomes, type Settlement } from "../requests/settlement.ts";

/** What `Sessions` needs from the other parts of the client. */
export interface SessionsOptions {
  readonly group: number;
  readonly clock: Clock;
  readonly leaseClock: LeaseClock;
  readonly seed: number;
  readonly limits: ClientLimits;
  readonly outcomes: KnownOutcomes;
  readonly ttlMs: number;
  /**
   * If true, the client renews the session regularly, and closes it when the client is closed. If
   * false, the client renews it only when it sends or awaits a call, and lets it expire. So clients that send
   * no calls cause no writes to the log.
   */
  readonly endsWithClient: boolean;
  /** Maximum error in the speed of a clock, as a fraction. For example, 0.02 means 2 %. */
  readonly drift: number;
  /**
   * Sends a session command and retries it until the log has answered. A `timeoutMs` of 0 means no
   * limit.
   */
  send(session: Session | null, number: number, command: Uint8Array, timeoutMs: number, onEnd: OnEnd): Request;
  /** See `Endpoints.hasStandby`. */
  hasStandby?(): boolean;
  /** Describes why requests get no answer now. */
  report(): NoAnswerReport;
  wakeAt(atMs: number): void;
}

/** A caller that waits for an open session. */
interface SessionWaiter {
  resolve(session: Session): void;
  reject(error: QuorateError): void;
}

/**
 * Maximum number of unanswered renewals. A second renewal is sent because the first may be lost
 * without an error. A session that only calls renew has one: it holds nothing, and behind a long queue, two would
 * only take the place of its calls.
 */
const UNANSWERED_RENEWALS_MAX = 2;
/** Pause after the log refused to open a session, in milliseconds. */
const REOPEN_PAUSE_MS = 200;
/** See `#ttlFactor`. */
const TTL_FACTOR_MAX = 64;
/** The ids of this many earlier sessions are remembered. */
const USED_IDS_MAX = 16;
/** No node has this cluster id, so the client sends no request of a session that has it. */
const LOST_CLUSTER = -1;

/**
 * Manages the session of a client in one group. There is one session at a time. This class opens
 * the session when it is first needed, renews it after a third of its lifetime, and opens a new one
 * after the log has ended it. It also asks the log for the outcomes of requests whose outcome is
 * unknown.
 */
export class Sessions {
  readonly #options: SessionsOptions;
  readonly #leaseClock: LeaseClock;
  readonly #waiting = new Set<SessionWaiter>();
  /** Callers that wait for the outcome of a request, by session and request number. */
  readonly #settleCallbacks = new Map<string, ((settlement: Settlement | null) => void)[]>();
  #current: Session | null = null;
  /**
   * The session before the current one, if the client stopped using it because it may have expired.
   * The log may still know the outcomes of its requests.
   */
  #lapsed: Session | null = null;
  /**
   * How long new calls may be sent in the session. After this time, the log may have ended the
   * session, so new calls wait until a renewal has succeeded.
   */
  #callLease: LocalLease | null = null;
  #openingRequest: Request | null = null;
  #openAttempts = 0;
  #usedIds: readonly number[] = [];
  /** The last cluster that is known to have opened a session. */
  #clusterId = 0;
  #nextOpenMs = 0;
  /** When the last request to open or renew the session was sent. */
  #renewalSent: LeaseTime;
  /** Number of renewals without a reply. */
  #unansweredRenewals = 0;
  /**
   * Doubles whenever a session that only calls renew has expired under its calls. Their queue is then longer than its
   * lifetime, and more openings and renewals would only add to it.
   */
  #ttlFactor = 1;
  #closed = false;

  constructor(options: SessionsOptions) {
    this.#options = options;
    this.#leaseClock = options.leaseClock;
    this.#renewalSent = this.#leaseClock.read();
  }

  leaseTime(): LeaseTime {
    return this.#leaseClock.read();
  }

  /**
   * Returns the session for new calls. Returns null while a session is being opened. Also returns
   * null if the current session may have expired, for example after this process was paused. Calls
   * in an expired session would fail, so they must wait until the log has confirmed the session.
   */
  sessionForCalls(): Session | null {
    const session = this.#current;
    if (session === null) {
      this.#open();
      return null;
    }
    // Full disks take no renewal, but they take deletes. The log says so if the session has ended.
    if (session.lacksSpace && this.#unansweredRenewals > 0) return session;
    const isAlive = this.#isAlive();
    if (!this.#options.endsWithClient) this.#renewForCall(session, isAlive);
    return isAlive ? session : null;
  }

  /** Renews or replaces a session that is renewed only by calls (see `endsWithClient`). */
  #renewForCall(session: Session, isAlive: boolean): void {
    if (!isAlive && session.endsInMs() <= 0) {
      // The last call was so long ago that the session may have expired. Open a new one
      // immediately, instead of asking the log about the old one first. This is safe, because such
      // a session holds neither locks nor ephemeral keys.
      if (session.hasOpenRequests) this.#askForLongerLife();
      this.#lapsed = session;
      this.#current = null;
      this.#unansweredRenewals = 0;
      this.#open();
    } else if (session.renewalDueInMs(this.#renewalSent) <= 0) this.#renew(session);
  }

  /** Resolves with the session once new calls can be sent in it. */
  waitForSession(options: CallOptions): Promise<Session> {
    const session = this.sessionForCalls();
    if (session !== null) return Promise.resolve(session);
    const { clock, limits, report, wakeAt } = this.#options;
    const { timeoutMs = limits.timeoutMs, signal } = options;
    return new Promise((resolve, reject) => {
      let stopLimit = (): void => undefined;
      const end = (): void => {
        this.#waiting.delete(waiter);
        stopLimit();
      };
      const waiter: SessionWaiter = {
        resolve(opened) {
          end();
          resolve(opened);
        },
        reject(error) {
          end();
          reject(error);
        },
      };
      this.#waiting.add(waiter);
      stopLimit = limitCall(clock, timeoutMs, signal, (code, why) => {
        const found = report();
        const message = `No session was opened: ${why}.`;
        if (code === "DEADLINE") waiter.reject(waitError(found.code ?? code, message, found));
        else waiter.reject(waitError(code, message, "outage" in found.detail ? found : NO_REPORT));
      });
      wakeAt(0);
    });
  }

  /**
   * Opens or renews the session if that is due. Returns the time at which this method must run
   * again; Infinity if no run is planned.
   */
  advance(nowMs: number): number {
    if (this.#waiting.size > 0 && this.#current === null) this.#open();
    if (this.#current === null) return this.#nextOpenMs > nowMs ? this.#nextOpenMs : Infinity;
    const dueInMs = this.#current.renewalDueInMs(this.#renewalSent, this.#options.hasStandby?.());
    if (dueInMs > 0) return nowMs + dueInMs;
    // A call that outlasts its session would get no result, however often it was sent.
    if (this.#options.endsWithClient || this.#current.hasOpenRequests) this.#renew(this.#current);
    return Infinity;
  }

  /**
   * Handles the log's report that `session` has ended. A new session is opened when it is needed.
   */
  handleSessionEnd(session: Session): void {
    session.end();
    if (this.#current !== session) return;
    this.#options.clock.reached?.("session-lost");
    this.#askForLongerLife();
    this.#current = null;
    this.#unansweredRenewals = 0;
    this.#options.wakeAt(0);
  }

  /** Ends the sessions after a rollback, or in a successor. The log may lack their locks, or give their ids to other clients. */
  disown(): void {
    this.#clusterId = LOST_CLUSTER;
    for (const session of [this.#lapsed, this.#current]) {
      if (session === null) continue;
      session.clusterId = LOST_CLUSTER;
      this.handleSessionEnd(session);
    }
    this.#lapsed = null;
  }

  /**
   * Asks the log for the outcome of a request. If several callers ask for the same request, they
   * share one query. `settled` gets null if the client closes first.
   */
  settle(session: Session, number: number, settled: (settlement: Settlement | null) => void): void {
    const { group, outcomes } = this.#options;
    const request = createRequestId(group, session.id, number);
    const knownOutcome = outcomes.findOutcome(request);
    if (knownOutcome !== null) return settled(knownOutcome);
    const key = `${session.id}/${number}`;
    const others = this.#settleCallbacks.get(key);
    if (others !== undefined) return void others.push(settled);
    this.#settleCallbacks.set(key, [settled]);
    this.#options.send(session, session.nextNumber(), sessionCommands.encodeSettle(number), 0, (error, reply) => {
      let settlement: Settlement | null = null;
      if (reply !== null) {
        session.markFinished(number);
        settlement = tryDecode((bytes) => decodeSettlement(bytes, request), reply.bytes);
        if (settlement === null) this.handleSessionEnd(session);
        settlement ??= { outcome: "forgotten" };
      } else if (session.isOver || error?.code === "SESSION_ENDED") settlement = { outcome: "forgotten" };
      const callbacks = this.#settleCallbacks.get(key) ?? [];
      this.#settleCallbacks.delete(key);
      if (settlement !== null) outcomes.add(request, settlement);
      for (const each of callbacks) each(settlement);
    });
  }

  /** Returns the session with this id if the log may still know it, else null. */
  find(id: number): Session | null {
    return [this.#current, this.#lapsed].find((session) => session?.id === id) ?? null;
  }

  /**
   * Closes the session in the log, if it ends with the client. The client stops relying on the
   * session before it sends the close request. Calls `done` when the log has closed the session, or
   * after `closeMs`.
   */
  close(done: () => void): void {
    this.#closed = true;
    this.#rejectAll(
      new QuorateError("CLOSED", "No session was opened: the client is closed.", { outcome: "not-applied" }),
    );
    const session = this.#current;
    this.#current = null;
    this.#lapsed?.end();
    if (session === null) return done();
    session.end();
    const { send, limits } = this.#options;
    if (!this.#options.endsWithClient) return done();
    send(session, session.nextNumber(), sessionCommands.encodeClose(), limits.closeMs, () => done());
  }

  /**
   * Like `close`, but a later call opens a new session. Returns false, and does nothing, if sessions do not end with
   * the client.
   */
  giveUp(): boolean {
    if (!this.#options.endsWithClient) return false;
    this.#rejectAll(
      new QuorateError("SESSION_ENDED", "No session was opened: the page was left.", { outcome: "not-applied" }),
    );
    const givenUp = this.#current;
    if (givenUp === null) return true;
    this.#current = null;
    this.#unansweredRenewals = 0;
    givenUp.end();
    // Without a time limit: if the request is lost, a page that returns would wait for its own locks.
    this.#options.send(givenUp, givenUp.nextNumber(), sessionCommands.encodeClose(), 0, () => undefined);
    return true;
  }

  /**
   * Rejects all callers that wait for a session. Called when every endpoint refuses this client.
   */
  rejectWaiters(error: QuorateError): void {
    // The next call must not wait for a pause, because it also fails until an endpoint accepts this
    // client. The pauses between dials limit the load.
    this.#nextOpenMs = 0;
    this.#rejectAll(error);
  }

  #rejectAll(error: QuorateError): void {
    for (const waiter of [...this.#waiting]) waiter.reject(error);
  }

  #askForLongerLife(): void {
    if (!this.#options.endsWithClient) this.#ttlFactor = Math.min(2 * this.#ttlFactor, TTL_FACTOR_MAX);
  }

  #isAlive(): boolean {
    return this.#callLease !== null && this.#callLease.remainingMs() > 0;
  }

  /**
   * Called when the log has confirmed that `session` exists. Hands the session to the callers that
   * wait for it.
   */
  #handleConfirmation(session: Session): void {
    // The lifetime is counted from now, not from when the request was sent. So `#isAlive` may still
    // return true when the log has already ended the session. That is safe, because the log refuses
    // all calls in an ended session.
    this.#callLease = new LocalLease(this.#leaseClock, this.#leaseClock.read(), session.ttlMs, this.#options.drift);
    for (const waiter of [...this.#waiting]) waiter.resolve(session);
    this.#options.wakeAt(0);
  }

  #open(): void {
    const { group, clock, seed, ttlMs, send, wakeAt } = this.#options;
    if (this.#openingRequest !== null || this.#closed) return;
    const nowMs = clock.nowMs();
    if (nowMs < this.#nextOpenMs) return wakeAt(this.#nextOpenMs);
    this.#openAttempts += 1;
    // There is no session yet, so this random number distinguishes the request from those of other
    // clients.
    const number = keyedInteger(seed, this.#openAttempts) + (group === 1 ? ORDERED_SESSION_OFFSET : 0);
    let isOver = false;
    const request = send(
      null,
      number,
      sessionCommands.encodeOpen({ ttlMs: this.#ttlFactor * ttlMs }),
      0,
      (error, reply) => {
        isOver = true;
        const opening = this.#openingRequest;
        this.#openingRequest = null;
        if (this.#closed) return;
        if (reply !== null && opening !== null && this.#adopt(reply, opening)) return;
        this.#nextOpenMs = clock.nowMs() + REOPEN_PAUSE_MS;
        if (error?.code === "DENIED") this.#rejectAll(error);
        wakeAt(this.#nextOpenMs);
      },
    );
    if (!isOver) this.#openingRequest = request;
  }

  /** Begins to use the session that `reply` names. Returns false if another one must be opened. */
  #adopt(reply: Reply, { firstSent, clusterId }: Request): boolean {
    const { limits, drift, outcomes, wakeAt } = this.#options;
    const opened = tryDecode(decodeOpened, reply.bytes);
    // A cluster that has begun anew uses ids again. Locks and callers of `settle` tell sessions apart by their ids.
    if (opened === null || this.#usedIds.includes(opened.session)) return false;
    const { session: id, ttlMs } = opened;
    this.#usedIds = [id, ...this.#usedIds].slice(0, USED_IDS_MAX);
    if (clusterId !== 0 && this.#clusterId !== 0 && clusterId !== this.#clusterId) outcomes.clear();
    this.#clusterId = clusterId || this.#clusterId;
    const openSentAt = firstSent!;
    const session = new Session({
      id,
      clusterId,
      clock: this.#leaseClock,
      ttlMs,
      openSentAt,
      windowMax: limits.windowMax,
      drift,
      renewalMayBeDue: () => wakeAt(0),
    });
    this.#current = session;
    this.#renewalSent = openSentAt;
    this.#handleConfirmation(session);
    return true;
  }

  #renew(session: Session): void {
    const unansweredMax = this.#options.endsWithClient ? UNANSWERED_RENEWALS_MAX : 1;
    if (this.#unansweredRenewals >= unansweredMax || session.isOver) return;
    this.#unansweredRenewals += 1;
    this.#renewalSent = this.#leaseClock.read();
    const { send, wakeAt } = this.#options;
    const request = send(session, session.nextNumber(), sessionCommands.encodeRenew(), 0, (_error, reply) => {
      if (session !== this.#current) return;
      this.#unansweredRenewals -= 1;
      if (reply === null) return wakeAt(0);
      const renewed = tryDecode(decodeRenewed, reply.bytes);
      // The result of another request shows that another client uses this session.
      if (renewed === null) return this.handleSessionEnd(session);
      session.handleRenewal(request.firstSent!, renewed.ttlMs, reply.revision);
      this.#handleConfirmation(session);
    });
  }
}
