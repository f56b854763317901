import {
  type Clock,
  type Code,
  IdMap,
  type LeaseTime,
  nameNodes,
  onAbort,
  QuorateError,
  readReason,
} from "@quorate/base";
import { isUrgent, reasonInMessage, refusedError, type Reply } from "@quorate/machine";
import type { ErrorFrame } from "../connections/dial.ts";
import { CallOrder } from "./call-order.ts";
import { FINAL_CODES, parseCode } from "../retry/final-codes.ts";
import { chooseLink, type GroupLinks } from "../routing/group-links.ts";
import type { ClientLimits } from "../limits.ts";
import type { Link } from "../connections/link.ts";
import type { NoAnswerReport } from "../connections/report.ts";
import { type OptionsWithOrigin, ORIGIN } from "./origin.ts";
import {
  chooseResponder,
  type OnEnd,
  Request,
  type RequestContent,
  requestError,
  type RequestOwner,
  timeoutError,
} from "./request.ts";
import { type Place, RequestQueue } from "./request-queue.ts";
import type { Session } from "./session.ts";
import type { Settlement } from "./settlement.ts";

/** The pauses of a call whose key is reserved. They stay short, because its claim holds up transactions. */
const RESERVED_PAUSES = { retryMsMin: 2, retryMsMax: 64 };

/** The reads that may be in flight before the first answer has shown what they cost. */
const FIRST_READS = 4_096;
/** Further urgent calls take turns with the other calls, under an origin of their own. */
const URGENT_CALLS_MAX = 256;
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

/**
 * All open calls and reads of a client in one group: those that wait to be sent, and those that
 * wait for a reply. One timer serves them all; it is set to the nearest deadline.
 */
export class Requests implements RequestOwner {
  readonly group: number;
  readonly #options: RequestsOptions;
  /** The requests, by their serial numbers. */
  readonly #unfinished = new IdMap<Request>();
  #lastSerial = 0;
  /** Calls that wait for a request number. */
  readonly #unnumbered: RequestQueue<Request>;
  readonly #order = new CallOrder(() => this.#options.wakeAt(0));
  /** Reads that wait for room. Those that any replica may answer must not wait for a group without a leader. */
  readonly #readQueues = new Map<"leader" | "any", RequestQueue<Request>>();
  /** The number of reads in these queues. */
  #queuedReads = 0;
  /** All other requests that wait to be sent: retries, reads without a connection, and urgent commands. */
  readonly #waiting = new IdMap<Request>();
  /** The bytes of all calls and reads that were recently sent, including retries. */
  readonly #recentBytes = new RecentBytes();
  /** The urgent calls of the user that have passed the queue, and have not ended. */
  readonly #urgentCalls = new Set<Request>();
  /** Each returns the room of an abandoned call whose `settle` has no answer yet. */
  readonly #keptRooms = new Set<() => void>();
  #isClosed = false;
  #nextDeadlineMs = Infinity;
  #seenRevision = 0;

  constructor(options: RequestsOptions) {
    this.#options = options;
    this.group = options.group;
    this.#unnumbered = new RequestQueue(options.clock, { firstCount: options.limits.windowMax });
  }

  leaseTime(): LeaseTime {
    return this.#options.leaseTime();
  }

