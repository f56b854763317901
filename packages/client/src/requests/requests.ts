/**
 * All open calls and reads of a client in one group. It decides when each is sent, sent again, or ended.
 *
 * | state | the request | next |
 * | --- | --- | --- |
 * | `new` | has just been made | `sent`, `queued` or `pending` |
 * | `queued` | waits for capacity in the window of its lane. A call has no number here. | `sent`; a read, `pending` |
 * | `pending` | waits for a connection, a session or its backoff | `sent`; a call without a number, `queued` |
 * | `sent` | has one copy on a connection | `pending` if that copy is lost; after a refusal, see below |
 * | `refused` | was refused by the log of the main group, and waits for the calls behind it (`CallOrder`) | `queued`, at the front |
 * | `settling` | will not be sent again, but an earlier copy may be applied, so the log is asked | |
 * | `ended` | has given its caller a reply or an error. A deadline or a signal leads here from any state. | |
 *
 * A lost copy may still be applied, so the call keeps its number, and remembers the doubt (`mayBeApplied`). If a later
 * copy is refused, `judgeRefusal` decides:
 * - `resend` (`NO_LEADER`): a node cannot take it now. The call is sent again under its number, which the log applies once.
 * - `renumber` (`OVERLOADED` from the log): the log will never apply this number, which ends the doubt. The call is
 *   `queued` again; in the main group, it is `refused` first.
 * - `settle` (`DISK_FULL`): no node will take it, so the call ends as the log reports: with its reply, or with the refusal.
 * - `fail` (`SESSION_ENDED`): the refusal is its result. While there is doubt, the outcome is `unknown`.
 *
 * `Request.stage` is the separate record that `CallOrder` keeps of a call to the main group. Under load, most calls
 * and reads are in a `Run`. They are then `sent`, and become a `Request` only if they get anything but a reply.
 *
 * Invariants, besides those of `Request` and `CallOrder`:
 * - Only `#move` changes the state of a request, and the collections that mirror it.
 * - A number is released only once its outcome is known.
 * - A violation fails the request with `ASSERTION`. It never throws into the user's process.
 */
import { type Clock, type Code, IdMap, type LeaseTime, nameNodes, onAbort, QuorateError } from "@quorate/base";
import { findWorkPhase, IS_PATIENT, isUrgent, type PatientCallOptions, type Reply } from "@quorate/machine";
import type { ErrorFrame } from "../connections/dial.ts";
import type { Link } from "../connections/link.ts";
import { type NoAnswerReport, NO_REPORT } from "../connections/report.ts";
import type { ClientLimits } from "../limits.ts";
import { FINAL_CODES } from "../retry/final-codes.ts";
import { chooseLink, type GroupLinks } from "../routing/group-links.ts";
import { CallOrder } from "./call-order.ts";
import { CongestionWindow } from "./congestion-window.ts";
import { Deadlines } from "./deadlines.ts";
import { judgeRefusal } from "./judge-refusal.ts";
import { type OptionsWithOrigin, ORIGIN } from "./origin.ts";
import { RecentBytes, reduceBytes } from "./recent-bytes.ts";
import {
  chooseResponder,
  createFrame,
  deadlineOf,
  type Lane,
  type OnEnd,
  Request,
  type RequestContent,
  type RequestOwner,
  type RequestState,
} from "./request.ts";
import { overloadError, refusalError, requestError, timeoutError } from "./request-errors.ts";
import { RequestQueue } from "./request-queue.ts";
import { Run, RunCall, type RunOwner } from "./run.ts";
import type { Session } from "./session.ts";
import type { Settlement } from "./settlement.ts";

const TRANSITIONS: Readonly<Record<RequestState, readonly RequestState[]>> = {
  new: ["sent", "queued", "pending", "ended"],
  queued: ["sent", "pending", "ended"],
  pending: ["sent", "queued", "ended"],
  sent: ["ended", "pending", "queued", "refused", "settling"],
  refused: ["queued", "ended"],
  settling: ["ended"],
  ended: [],
};

/** The pauses of a call whose key is reserved. They stay short, because its claim holds up transactions. */
const RESERVED_PAUSES = { retryMsMin: 2, retryMsMax: 64 };

/** The reads that may be in flight before the first answer has shown what they cost. */
const FIRST_READS = 4_096;
/** Further urgent calls take turns with the other calls, under an origin of their own. */
const URGENT_CALLS_MAX = 256;
/** A patient call may keep its place in the window for long. It must leave one to the `release` that it waits for. */
const PATIENT_CALLS_MAX = 16;
const SURPLUS_URGENT = { key: Symbol("urgent") };

/** What `Requests` needs from the other parts of the client. */
export interface RequestsOptions {
  readonly group: number;
  readonly clock: Clock;
  readonly seed: number;
  readonly limits: ClientLimits;
  readonly links: GroupLinks;
  /**
   * Returns the session for new calls. Returns null while a session is being opened, or while the
   * current session may have expired.
   */
  session(): Session | null;
  leaseTime(): LeaseTime;
  /** Called when the log reports that the session has ended. */
  sessionEnded(session: Session): void;
  /** Asks the log for the outcome of a request. `settled` gets null if the client closes first. */
  settle(session: Session, number: number, settled: (settlement: Settlement | null) => void): void;
  /**
   * Schedules a run of `advance` at this time. If the time has already passed, `advance` runs at
   * the end of this turn of the event loop.
   */
  wakeAt(atMs: number): void;
}

