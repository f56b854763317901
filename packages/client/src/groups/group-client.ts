import {
  type Clock,
  describeRequest,
  isLaterRefusal,
  type LeaseClock,
  nameRequest,
  QuorateError,
  type RequestId,
} from "@quorate/base";
import {
  type Caller,
  type CallOptions,
  LINEAGE,
  NEEDED_REVISION,
  type Reply,
  type RevisionReadOptions,
  SESSION_MACHINE,
  type SessionLease,
  type Settled,
} from "@quorate/machine";
import { createGroupLinks, type GroupLinks, type GroupLinksOptions } from "../routing/group-links.ts";
import { limitCall } from "../retry/limit-call.ts";
import type { ClientLimits } from "../limits.ts";
import { findSizeRefusal } from "../request-size.ts";
import { waitError } from "../requests/request-errors.ts";
import { CallContent } from "../requests/request.ts";
import { Requests } from "../requests/requests.ts";
import type { Session } from "../requests/session.ts";
import { Sessions } from "../sessions/sessions.ts";
import type { KnownOutcomes } from "../requests/settlement.ts";
import { Watches } from "../watches/watches.ts";
import { GroupLineage } from "./group-lineage.ts";

/** Options of a {@link GroupClient}. */
export interface GroupClientOptions extends GroupLinksOptions {
  readonly group: number;
  readonly leaseClock: LeaseClock;
  /** Maximum error in the speed of a clock, as a fraction. */
  readonly drift: number;
  /** The lifetime of the session that the client asks for, in milliseconds. */
  readonly ttlMs: number;
  /**
   * Whether the session lasts as long as the client. If not, only calls renew it, and it expires by
   * itself.
   */
  readonly endsWithClient: boolean;
  readonly outcomes: KnownOutcomes;
  wakeAt(atMs: number): void;
}

/**
 * The part of a client that talks to one group. It has its own session, requests and watches,
 * because each group has its own log.
 */
export class GroupClient implements Caller {
  readonly #group: number;
  readonly #clock: Clock;
  readonly #limits: ClientLimits;
  readonly links: GroupLinks;
  readonly lineage: GroupLineage = new GroupLineage(
    () => this.#requests.seenRevision,
    () => this.links.endpoints.cluster,
  );
  readonly #requests: Requests;
  readonly #sessions: Sessions;
  readonly #watches: Watches;
  readonly #outcomes: KnownOutcomes;
  /** Next time at which requests or watches need `advance`; Infinity if none is planned. */
  #dueMs = Infinity;
  #isClosed = false;

