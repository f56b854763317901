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
import { type CallOptions, reasonInMessage, refusedError, type Reply } from "@quorate/machine";
import type { ErrorFrame } from "../connections/dial.ts";
import { FINAL_CODES, parseCode } from "./final-codes.ts";
import { chooseLink, type GroupLinks } from "../routing/group-links.ts";
import type { ClientLimits } from "../limits.ts";
import type { Link } from "../connections/link.ts";
import type { NoAnswerReport } from "../connections/report.ts";
import {
  chooseResponder,
  type OnEnd,
  Request,
  type RequestContent,
  requestError,
  type RequestOwner,
  timeoutError,
} from "./request.ts";
import { RequestQueue } from "./request-queue.ts";
import type { Session } from "../sessions/session.ts";
import type { Settlement } from "./settlement.ts";

/** The pauses of a call whose key is reserved. They stay short, because its claim holds up transactions. */
const RESERVED_PAUSES = { retryMsMin: 2, retryMsMax: 64 };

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
  readonly #unnumbered = new RequestQueue();
  /** All other requests that wait to be sent: retries, reads, and session commands. */
  readonly #waiting = new IdMap<Request>();
  /** The bytes of all calls and reads that were recently sent, including retries. */
  readonly #recentBytes = new RecentBytes();
  #nextDeadlineMs = Infinity;
  #seenRevision = 0;

  constructor(options: RequestsOptions) {
    this.#options = options;
    this.group = options.group;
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
    return this.#waiting.size > 0 || this.#unnumbered.size > 0;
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
  ask(content: RequestContent, options: CallOptions): Promise<Reply> {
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
    for (const request of this.#waiting.values()) {
      if (request.notBeforeMs > nowMs) nextMs = Math.min(nextMs, request.notBeforeMs);
      else this.#trySend(request);
    }
    this.#sendUnnumbered();
    return nextMs;
  }

  /** Fails all calls and reads of the user. */
  endAll(code: "CLOSED", why: string): void {
    for (const request of this.#unfinished.values()) if (!request.isInternal) this.#abandon(request, code, why);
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
    // Without an answer to a settle command, the window would fill up. So session commands are retried.
    const waitsForSpace = code === "DISK_FULL" && request.isInternal;
    if (code !== null && FINAL_CODES.has(code) && !waitsForSpace) return this.#handleFinalRefusal(request, code, frame);
    const responder = chooseResponder(request.content);
    if (responder === "any") links.replicas.avoid(link, frame.message);
    else if (responder === "leader" && code === "OVERLOADED") links.refusals.pauseAt(link, frame);
    else if (waitsForSpace) this.#waitForSpace(request, link, frame);
    else if (responder === "leader") links.calls.handleRefusal(link, frame);
    if (request.content.kind === "read" || waitsForSpace) request.pauseAfterRefusal(clock.nowMs(), limits, seed);
    this.#waiting.set(request.serial, request);
    wakeAt(0);
  }

  lost(request: Request): void {
    this.#waiting.set(request.serial, request);
    this.#options.wakeAt(0);
  }

  #start(content: RequestContent, options: CallOptions, onEnd: OnEnd): void {
    const { clock, limits } = this.#options;
    const { timeoutMs = limits.timeoutMs, signal } = options;
    const request = new Request(this, content, clock.nowMs(), timeoutMs, false, onEnd);
    if (signal?.aborted === true) {
      return request.end(
        requestError(request, "ABORTED", "not-applied", "was not sent: its signal had fired before"),
        null,
      );
    }
    if (this.#waiting.size + this.#unnumbered.size >= limits.waitingMax) {
      const why = `was not sent: ${limits.waitingMax} others wait in this client`;
      return request.end(requestError(request, "OVERLOADED", "not-applied", why), null);
    }
    if (signal !== undefined) {
      request.stopListening = onAbort(signal, () =>
        this.#abandon(request, "ABORTED", "was given up: its signal fired"),
      );
    }
    this.#addRequest(request);
    if (content.kind === "call") {
      this.#unnumbered.add(request);
      this.#sendUnnumbered();
    } else {
      this.#waiting.set(request.serial, request);
      this.#trySend(request);
    }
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
    for (let request = this.#unnumbered.first; request !== undefined; request = this.#unnumbered.first) {
      const session = this.#options.session();
      const link = session?.canStartCall === true ? this.#options.links.calls.choose() : null;
      if (session === null || link === null) {
        // If the session has too many open calls, schedule nothing: the next reply makes room, and
        // then the next call is sent.
        if (session === null || session.canStartCall) this.#retryAfterPause();
        return;
      }
      if (link.isFull) return this.#waitForTurn(link);
      if (awaitsClusterId(session, link)) return;
      this.#unnumbered.removeFirst();
      request.session = session;
      request.number = session.nextNumber();
      this.#send(request, link);
    }
  }

  #send(request: Request, link: Link): void {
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
    if (link.isFull && !request.isInternal) return this.#waitForTurn(link);
    if (request.session !== null && awaitsClusterId(request.session, link)) return;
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
      if (readReason(code, frame.message) === "key-reserved") return this.#waitForKey(request, link);
      this.#unnumbered.add(request);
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
      else this.#abandon(request, "DEADLINE", `had no answer within ${request.timeoutMs} ms`);
    }
    this.#nextDeadlineMs = nextMs;
  }

  /**
   * Fails a request at its deadline, when it is aborted, or when the client closes. The outcome is
   * unknown only if a copy may have reached the log (rule 24).
   */
  #abandon(request: Request, code: "DEADLINE" | "ABORTED" | "CLOSED" | "SESSION_ENDED", why: string): void {
    const { session, number, link, content } = request;
    if (chooseResponder(content) === "any" && link !== null) this.#options.links.replicas.preferOthers(link);
    const outcome = request.mayBeApplied ? "unknown" : "not-applied";
    const error =
      code === "DEADLINE"
        ? timeoutError(request, outcome, why, this.#report())
        : requestError(request, code, outcome, why);
    this.#finish(request, error, null);
    const canAskForOutcome = code === "DEADLINE" || code === "ABORTED";
    if (outcome === "unknown" && session !== null && canAskForOutcome)
      this.#options.settle(session, number, () => undefined);
  }

  /**
   * Ends a request. If its outcome is unknown, does not mark its number as finished: the log must
   * keep the result until the client has asked for the outcome.
   */
  #finish(request: Request, error: QuorateError | null, reply: Reply | null): void {
    this.#unfinished.delete(request.serial);
    const wasWaiting = this.#waiting.delete(request.serial) !== undefined;
    if (request.number > 0 && error?.outcome !== "unknown") request.session?.markFinished(request.number);
    const wasUnnumbered = !request.isOver && !wasWaiting && request.content.kind === "call" && request.number === 0;
    request.end(error, reply);
    if (wasUnnumbered) this.#unnumbered.removeEnded();
    if (this.#unnumbered.size > 0) this.#sendUnnumbered();
  }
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