export class Requests implements RequestOwner, RunOwner {
  readonly group: number;
  readonly #options: RequestsOptions;
  /** The requests, by their serial numbers. */
  readonly #unfinished = new IdMap<Request>();
  #lastSerial = 0;
  readonly #callQueue: RequestQueue<Request>;
  readonly #order = new CallOrder<Request>(
    () => this.#options.wakeAt(0),
    (link) => this.#passesOn(link),
  );
  /** The runs that have open calls, by their serial numbers. */
  readonly #runs = new IdMap<Run>();
  /** The runs that further calls and reads of this turn may join. */
  #runOfCalls: Run | null = null;
  #runOfReads: Run | null = null;
  #awaitsEndOfTurn = false;
  /** The requests of the lane `call` in the state `sent`, and the open calls of runs. */
  #sentCalls = 0;
  /** How many results the log keeps. It limits new calls. */
  readonly #logWindow = new CongestionWindow();
  /**
   * How many calls a node takes. It limits retries too. Only the main group shrinks it: elsewhere a refusal may concern one
   * room, and does not hit the calls behind it.
   */
  readonly #nodeWindow = new CongestionWindow();
  /** Reads that any replica may answer must not wait for a group without a leader. */
  readonly #readQueues = new Map<"leader" | "any", RequestQueue<Request>>();
  #queuedReads = 0;
  /** The requests in the state `pending`, by their serial numbers. */
  readonly #pending = new IdMap<Request>();
  /** The bytes of all calls and reads that were recently sent, including retries. */
  readonly #recentBytes = new RecentBytes();
  /** The urgent calls of the user that have passed the queue, and have not ended. */
  readonly #urgentCalls = new Set<Request>();
  /** Each frees the tickets, and the place in the order, of an abandoned call whose `settle` has no answer yet. */
  readonly #keptPlaces = new Set<() => void>();
  #isClosed = false;
  /** One timer serves all requests. */
  readonly #deadlines = new Deadlines(this.#unfinished);
  #seenRevision = 0;

  constructor(options: RequestsOptions) {
    this.#options = options;
    this.group = options.group;
    const { windowMax, timeoutMs } = options.limits;
    this.#callQueue = new RequestQueue(options.clock, { firstCount: windowMax, defaultTimeoutMs: timeoutMs });
    if (this.group === 1) options.links.endpoints.onClosed((link) => this.#order.noteClosed(link));
  }

  leaseTime(): LeaseTime {
    return this.#options.leaseTime();
  }

  #passesOn(link: Link): boolean {
    return this.#options.links.calls.passesOn(link);
  }

  /** The highest revision that this client has received in a reply or a watch event. */
  get seenRevision(): number {
    return this.#seenRevision;
  }

  /**
   * Records a revision from a reply or a watch event. Later reads of level `session` must not
   * return an older state.
   */
  noteRevision(revision: number): void {
    if (revision > this.#seenRevision) this.#seenRevision = revision;
  }

  /** Must be called when the client continues in another cluster, whose revisions may be lower. */
  forgetRevisions(): void {
    this.#seenRevision = 0;
  }

  /** Whether any request waits to be sent. */
  get isWaiting(): boolean {
    return this.#waitingCount() > 0;
  }

  #waitingCount(): number {
    return this.#pending.size + this.#callQueue.size + this.#queuedReads;
  }

  /**
   * Returns a number that orders the groups which wait for the same connection. The group with the
   * lowest number may send first. This is a group that has recently sent little, and whose next call
   * is small or has waited for long.
   */
  sendingOrder(nowMs: number): number {
    const next = this.#callQueue.first;
    const nextBytes = next === undefined ? 0 : reduceBytes(next.content.bytes.length, nowMs - next.startedMs);
    return this.#recentBytes.reduce(nowMs) + nextBytes;
  }

  /** Starts a call or read of the user. */
  ask(content: RequestContent, options: OptionsWithOrigin): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const run = content.kind === "call" ? this.#runOfCalls : this.#runOfReads;
      if (run === null || !this.#sendInRun(run, content, options, resolve, reject))
        this.#start(content, options, settling(resolve, reject));
    });
  }

  /**
   * Sends a session command under the given request number. The limit on open calls does not apply
   * to session commands.
   */
  askInternally(
    session: Session | null,
    number: number,
    content: RequestContent,
    timeoutMs: number,
    onEnd: OnEnd,
  ): Request {
    const request = new Request(this, content, this.#options.clock.nowMs(), timeoutMs, "session", onEnd);
    request.session = session;
    request.number = number;
    this.#addRequest(request);
    this.#sendSoon(request);
    return request;
  }

  /**
   * Sends the waiting requests and fails those past their deadline. Returns the time at which this
   * method must run again; Infinity if no run is planned.
   */
  advance(nowMs: number): number {
    if (nowMs >= this.#deadlines.nextMs) this.#expire(nowMs);
    let nextMs = this.#deadlines.nextMs;
    let isRetryHeld = false;
    for (const request of this.#pending.values()) {
      // An earlier request of this loop may have ended a session, and with it this one.
      if (request.state !== "pending" || (isRetryHeld && request.stage === "to-retry")) continue;
      if (request.notBeforeMs > nowMs) nextMs = Math.min(nextMs, request.notBeforeMs);
      else this.#trySend(request);
      if (request.stage === "to-retry") isRetryHeld = true;
    }
    this.#requeueRefused();
    this.#sendCalls();
    if (this.#queuedReads > 0) for (const queue of this.#readQueues.values()) this.#sendReads(queue);
    return nextMs;
  }

  /** Fails all calls and reads of the user. The capacity that they free is not used. */
  endAll(code: "CLOSED", why: string): void {
    this.#isClosed = true;
    this.#detachAll();
    for (const request of this.#unfinished.values()) if (request.lane !== "session") this.#abandon(request, code, why);
  }

  /** Fails the calls of the user, whose session the client has given up. */
  endCalls(why: string): void {
    this.#detachAll();
    for (const request of this.#unfinished.values())
      if (request.lane !== "session" && request.content.kind === "call") this.#abandon(request, "SESSION_ENDED", why);
  }

  /** Fails all requests, including session commands. */
  failAll(): void {
    this.#detachAll();
    for (const request of this.#unfinished.values())
      this.#abandon(request, "CLOSED", "was cut off: the client is closed");
  }

  /**
   * Fails the user's requests that cannot have been applied, and those that open a session. Called
   * when every endpoint refuses this client. If nothing waits afterwards, the process can end.
   */
  failUnsent(keepsUnlimitedReads: boolean = false): void {
    for (const request of this.#unfinished.values()) {
      if (keepsUnlimitedReads && request.content.kind === "read" && request.deadlineMs === Infinity) continue;
      const mustWait = request.lane === "session" ? request.session !== null : request.mayBeApplied;
      if (request.link !== null || mustWait || request.state === "ended") continue;
      const { code, words, detail } = this.#report();
      this.#finish(
        request,
        requestError(request, code ?? "NO_REPLICA", "was not sent", {
          outcome: "not-applied",
          explanation: words,
          detail,
        }),
        null,
      );
    }
  }

  answered(request: Request, link: Link, reply: Reply): void {
    if (request.shortcut === "taken" && this.#isTooOld(request, link, reply)) return this.lost(request);
    this.#noteAnswerFrom(link, request.content);
    // It may have waited for disk space, which counts as no refusal.
    if (request.lane === "session") this.#options.links.refusals.end(link);
    this.noteRevision(reply.revision);
    if (request.lane === "call") this.#notePassed(request.aheadCount);
    this.#finish(request, null, reply);
  }

  #noteAnswerFrom(link: Link, content: RequestContent): void {
    const { calls, replicas } = this.#options.links;
    if (chooseResponder(content) === "leader") calls.handleReply(link);
    replicas.handleAnswer(link);
  }

  #notePassed(aheadCount: number): void {
    this.#nodeWindow.notePassed(aheadCount);
    this.#logWindow.notePassed(aheadCount);
  }

  refused(request: Request, link: Link, frame: ErrorFrame): void {
    if (request.shortcut === "taken") {
      // Even a final refusal may be due to lag, for example just after a deploy.
      if (!FINAL_CODES.has(frame.code as Code)) this.#options.links.nearest.avoid(link);
      return this.lost(request);
    }
    const { session } = request;
    if (frame.settled && frame.code === "SESSION_ENDED" && session !== null) this.#options.sessionEnded(session);
    // The end of the session may have fired the signal of this request.
    if (request.state === "ended") return;
    if (!frame.settled && request.place !== null) request.place.isRepeated = true;
    const { lane, mayBeApplied } = request;
    if (frame.settled && lane === "call") this.#nodeWindow.notePassed(request.aheadCount);
    switch (judgeRefusal({ isInternal: lane === "session", hasSession: session !== null, mayBeApplied }, frame)) {
      case "resend":
        return this.#resend(request, link, frame);
      case "renumber":
        return this.#renumber(request, link, frame);
      case "settle":
        return this.#settle(request, refusalError(request, frame));
      case "fail":
        if (frame.settled) this.#options.links.calls.handleReply(link);
        return this.#finish(request, refusalError(request, frame), null);
    }
  }

  lost(request: Request): void {
    if (request.shortcut === "taken") request.shortcut = "failed";
    if (request.place !== null) request.place.isRepeated = true;
    this.#order.noteRetry(request);
    this.#move(request, "pending");
    this.#options.wakeAt(0);
  }

  /** Returns false, and fails the request, if it must not take this step. */
  #move(request: Request, to: RequestState): boolean {
    const from = request.state;
    if (!TRANSITIONS[from].includes(to)) return this.#failBroken(request, `it went from "${from}" to "${to}"`);
    request.state = to;
    if (from === "sent") this.#closeRuns();
    if (from === "pending") this.#pending.delete(request.serial);
    if (to === "pending") this.#pending.set(request.serial, request);
    if (from === "queued" && request.lane === "read") this.#queuedReads -= 1;
    if (to === "queued" && request.lane === "read") this.#queuedReads += 1;
    if (to === "sent" && request.lane === "call") request.aheadCount = this.#sentCalls++;
    if (from === "sent" && request.lane === "call") this.#endFlight();
    if (to === "ended") this.#unfinished.delete(request.serial);
    return true;
  }

  #endFlight(): void {
    this.#sentCalls -= 1;
    // They may be waiting for the window.
    if (this.#order.hasRetries) this.#options.wakeAt(0);
  }

  #failBroken(request: Request, what: string): false {
    if (request.state === "ended") return false;
    const { session, number } = request;
    const why = `met a bug in this client: ${what}`;
    this.#finish(
      request,
      requestError(request, "ASSERTION", why, { outcome: "unknown", explanation: "Please report it." }),
      null,
    );
    // Its number would otherwise hold back the window of the session.
    if (session !== null) this.#options.settle(session, number, () => undefined);
    return false;
  }

  // ── starting ──

  #start(content: RequestContent, options: OptionsWithOrigin & PatientCallOptions, onEnd: OnEnd): void {
    const { clock, limits } = this.#options;
    const { timeoutMs = limits.timeoutMs, signal } = options;
    const mayOvertake = content.kind === "call" && isUrgent(content.machine, content.bytes);
    const responder = chooseResponder(content);
    let lane: Lane = content.kind;
    if (mayOvertake) lane = "urgent";
    else if (typeof responder === "number") lane = "at-node";
    const request = new Request(this, content, clock.nowMs(), timeoutMs, lane, onEnd);
    if (signal?.aborted === true) {
      const why = "was not sent: its signal had fired before";
      return onEnd(requestError(request, "ABORTED", why, { outcome: "not-applied" }), null);
    }
    if (this.#waitingCount() >= (mayOvertake ? 2 : 1) * limits.waitingMax && request.work !== "ends") {
      const why = `was not sent: ${limits.waitingMax} others wait in this client`;
      return onEnd(requestError(request, "OVERLOADED", why, { outcome: "not-applied" }), null);
    }
    if (signal !== undefined) request.stopListening = onAbort(signal, () => this.#abort(request));
    this.#addRequest(request);
    request.origin = options[ORIGIN];
    request.isPatient = options[IS_PATIENT] === true;
    if (lane === "call") this.#startCall(request, request.startedMs);
    else if (lane === "read") this.#startRead(request, responder as "leader" | "any");
    else this.#sendSoon(request);
  }

  #abort(request: Request): void {
    this.#abandon(request, "ABORTED", "was given up: its signal fired");
  }

  #startCall(request: Request, nowMs: number): void {
    const mayPass = this.#callQueue.join(request);
    const session = mayPass ? this.#options.session() : null;
    const link = session === null ? null : this.#chooseLinkForNewCall(session);
    if (link === null) {
      this.#enqueue(request, this.#callQueue);
      return this.#sendCalls();
    }
    this.#sendNewCall(request, session!, link, nowMs);
    if (this.#sentCalls > 1 && !request.isPatient) this.#runOfCalls = this.#openRun(request);
  }

  #startRead(request: Request, responder: "leader" | "any"): void {
    let queue = this.#readQueues.get(responder);
    if (queue === undefined) {
      queue = new RequestQueue(this.#options.clock, { firstCount: FIRST_READS });
      this.#readQueues.set(responder, queue);
    }
    if (!queue.join(request)) {
      this.#enqueue(request, queue);
      return this.#sendReads(queue);
    }
    this.#sendNewRead(request, queue, request.startedMs);
    const isAlone = this.#unfinished.size + this.#runs.size <= 1;
    if (!isAlone && request.shortcut === "untried") this.#runOfReads = this.#openRun(request);
  }

  #enqueue(request: Request, queue: RequestQueue<Request>): void {
    if (this.#move(request, "queued")) queue.add(request);
  }

  #addRequest(request: Request): void {
    request.serial = this.#nextSerial(request.deadlineMs);
    this.#unfinished.set(request.serial, request);
  }

  #nextSerial(deadlineMs: number): number {
    this.#lastSerial += 1;
    if (this.#deadlines.add(this.#lastSerial, deadlineMs)) this.#options.wakeAt(deadlineMs);
    return this.#lastSerial;
  }

  // ── runs ──

  /** Returns null unless `first` is on its way. */
  #openRun(first: Request): Run | null {
    if (first.state !== "sent") return null;
    if (!this.#awaitsEndOfTurn) this.#options.clock.endOfTurn(this.#endTurn);
    this.#awaitsEndOfTurn = true;
    return new Run(this, first);
  }

  readonly #endTurn = (): void => {
    this.#awaitsEndOfTurn = false;
    this.#closeRuns();
  };

  #closeRuns(): void {
    this.#runOfCalls = null;
    this.#runOfReads = null;
  }

  /** Returns false, and changes nothing, if the call or read needs a `Request`. */
  #sendInRun(
    run: Run,
    content: RequestContent,
    options: OptionsWithOrigin & PatientCallOptions,
    resolve: (reply: Reply) => void,
    reject: (error: unknown) => void,
  ): boolean {
    const { clock, limits } = this.#options;
    const { timeoutMs = limits.timeoutMs, signal, [ORIGIN]: origin } = options;
    const { session, link, queue, ticket } = run;
    const { machine, bytes } = content;
    if (signal?.aborted === true || this.#waitingCount() >= limits.waitingMax || !run.mayTake(content)) return false;
    if (session !== null && (!this.#hasCapacity(session) || isUrgent(machine, bytes))) return false;
    if (options[IS_PATIENT] === true && this.#sentCalls < PATIENT_CALLS_MAX) return false;
    if (!queue.mayShare(ticket, timeoutMs, origin) || (run.openCount === 0 && !this.#beginRun(run))) return false;
    const call = new RunCall(run, content, clock.nowMs(), timeoutMs, origin, resolve, reject);
    call.serial = this.#nextSerial(deadlineOf(call.startedMs, timeoutMs));
    if (session !== null) {
      call.number = session.nextNumber();
      call.aheadCount = this.#sentCalls++;
    }
    if (signal !== undefined) call.stopListening = onAbort(signal, () => this.#abort(call.detach()));
    run.calls.push(call);
    run.openCount += 1;
    queue.share(ticket, call, session === null ? undefined : findWorkPhase(machine, bytes));
    this.#recentBytes.add(bytes.length);
    const { group } = this;
    call.frameId = link.ask(
      (id) => createFrame(content, id, group, run.passOn, session, call.number, this.#seenRevision),
      call,
    );
    return true;
  }

  #beginRun(run: Run): boolean {
    if (run.first.stage !== null && !this.#order.noteSent(run, run.link)) return false;
    this.#runs.set(run.serial, run);
    return true;
  }

  answeredInRun(call: RunCall, reply: Reply): void {
    const { run } = call;
    const { session, queue } = run;
    if (run.openCount === run.calls.length) this.#noteAnswerFrom(run.link, call.content);
    this.noteRevision(reply.revision);
    if (session !== null) {
      this.#notePassed(call.aheadCount);
      this.#endFlight();
      if (run.stage !== null) this.#order.noteApplied(call.serial, reply.revision);
      session.markFinished(call.number);
    }
    queue.returnTicket(run.ticket, "answered");
    this.#leaveRun(call);
    call.stopListening?.();
    call.resolve(reply);
    this.#useCapacity(queue);
  }

  detach(call: RunCall): Request {
    this.#options.clock.reached?.("run-detached");
    const { run, content } = call;
    const onEnd = settling(call.resolve, call.reject);
    const request = new Request(this, content, call.startedMs, call.timeoutMs, content.kind, onEnd);
    request.serial = call.serial;
    request.session = run.session;
    request.number = call.number;
    request.origin = call.origin;
    request.stopListening = call.stopListening;
    this.#unfinished.set(request.serial, request);
    this.#move(request, "sent");
    // The call was counted when it joined the run.
    if (request.lane === "call") this.#sentCalls -= 1;
    request.aheadCount = call.aheadCount;
    request.noteSent(run.link, run.passOn, call.frameId);
    run.queue.adopt(request, run.ticket);
    if (run.stage !== null) this.#order.noteDetached(request);
    this.#leaveRun(call);
    return request;
  }

  #leaveRun(call: RunCall): void {
    const { run } = call;
    this.#closeRuns();
    call.isOpen = false;
    if (--run.openCount > 0) return;
    this.#order.remove(run);
    this.#runs.delete(run.serial);
  }

  /** Must be called before a pass over all requests. */
  #detachAll(): void {
    for (const run of this.#runs.values()) for (const call of run.calls) if (call.isOpen) call.detach();
  }

  // ── sending ──

  #sendCalls(): void {
    while (this.#callQueue.size > 0) {
      const session = this.#options.session();
      if (session === null) return this.#retryAfterPause();
      const link = this.#chooseLinkForNewCall(session);
      if (link === null) return;
      const nowMs = this.#options.clock.nowMs();
      const request = this.#takeNext(this.#callQueue, nowMs);
      if (request === undefined) return;
      if (this.#callQueue.mustShed(request, nowMs)) this.#shed(request);
      else this.#sendNewCall(request, session, link, nowMs);
    }
  }

  #sendReads(queue: RequestQueue<Request>): void {
    while (queue.size > 0) {
      const nowMs = this.#options.clock.nowMs();
      const request = this.#takeNext(queue, nowMs);
      if (request === undefined) return;
      if (queue.mustShed(request, nowMs)) this.#shed(request);
      else this.#sendNewRead(request, queue, nowMs);
    }
  }

  #takeNext(queue: RequestQueue<Request>, nowMs: number): Request | undefined {
    const request = queue.take(nowMs);
    if (request === undefined && queue.probeAtMs > nowMs) this.#options.wakeAt(queue.probeAtMs);
    return request;
  }

  /** Returns null if no call can be sent now. The next attempt is then planned. */
  #chooseLinkForNewCall(session: Session): Link | null {
    // The next reply frees a number, and capacity in the windows.
    if (!this.#hasCapacity(session)) return null;
    const link = this.#options.links.calls.choose();
    if (link === null) this.#retryAfterPause();
    else if (link.isFull) this.#waitForTurn(link);
    else if (!awaitsClusterId(session, link) && this.#order.mayStart(link, session)) return link;
    return null;
  }

  #hasCapacity(session: Session): boolean {
    return session.canStartCall && this.#logWindow.admits(this.#sentCalls) && this.#nodeWindow.admits(this.#sentCalls);
  }

  #sendNewCall(request: Request, session: Session, link: Link, nowMs: number): void {
    request.session = session;
    request.number = session.nextNumber();
    this.#callQueue.noteSent(request, nowMs);
    request.isPatient &&= this.#sentCalls < PATIENT_CALLS_MAX && this.#callQueue.hasCapacity;
    this.#send(request, link);
  }

  #sendNewRead(request: Request, queue: RequestQueue<Request>, nowMs: number): void {
    queue.noteSent(request, nowMs);
    this.#sendSoon(request);
    if (request.state === "pending") request.place!.isRepeated = true;
  }

  /** Sends a request that no window holds back; now, if possible. */
  #sendSoon(request: Request): void {
    if (this.#move(request, "pending")) this.#trySend(request);
  }

  /** Unlike `#finish`, it does not go on to send others, which would nest once for each request of a backlog. */
  #shed(request: Request): void {
    if (!this.#move(request, "ended")) return;
    request.place!.queue.leave(request, false);
    request.end(overloadError(request, this.group), null);
  }

  #send(request: Request, link: Link): void {
    if (!this.#move(request, "sent")) return;
    const isOrdered = this.group === 1 && request.lane === "call";
    if (isOrdered && !this.#order.noteSent(request, link))
      return void this.#failBroken(request, "it would overtake an earlier call");
    const clusterId = request.session?.clusterId ?? 0;
    if (clusterId !== 0 && clusterId !== (link.clusterId ?? clusterId)) return this.#refuseOtherCluster(request, link);
    this.#recentBytes.add(request.content.bytes.length);
    request.send(link, isOrdered ? this.#order.passOn : this.#passesOn(link), this.#seenRevision);
  }

  /**
   * A cluster that has begun anew gives the ids of old sessions to other clients. It would apply the request in
   * their session, or answer with their result. So the client refuses the request in place of the node.
   */
  #refuseOtherCluster(request: Request, link: Link): void {
    const hasCluster = link.clusterId !== 0;
    // The answer names the cluster, once the node has one.
    if (!hasCluster) link.ping();
    const refusal = {
      kind: "error",
      id: 0,
      code: hasCluster ? "SESSION_ENDED" : "NOT_FORMED",
      reason: null,
      outcome: "not-applied",
      settled: hasCluster,
      message: `node ${link.node} ${hasCluster ? "belongs to another cluster than the session" : "does not serve yet"}`,
      leader: 0,
    } as const;
    request.received(refusal, link);
  }

  /** Tries again soon, because too many bytes still wait to be sent at `link`. */
  #waitForTurn(link: Link): void {
    const { clock, limits, wakeAt } = this.#options;
    link.isAwaited = true;
    wakeAt(clock.nowMs() + limits.retryMsMin);
  }

  /** Tries to send calls again after the pause; at the end of this turn if there is none. */
  #retryAfterPause(): void {
    this.#options.wakeAt(this.#options.links.refusals.pausedToMs);
  }

  #trySend(request: Request): void {
    const { links, wakeAt } = this.#options;
    const { endpoints } = links;
    if (request.number === 0 && request.lane === "urgent") return this.#trySendUrgent(request);
    if (request.number === 0 && request.lane === "call") return this.#enqueue(request, this.#callQueue);
    const responder = chooseResponder(request.content);
    const link = chooseLink(links, responder);
    if (link === null) {
      const others = typeof responder === "number" ? endpoints.listNodesUnlessIncludes(responder) : null;
      if (others === null) return responder === "leader" ? this.#retryAfterPause() : wakeAt(0);
      const why = `asked for node ${responder}, but the cluster only has ${nameNodes(others)}`;
      return this.#finish(request, requestError(request, "NO_REPLICA", why, { outcome: "not-applied" }), null);
    }
    if (responder === "any" && this.#tryShortcut(request, link)) return;
    const mayOvertake = request.lane === "urgent" || request.lane === "session";
    if (link.isFull && !mayOvertake) return this.#waitForTurn(link);
    if (request.session === null ? endpoints.awaitsCluster(link, false) : awaitsClusterId(request.session, link))
      return;
    if (request.stage === "to-retry" && !(this.#order.mayRetry(link) && this.#nodeWindow.admits(this.#sentCalls)))
      return;
    this.#send(request, link);
  }

  /** Numbers an urgent call of the user. Unless there are too many, it waits for no other call. */
  #trySendUrgent(request: Request): void {
    const session = this.#options.session();
    this.#urgentCalls.delete(request);
    if (this.#urgentCalls.size >= URGENT_CALLS_MAX || session?.canStartUrgentCall === false) {
      request.lane = "call";
      request.origin = SURPLUS_URGENT;
      return this.#startCall(request, this.#options.clock.nowMs());
    }
    const link = session === null ? null : this.#options.links.calls.choose();
    if (session === null || link === null) return this.#retryAfterPause();
    if (awaitsClusterId(session, link)) return;
    this.#urgentCalls.add(request);
    request.session = session;
    request.number = session.nextNumber();
    this.#send(request, link);
  }

  /** Returns whether the request is a stale read, and was sent to a better replica than `usual`. */
  #tryShortcut(request: Request, usual: Link): boolean {
    const { content, shortcut } = request;
    if (content.kind !== "read" || content.level !== "stale" || shortcut !== "untried") return false;
    const link = this.#options.links.nearest.choose(usual);
    if (link === usual) return false;
    request.shortcut = "taken";
    this.#send(request, link);
    return true;
  }

  #isTooOld({ content }: Request, link: Link, { revision }: Reply): boolean {
    const { nearest } = this.#options.links;
    const isFarBehind = revision < nearest.findDueRevision(this.#seenRevision);
    if (isFarBehind) nearest.avoid(link);
    return isFarBehind || (content.kind === "read" && revision < content.neededRevision);
  }

  // ── after a refusal ──

  #resend(request: Request, link: Link, frame: ErrorFrame): void {
    const { clock, limits, links, seed } = this.#options;
    const responder = chooseResponder(request.content);
    const waitsForSpace = frame.code === "DISK_FULL";
    if (frame.code === "OVERLOADED" && request.stage === "in-flight") this.#nodeWindow.noteRefused(request.aheadCount);
    if (responder === "any") links.replicas.avoid(link, frame.message);
    else if (responder === "leader" && frame.code === "OVERLOADED") links.refusals.pauseAt(link, frame);
    else if (waitsForSpace) this.#waitForSpace(request, link, frame);
    else if (responder === "leader") links.calls.handleRefusal(link, frame);
    if (request.content.kind === "read" || waitsForSpace) request.pauseAfterRefusal(clock.nowMs(), limits, seed);
    this.lost(request);
  }

  /** A session command may be applied twice. So it gives up its number if that holds back the window. */
  #waitForSpace(request: Request, link: Link, frame: ErrorFrame): void {
    this.#options.links.refusals.noteFullDisk(link, frame);
    // Otherwise the calls that would free space could wait behind those that were abandoned.
    for (const freePlace of this.#keptPlaces) freePlace();
    const { session, number } = request;
    if (session === null) return;
    session.lacksSpace = true;
    if (number !== session.releasedTo + 1) return;
    session.markFinished(number);
    request.number = session.nextNumber();
  }

  #renumber(request: Request, link: Link, frame: ErrorFrame): void {
    const { clock, limits, links, seed, wakeAt } = this.#options;
    const isOverload = frame.code === "OVERLOADED";
    request.isOutcomeUnknown = false;
    if (request.lane === "call") this.#callQueue.returnTickets(request.place!, "repeated");
    wakeAt(0);
    if (frame.reason === "key-reserved") {
      // Only this call waits.
      links.calls.handleReply(link);
      request.pauseAfterRefusal(clock.nowMs(), { ...limits, ...RESERVED_PAUSES }, seed);
      this.#order.remove(request);
      request.releaseNumber();
      return void this.#move(request, "pending");
    }
    if (isOverload) this.#slowDown(request, link, frame);
    if (request.stage === "in-flight") {
      if (this.#move(request, "refused")) this.#order.noteRefusalByLog(request);
      return this.#requeueRefused();
    }
    request.releaseNumber();
    if (request.lane === "call") this.#enqueue(request, this.#callQueue);
    else this.#move(request, "pending");
  }

  /** Reacts to an `OVERLOADED` from the log. */
  #slowDown(request: Request, link: Link, frame: ErrorFrame): void {
    const { calls, refusals } = this.#options.links;
    if (this.group === 1) request.session?.awaitRelease();
    // The log must refuse each retry behind a refusal before any call can pass. That is progress, which a backoff would delay.
    if (this.#order.hasRefusals && request.place?.isRepeated === true) return calls.handleReply(link);
    if (request.lane === "call") this.#logWindow.noteRefused(request.aheadCount);
    refusals.pauseAt(link, frame);
  }

  /** Once the pipeline has drained, the calls that the log has refused get their places back. */
  #requeueRefused(): void {
    const calls = this.#order.takeRefused();
    for (let index = calls.length - 1; index >= 0; index--) {
      const request = calls[index]!;
      request.releaseNumber();
      if (this.#move(request, "queued")) this.#callQueue.addFirst(request);
    }
  }

  /** @param refusal - the error if no copy was applied. */
  #settle(request: Request, refusal: QuorateError): void {
    if (!this.#move(request, "settling")) return;
    // On a full disk, the answer may have to wait for a later call that frees space.
    this.#order.letOthersPass(request);
    this.#options.wakeAt(0);
    this.#options.settle(request.session!, request.number, (settled) => {
      if (request.state === "ended") return;
      if (settled === null) this.#abandon(request, "CLOSED", "was cut off: the client is closed");
      else if (settled instanceof QuorateError) this.#finish(request, settled, null);
      else if (settled.outcome === "not-applied") this.#finish(request, refusal, null);
      else if (settled.outcome === "forgotten")
        this.#abandon(request, "SESSION_ENDED", "has an outcome that nobody knows any more: its session has ended");
      else if (!this.#order.wasOvertaken(request, settled.reply.revision)) this.#finish(request, null, settled.reply);
      else
        this.#finish(
          request,
          requestError(request, refusal.code, "was overtaken by a later call", { outcome: "unknown" }),
          null,
        );
    });
  }

  // ── ending ──

  #report(): NoAnswerReport {
    const { endpoints, refusals } = this.#options.links;
    return endpoints.report(refusals, this.group);
  }

  #expire(nowMs: number): void {
    this.#detachAll();
    for (const request of this.#deadlines.takeDue(nowMs)) {
      const isCrowdedOut = request.place?.queue.noteExpiry(request, nowMs) === true;
      if (!isCrowdedOut) this.#abandon(request, "DEADLINE", `had no answer within ${request.timeoutMs} ms`);
      else if (request.work !== "ends") this.#finish(request, overloadError(request, this.group), null);
      else {
        request.deadlineMs = nowMs + request.timeoutMs;
        this.#deadlines.postpone(request);
      }
    }
  }

  /**
   * Fails a request at its deadline, when it is aborted, or when the client closes. The outcome is
   * unknown only if a copy may have reached the log (rule 24).
   */
  #abandon(request: Request, code: "DEADLINE" | "ABORTED" | "CLOSED" | "SESSION_ENDED", why: string): void {
    // The end of an earlier request in the caller's loop may have ended this one.
    if (request.state === "ended") return;
    const { session, number, link, content } = request;
    if (chooseResponder(content) === "any" && link !== null) this.#options.links.replicas.preferOthers(link);
    if (request.shortcut === "taken" && link !== null) this.#options.links.nearest.avoid(link);
    const outcome = request.mayBeApplied ? "unknown" : "not-applied";
    const { words, detail } = code === "ABORTED" ? this.#options.links.endpoints.reportOutage() : NO_REPORT;
    const error =
      code === "DEADLINE"
        ? timeoutError(request, outcome, why, this.#report())
        : requestError(request, code, why, { outcome, explanation: words, detail });
    const canAskForOutcome = code === "DEADLINE" || code === "ABORTED";
    if (outcome !== "unknown" || session === null || !canAskForOutcome) return this.#finish(request, error, null);
    // Otherwise, each timeout would free capacity for a further call, and add a `settle` to the load.
    const freePlace = request.lane === "call" ? this.#keepPlace(request) : (): void => undefined;
    this.#finish(request, error, null);
    this.#options.settle(session, number, freePlace);
  }

  #keepPlace(request: Request): () => void {
    const returnTickets = this.#callQueue.keepTickets(request.place!);
    const endFlight = this.#order.keepInFlight(request, request.isOutcomeUnknown);
    const freePlace = (): void => {
      this.#keptPlaces.delete(freePlace);
      returnTickets();
      endFlight();
      if (this.#callQueue.size > 0) this.#options.wakeAt(0);
    };
    this.#keptPlaces.add(freePlace);
    return freePlace;
  }

  /**
   * Ends a request. If its outcome is unknown, does not mark its number as finished: the log must
   * keep the result until the client has asked for the outcome.
   */
  #finish(request: Request, error: QuorateError | null, reply: Reply | null): void {
    if (!this.#move(request, "ended")) return;
    // The reply to a patient call may have a later revision than the call, so assume the earliest.
    if (reply !== null && request.stage !== null)
      this.#order.noteApplied(request.serial, request.isPatient ? 0 : reply.revision);
    this.#order.remove(request);
    if (request.number > 0 && error?.outcome !== "unknown") request.session?.markFinished(request.number);
    const queue = request.place?.queue;
    queue?.leave(request, request.link === null);
    if (request.lane === "urgent") this.#urgentCalls.delete(request);
    request.end(error, reply);
    this.#useCapacity(queue);
  }

  /** @param queue - that of a request that has ended, if it had one. */
  #useCapacity(queue: RequestQueue<Request> | undefined): void {
    // The next burst may have smaller results, or find the node idle.
    if (this.#unfinished.size === 0 && this.#runs.size === 0) {
      this.#logWindow.reset();
      this.#nodeWindow.reset();
    }
    if (this.#isClosed) return;
    if (this.#callQueue.size > 0) this.#sendCalls();
    if (this.#queuedReads > 0 && queue !== undefined && queue !== this.#callQueue) this.#sendReads(queue);
  }
}

function settling(resolve: (reply: Reply) => void, reject: (error: unknown) => void): OnEnd {
  return (error, reply) => (error === null ? resolve(reply!) : reject(error));
}

/** Whether the requests of `session` must wait until the node at `link` has named its cluster. */
function awaitsClusterId({ clusterId }: Session, link: Link): boolean {
  return clusterId !== 0 && link.clusterId === null && !link.requireIntroduction();
}