  passesOn(link: Link): boolean {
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

  /** Whether any request waits to be sent. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0 || this.#unnumbered.size > 0 || this.#queuedReads > 0;
  }

  /**
   * Returns a number that orders the groups which wait for the same connection. The group with the
   * lowest number may send first. This is a group that has recently sent little, and whose next call
   * is small or has waited for long.
   */
  sendingOrder(nowMs: number): number {
    const next = this.#unnumbered.first;
    const nextBytes = next === undefined ? 0 : reduceBytes(next.content.bytes.length, nowMs - next.startedMs);
    return this.#recentBytes.reduce(nowMs) + nextBytes;
  }

  /** Starts a call or read of the user. */
  ask(content: RequestContent, options: OptionsWithOrigin): Promise<Reply> {
    return new Promise((resolve, reject) => {
      this.#start(content, options, (error, reply) => {
        if (error !== null) reject(error);
        else resolve(reply!);
      });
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
    const request = new Request(this, content, this.#options.clock.nowMs(), timeoutMs, true, onEnd);
    request.session = session;
    request.number = number;
    this.#addRequest(request);
    this.#waiting.set(request.serial, request);
    this.#trySend(request);
    return request;
  }

  /**
   * Sends the waiting requests and fails those past their deadline. Returns the time at which this
   * method must run again; Infinity if no run is planned.
   */
  advance(nowMs: number): number {
    if (nowMs >= this.#nextDeadlineMs) this.#expire(nowMs);
    let nextMs = this.#nextDeadlineMs;
    let isRetryHeld = false;
    for (const request of this.#waiting.values()) {
      if (isRetryHeld && request.stage === "to-retry") continue;
      if (request.notBeforeMs > nowMs) nextMs = Math.min(nextMs, request.notBeforeMs);
      else this.#trySend(request);
      if (request.stage === "to-retry") isRetryHeld = true;
    }
    this.#sendUnnumbered();
    if (this.#queuedReads > 0) for (const queue of this.#readQueues.values()) this.#sendReads(queue);
    return nextMs;
  }

  /** Fails all calls and reads of the user. The room that they leave is not used. */
  endAll(code: "CLOSED", why: string): void {
    this.#isClosed = true;
    for (const request of this.#unfinished.values()) if (!request.isInternal) this.#abandon(request, code, why);
  }

  /** Fails the calls of the user, whose session the client has given up. */
  endCalls(why: string): void {
    for (const request of this.#unfinished.values())
      if (!request.isInternal && request.content.kind === "call") this.#abandon(request, "SESSION_ENDED", why);
  }

  /** Fails all requests, including session commands. */
  failAll(): void {
    for (const request of this.#unfinished.values())
      this.#abandon(request, "CLOSED", "was cut off: the client is closed");
  }

  /**
   * Fails the user's requests that cannot have been applied, and those that open a session. Called
   * when every endpoint refuses this client. If nothing waits afterwards, the process can end.
   */
  failUnsent(): void {
    for (const request of this.#unfinished.values()) {
      const mustWait = request.isInternal ? request.session !== null : request.mayBeApplied;
      if (request.link !== null || mustWait) continue;
      const { code, words, detail } = this.#report();
      this.#finish(
        request,
        requestError(request, code ?? "NO_REPLICA", "not-applied", "was not sent", words, detail),
        null,
      );
    }
  }

  answered(request: Request, link: Link, reply: Reply): void {
    const { calls, replicas } = this.#options.links;
    if (chooseResponder(request.content) === "leader") calls.handleReply(link);
    replicas.handleAnswer(link);
    this.noteRevision(reply.revision);
    this.#finish(request, null, reply);
  }

  refused(request: Request, link: Link, frame: ErrorFrame): void {
    const { clock, limits, links, seed, wakeAt } = this.#options;
    const code = parseCode(frame.code);
    if (code !== null && frame.settled) return this.#handleLogRefusal(request, link, code, frame);
    if (request.place !== null) request.place.isRepeated = true;
    // Without an answer to a settle command, the window would fill up. So session commands are retried.
    const waitsForSpace = code === "DISK_FULL" && request.isInternal;
    if (code !== null && FINAL_CODES.has(code) && !waitsForSpace) return this.#handleFinalRefusal(request, code, frame);
    const responder = chooseResponder(request.content);
    if (responder === "any") links.replicas.avoid(link, frame.message);
    else if (responder === "leader" && code === "OVERLOADED") links.refusals.pauseAt(link, frame);
    else if (waitsForSpace) this.#waitForSpace(request, link, frame);
    else if (responder === "leader") links.calls.handleRefusal(link, frame);
    if (request.content.kind === "read" || waitsForSpace) request.pauseAfterRefusal(clock.nowMs(), limits, seed);
    this.#order.noteRetry(request);
    this.#waiting.set(request.serial, request);
    wakeAt(0);
  }

  lost(request: Request): void {
    if (request.place !== null) request.place.isRepeated = true;
    this.#order.noteRetry(request);
    this.#waiting.set(request.serial, request);
    this.#options.wakeAt(0);
  }

  #start(content: RequestContent, options: OptionsWithOrigin, onEnd: OnEnd): void {
    const { clock, limits } = this.#options;
    const { timeoutMs = limits.timeoutMs, signal } = options;
    const request = new Request(this, content, clock.nowMs(), timeoutMs, false, onEnd);
    if (signal?.aborted === true) {
      return request.end(
        requestError(request, "ABORTED", "not-applied", "was not sent: its signal had fired before"),
        null,
      );
    }
    const mayOvertake = content.kind === "call" && isUrgent(content.machine, content.bytes);
    if (this.#waiting.size + this.#unnumbered.size + this.#queuedReads >= (mayOvertake ? 2 : 1) * limits.waitingMax) {
      const why = `was not sent: ${limits.waitingMax} others wait in this client`;
      return request.end(requestError(request, "OVERLOADED", "not-applied", why), null);
    }
    if (signal !== undefined) {
      request.stopListening = onAbort(signal, () =>
        this.#abandon(request, "ABORTED", "was given up: its signal fired"),
      );
    }
    this.#addRequest(request);
    request.origin = options[ORIGIN];
    const responder = chooseResponder(content);
    if (mayOvertake || typeof responder === "number") {
      this.#waiting.set(request.serial, request);
      this.#trySend(request);
    } else if (content.kind === "call") this.#startCall(request, request.startedMs);
    else this.#startRead(request, responder);
  }

  #startCall(request: Request, nowMs: number): void {
    const session = this.#unnumbered.join(request) ? this.#options.session() : null;
    const link = session === null ? null : this.#chooseLinkForNewCall(session);
    if (link !== null) return this.#sendNewCall(request, session!, link, nowMs);
    this.#unnumbered.add(request);
    this.#sendUnnumbered();
  }

  #startRead(request: Request, responder: "leader" | "any"): void {
    let queue = this.#readQueues.get(responder);
    if (queue === undefined) {
      queue = new RequestQueue(this.#options.clock, { firstCount: FIRST_READS });
      this.#readQueues.set(responder, queue);
    }
    if (queue.join(request)) return this.#sendNewRead(request, queue, request.startedMs);
    queue.add(request);
    this.#queuedReads += 1;
    this.#sendReads(queue);
  }

  #addRequest(request: Request): void {
    this.#lastSerial += 1;
    request.serial = this.#lastSerial;
    this.#unfinished.set(request.serial, request);
    if (request.deadlineMs < this.#nextDeadlineMs) {
      this.#nextDeadlineMs = request.deadlineMs;
      this.#options.wakeAt(request.deadlineMs);
    }
  }

  #sendUnnumbered(): void {
    while (this.#unnumbered.size > 0) {
      const session = this.#options.session();
      if (session === null) return this.#retryAfterPause();
      const link = this.#chooseLinkForNewCall(session);
      if (link === null) return;
      const nowMs = this.#options.clock.nowMs();
      const request = this.#takeNext(this.#unnumbered, nowMs);
      if (request === undefined) return;
      if (this.#unnumbered.mustShed(request, nowMs)) this.#shed(request);
      else this.#sendNewCall(request, session, link, nowMs);
    }
  }

  #sendReads(queue: RequestQueue<Request>): void {
    while (queue.size > 0) {
      const nowMs = this.#options.clock.nowMs();
      const request = this.#takeNext(queue, nowMs);
      if (request === undefined) return;
      this.#queuedReads -= 1;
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
    // The next reply makes room.
    if (!session.canStartCall) return null;
    const link = this.#options.links.calls.choose();
    if (link === null) this.#retryAfterPause();
    else if (link.isFull) this.#waitForTurn(link);
    else if (!awaitsClusterId(session, link) && this.#order.mayStart(link)) return link;
    return null;
  }

  #sendNewCall(request: Request, session: Session, link: Link, nowMs: number): void {
    request.session = session;
    request.number = session.nextNumber();
    this.#unnumbered.noteSent(request, nowMs);
    this.#send(request, link);
  }

  #sendNewRead(request: Request, queue: RequestQueue<Request>, nowMs: number): void {
    queue.noteSent(request, nowMs);
    this.#waiting.set(request.serial, request);
    this.#trySend(request);
    if (request.link === null && request.place !== null) request.place.isRepeated = true;
  }

  /** Unlike `#finish`, it does not go on to send others, which would nest once for each request of a backlog. */
  #shed(request: Request): void {
    this.#unfinished.delete(request.serial);
    request.place!.queue.leave(request, false);
    request.end(overloadError(request, this.group), null);
  }

  #send(request: Request, link: Link): void {
    if (this.group === 1 && request.place?.queue === this.#unnumbered) this.#order.noteSent(request, link);
    const clusterId = request.session?.clusterId ?? 0;
    if (clusterId !== 0 && clusterId !== (link.clusterId ?? clusterId)) return this.#refuseOtherCluster(request, link);
    this.#recentBytes.add(request.content.bytes.length);
    request.send(link, this.#seenRevision);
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
    if (request.isOver) return void this.#waiting.delete(request.serial);
    if (request.content.kind === "call" && request.number === 0) {
      if (request.place === null) return this.#trySendUrgent(request);
      this.#waiting.delete(request.serial);
      return this.#unnumbered.add(request);
    }
    const responder = chooseResponder(request.content);
    const link = chooseLink(links, responder);
    if (link === null) {
      const others = typeof responder === "number" ? endpoints.listNodesUnlessIncludes(responder) : null;
      if (others === null) return responder === "leader" ? this.#retryAfterPause() : wakeAt(0);
      const why = `asked for node ${responder}, but the cluster only has ${nameNodes(others)}`;
      return this.#finish(request, requestError(request, "NO_REPLICA", "not-applied", why), null);
    }
    const isUrgentCall = request.place === null && request.content.kind === "call";
    if (link.isFull && !isUrgentCall) return this.#waitForTurn(link);
    if (request.session !== null && awaitsClusterId(request.session, link)) return;
    if (request.stage === "to-retry" && !this.#order.mayRetry(link)) return;
    this.#waiting.delete(request.serial);
    this.#send(request, link);
  }

  /** Numbers an urgent call of the user. Unless there are too many, it waits for no other call. */
  #trySendUrgent(request: Request): void {
    const session = this.#options.session();
    this.#urgentCalls.delete(request);
    if (this.#urgentCalls.size >= URGENT_CALLS_MAX || session?.canStartUrgentCall === false) {
      this.#waiting.delete(request.serial);
      request.origin = SURPLUS_URGENT;
      return this.#startCall(request, this.#options.clock.nowMs());
    }
    const link = session === null ? null : this.#options.links.calls.choose();
    if (session === null || link === null) return this.#retryAfterPause();
    if (awaitsClusterId(session, link)) return;
    this.#urgentCalls.add(request);
    request.session = session;
    request.number = session.nextNumber();
    this.#waiting.delete(request.serial);
    this.#send(request, link);
  }

  /**
   * Handles an error that is the final result of the request in the log. From now on, no copy of
   * the request can be applied under its number.
   */
  #handleLogRefusal(request: Request, link: Link, code: Code, frame: ErrorFrame): void {
    const { links, sessionEnded, wakeAt } = this.#options;
    const { session, number } = request;
    if (code === "SESSION_ENDED" && session !== null) sessionEnded(session);
    // The end of the session may have fired the signal of this request.
    if (request.isOver) return;
    const isOverloadRefusal = code === "OVERLOADED" && frame.outcome === "not-applied";
    // If no other copy of the request can have reached the log, `SESSION_ENDED` proves that the
    // request was not applied. It can then be sent again in a new session. Otherwise its outcome
    // stays unknown.
    const hasSessionEnded = code === "SESSION_ENDED" && !request.mayBeApplied;
    if ((isOverloadRefusal || hasSessionEnded) && !request.isInternal && session !== null) {
      session.markFinished(number);
      request.clearNumber();
      this.#order.remove(request);
      if (request.place !== null) this.#unnumbered.returnTickets(request.place, "repeated");
      if (readReason(code, frame.message) === "key-reserved") return this.#waitForKey(request, link);
      if (request.place === null) this.#waiting.set(request.serial, request);
      else this.#unnumbered.add(request);
      if (isOverloadRefusal) links.refusals.pauseAt(link, frame);
      return wakeAt(0);
    }
    links.calls.handleReply(link);
    // Nodes of older releases answer `not-applied` even if the log may have applied an earlier copy.
    const outcome = code === "SESSION_ENDED" && request.mayBeApplied ? "unknown" : frame.outcome;
    const error =
      code === "REFUSED"
        ? refusedError(reasonInMessage(frame.message), request.describe(), outcome, {}, request.id)
        : requestError(request, code, outcome, `ended: ${frame.message}`);
    this.#finish(request, error, null);
  }

  /** A session command may be applied twice. So it gives up its number if that holds back the window. */
  #waitForSpace(request: Request, link: Link, frame: ErrorFrame): void {
    this.#options.links.refusals.noteFullDisk(link, frame);
    // Otherwise the calls that would free space could wait behind those that were abandoned.
    for (const returnRoom of this.#keptRooms) returnRoom();
    const { session, number } = request;
    if (session === null) return;
    session.lacksSpace = true;
    if (number !== session.releasedTo + 1) return;
    session.markFinished(number);
    request.number = session.nextNumber();
  }

  /** Delays only this call. It then gets a new number. */
  #waitForKey(request: Request, link: Link): void {
    const { clock, limits, links, seed, wakeAt } = this.#options;
    links.calls.handleReply(link);
    request.pauseAfterRefusal(clock.nowMs(), { ...limits, ...RESERVED_PAUSES }, seed);
    this.#waiting.set(request.serial, request);
    wakeAt(0);
  }