  constructor(options: GroupClientOptions) {
    const { group, clock, limits, outcomes } = options;
    const wakeAt = (atMs: number): void => {
      this.#dueMs = Math.min(this.#dueMs, atMs);
      options.wakeAt(atMs);
    };
    const seenRevision = (): number => this.#requests.seenRevision;
    const links = createGroupLinks(group, { ...options, seenRevision, wakeAt });
    this.#group = group;
    this.#clock = clock;
    this.#limits = limits;
    this.#outcomes = outcomes;
    this.links = links;
    // For `lineageOf`. With `isolatedDeclarations`, a class cannot declare this key.
    Object.assign(this, { [LINEAGE]: this.lineage });
    this.#sessions = new Sessions({
      ...options,
      send: (session, number, bytes, timeoutMs, onEnd) =>
        this.#requests.askInternally(
          session,
          number,
          { kind: "call", machine: SESSION_MACHINE, bytes },
          timeoutMs,
          onEnd,
        ),
      hasStandby: () => links.endpoints.hasStandby,
      report: () => links.endpoints.report(links.refusals, group),
      wakeAt,
    });
    this.#requests = new Requests({
      ...options,
      links,
      session: () => this.#sessions.sessionForCalls(),
      leaseTime: () => this.#sessions.leaseTime(),
      sessionEnded: (session) => this.#sessions.handleSessionEnd(session),
      settle: (session, number, settled) => this.#sessions.settle(session, number, settled),
      wakeAt,
    });
    links.endpoints.trackRevisions(group, seenRevision);
    links.endpoints.onRollback(() => this.#sessions.disown());
    links.endpoints.onClusterReplaced(() => this.#handleClusterReplaced());
    this.#watches = new Watches({
      group,
      clock,
      limits,
      links,
      seenRevision,
      noteRevision: (revision) => this.#requests.noteRevision(revision),
      wakeAt,
    });
  }

  call(machine: string, command: Uint8Array, options: CallOptions = {}): Promise<Reply> {
    const refusal = this.#findRefusal("call", machine, command);
    if (refusal !== null) return Promise.reject(refusal);
    this.#noteRequest();
    return this.#requests.ask(new CallContent(machine, command), options);
  }

  read(machine: string, query: Uint8Array, options: RevisionReadOptions = {}): Promise<Reply> {
    const refusal = this.#findRefusal("read", machine, query);
    if (refusal !== null) return Promise.reject(refusal);
    this.#noteRequest();
    const { level = "linearizable", at = 0, [NEEDED_REVISION]: neededRevision = 0 } = options;
    if (level === "session" && this.#watches.isAhead)
      return this.#watches.catchUp(this.read(machine, query, { ...options, level: "linearizable" }));
    return this.#requests.ask({ kind: "read", machine, bytes: query, level, at, neededRevision }, options);
  }

  watch(
    machine: string,
    request: (afterRevision: number) => Uint8Array,
    options: CallOptions = {},
  ): AsyncIterable<Reply> {
    return {
      [Symbol.asyncIterator]: () => {
        if (!this.#isClosed) return this.#watches.start(machine, request, options);
        return { next: () => Promise.reject(closedError(`The watch of "${machine}"`)) };
      },
    };
  }

  session(options: CallOptions = {}): Promise<SessionLease> {
    if (this.#isClosed) return Promise.reject(closedError("To open a session"));
    this.#noteRequest();
    return this.#sessions.waitForSession(options);
  }

  /** Later watches, and reads of level `session`, see this revision or a later one. */
  noteRevision(revision: number): void {
    this.#requests.noteRevision(revision);
  }

  /** Returns whether this object has sent the request, and the log may still know its outcome. */
  canSettle(request: RequestId): boolean {
    return this.#findSession(request) !== null;
  }

  async settle(request: RequestId, options: CallOptions = {}): Promise<Settled> {
    const what = `To settle request ${nameRequest(request)}`;
    const knownOutcome = this.#outcomes.findOutcome(request);
    if (knownOutcome instanceof QuorateError) throw knownOutcome;
    if (knownOutcome !== null) return knownOutcome;
    if (this.#isClosed) throw closedError(what);
    const session = this.#findSession(request);
    // The request belongs to an earlier session of this client. That session has ended, and the log
    // has deleted its results.
    if (session === null) return { outcome: "forgotten" };
    const { timeoutMs = this.#limits.timeoutMs, signal } = options;
    return new Promise((resolve, reject) => {
      const stopLimit = limitCall(this.#clock, timeoutMs, signal, (code, why) =>
        reject(
          waitError(
            code,
            `${what}: ${why}. The log is still being asked; ask again.`,
            this.links.endpoints.reportOutage(),
            {
              outcome: "unknown",
              request,
            },
          ),
        ),
      );
      this.#sessions.settle(session, request.number, (settlement) => {
        stopLimit();
        if (settlement === null) reject(closedError(what));
        else if (settlement instanceof QuorateError) reject(settlement);
        else resolve(settlement);
      });
    });
  }

  /**
   * Returns the session of a request; null if it ended, or if the request went to another group.
   */
  #findSession({ group = 1, session }: RequestId): Session | null {
    return group === this.#group ? this.#sessions.find(session) : null;
  }

  /** Whether a request or a watch waits for a connection. */
  get isWaiting(): boolean {
    return this.#requests.isWaiting || this.#watches.isWaiting;
  }

  /** Returns the place of this group among those that wait for a connection (see `Requests`). */
  sendingOrder(nowMs: number): number {
    return this.#requests.sendingOrder(nowMs);
  }

  /**
   * Does everything that is due: renews the session, ends requests past their deadlines, and sends
   * waiting requests. Returns the time at which this method must run again; Infinity if no run is
   * planned.
   */
  advance(nowMs: number): number {
    // Check the session each time. If the computer has slept, a renewal is due earlier than
    // planned.
    const renewalMs = this.#sessions.advance(nowMs);
    this.links.calls.advance();
    if (this.#dueMs <= nowMs || this.isWaiting) this.#dueMs = this.#advanceRequests(nowMs);
    return Math.min(renewalMs, this.#dueMs);
  }

  #advanceRequests(nowMs: number): number {
    this.#dueMs = Infinity;
    const deadlineMs = this.#requests.advance(nowMs);
    this.#watches.advance();
    const { refusals, replicas, calls } = this.links;
    const retryTimes = this.isWaiting ? [refusals.pausedToMs, replicas.nextUseMs(nowMs), ...calls.hedgeTimes] : [];
    // Requests that cannot be sent yet have scheduled another run for now. Ignore it, because they
    // can only be sent at one of these times, or when a connection opens.
    return Math.min(deadlineMs, ...[this.#dueMs, ...retryTimes].filter((atMs) => atMs > nowMs));
  }

  /**
   * Fails waiting requests and watches. Must be called when every endpoint refuses this client. Watches wait out a
   * later refusal, and so do reads without a time limit, by which followers reload.
   */
  failWaiting(): void {
    const { endpoints, refusals } = this.links;
    const { code, words, detail } = endpoints.report(refusals, this.#group);
    const createError = (what: string): QuorateError =>
      new QuorateError(code ?? "NO_REPLICA", `${what}. ${words}`, { outcome: "not-applied", detail });
    const watchError = createError("The watch found no replica");
    const mayPass = isLaterRefusal(watchError);
    this.#requests.failUnsent(mayPass);
    this.#sessions.rejectWaiters(createError("No session could be opened"));
    if (!mayPass) this.#watches.failWaiting(watchError);
  }

  /**
   * Ends all requests and watches of the user. Calls `done` once the log has closed the session.
   * Calls it immediately if the session expires by itself (see `endsWithClient`).
   */
  close(done: () => void): void {
    this.#isClosed = true;
    this.#requests.endAll("CLOSED", "was cut off: the client is closed");
    this.#watches.endAll(null);
    this.#sessions.close(done);
  }

  /** Ends the session and its calls because the page is left, unless the session holds nothing (see `endsWithClient`). */
  giveUpSession(): void {
    // A call that was made under a lock must not be sent when the page returns without that lock.
    if (this.#sessions.giveUp()) this.#requests.endCalls("was cut off: the page was left");
  }

  /** Fails the requests that the client itself has sent. `close` does not end them. */
  failAll(): void {
    this.#requests.failAll();
  }

  #noteRequest(): void {
    if (this.lineage.awaitsFirstRevision) this.lineage.noteFirstRevision();
    this.links.endpoints.reconsiderCluster();
  }

  #handleClusterReplaced(): void {
    this.lineage.handleReplacement();
    this.#requests.forgetRevisions();
    this.#sessions.disown();
    this.#watches.handleClusterReplaced();
  }

  #findRefusal(kind: "call" | "read", machine: string, bytes: Uint8Array): QuorateError | null {
    if (this.#isClosed) return closedError(describeRequest(kind, machine));
    return findSizeRefusal(kind, machine, bytes, this.#limits);
  }
}

/** Returns the error for a request to a closed client. `what` is the subject of its message. */
export function closedError(what: string): QuorateError {
  return new QuorateError("CLOSED", `${what}: the client is closed. Make a new one.`, { outcome: "not-applied" });
}