  /**
   * Fails a request that every replica would refuse. If an earlier copy may have been applied,
   * first asks the log for the outcome of the request.
   */
  #handleFinalRefusal(request: Request, code: Code, frame: ErrorFrame): void {
    const outcome = code === "MACHINE_FAULT" && request.content.kind === "call" ? "applied" : "not-applied";
    const error = requestError(request, code, outcome, `was refused: ${frame.message}`);
    const { session, number } = request;
    if (!request.mayBeApplied || session === null || request.isInternal) return this.#finish(request, error, null);
    // On a full disk, the answer may have to wait for a later call that frees space.
    this.#order.remove(request);
    this.#options.wakeAt(0);
    this.#options.settle(session, number, (settled) => {
      if (request.isOver) return;
      if (settled === null) this.#abandon(request, "CLOSED", "was cut off: the client is closed");
      else if (settled instanceof QuorateError) this.#finish(request, settled, null);
      else if (settled.outcome === "applied") this.#finish(request, null, settled.reply);
      else if (settled.outcome === "not-applied") this.#finish(request, error, null);
      else this.#abandon(request, "SESSION_ENDED", "has an outcome that nobody knows any more: its session has ended");
    });
  }

  #report(): NoAnswerReport {
    const { endpoints, refusals } = this.#options.links;
    return endpoints.report(refusals);
  }

  #expire(nowMs: number): void {
    let nextMs = Infinity;
    for (const request of this.#unfinished.values()) {
      if (request.deadlineMs > nowMs) nextMs = Math.min(nextMs, request.deadlineMs);
      else if (request.place?.queue.noteExpiry(request, nowMs) === true)
        this.#finish(request, overloadError(request, this.group), null);
      else this.#abandon(request, "DEADLINE", `had no answer within ${request.timeoutMs} ms`);
    }
    this.#nextDeadlineMs = nextMs;
  }

  /**
   * Fails a request at its deadline, when it is aborted, or when the client closes. The outcome is
   * unknown only if a copy may have reached the log (rule 24).
   */
  #abandon(request: Request, code: "DEADLINE" | "ABORTED" | "CLOSED" | "SESSION_ENDED", why: string): void {
    const { session, number, link, content, place } = request;
    if (chooseResponder(content) === "any" && link !== null) this.#options.links.replicas.preferOthers(link);
    const outcome = request.mayBeApplied ? "unknown" : "not-applied";
    const error =
      code === "DEADLINE"
        ? timeoutError(request, outcome, why, this.#report())
        : requestError(request, code, outcome, why);
    const canAskForOutcome = code === "DEADLINE" || code === "ABORTED";
    if (outcome !== "unknown" || session === null || !canAskForOutcome) return this.#finish(request, error, null);
    // Otherwise, each timeout would make room for a further call, and add a `settle` to the load.
    const returnRoom = place === null ? (): void => undefined : this.#keepRoom(place);
    this.#finish(request, error, null);
    this.#options.settle(session, number, returnRoom);
  }

  #keepRoom(place: Place<Request>): () => void {
    const returnTickets = place.queue.keepRoom(place);
    const returnRoom = (): void => {
      this.#keptRooms.delete(returnRoom);
      returnTickets();
      if (this.#unnumbered.size > 0) this.#options.wakeAt(0);
    };
    this.#keptRooms.add(returnRoom);
    return returnRoom;
  }

  /**
   * Ends a request. If its outcome is unknown, does not mark its number as finished: the log must
   * keep the result until the client has asked for the outcome.
   */
  #finish(request: Request, error: QuorateError | null, reply: Reply | null): void {
    this.#unfinished.delete(request.serial);
    this.#waiting.delete(request.serial);
    this.#order.remove(request);
    if (request.number > 0 && error?.outcome !== "unknown") request.session?.markFinished(request.number);
    const { place } = request;
    if (place?.isWaiting === true && place.queue !== this.#unnumbered) this.#queuedReads -= 1;
    if (place === null) this.#urgentCalls.delete(request);
    else place.queue.leave(request, request.link === null);
    request.end(error, reply);
    if (this.#isClosed) return;
    if (this.#unnumbered.size > 0) this.#sendUnnumbered();
    if (this.#queuedReads > 0 && place !== null && place.queue !== this.#unnumbered) this.#sendReads(place.queue);
  }
}

function overloadError(request: Request, group: number): QuorateError {
  const why = `was not sent: group ${group} gets more requests than it can answer in time`;
  return requestError(
    request,
    "OVERLOADED",
    "not-applied",
    why,
    "Try again later, and send fewer. See: quorate status",
  );
}

/** Whether the requests of `session` must wait until the node at `link` has named its cluster. */
function awaitsClusterId({ clusterId }: Session, link: Link): boolean {
  return clusterId !== 0 && link.clusterId === null && !link.requireIntroduction();
}

/** After this many milliseconds, bytes count half. */
const HALF_LIFE_MS = 1000;

/** Returns how much `bytes` still count after `ageMs` milliseconds. */
function reduceBytes(bytes: number, ageMs: number): number {
  return bytes * 0.5 ** (ageMs / HALF_LIFE_MS);
}

/** Measures how many bytes a group has recently sent. */
class RecentBytes {
  #bytes = 0;
  #reducedMs = 0;

  add(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Reduces the number of bytes by the time since the last call, and returns it. */
  reduce(nowMs: number): number {
    this.#bytes = reduceBytes(this.#bytes, nowMs - this.#reducedMs);
    this.#reducedMs = nowMs;
    return this.#bytes;
  }
}
