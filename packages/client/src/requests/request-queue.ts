/**
 * Keeps a client's backlog in the client, which knows the deadlines, and not in the queues of the network and the nodes.
 *
 * 1. A request is sent if the window has capacity, of which it takes a _ticket_. Each origin, such as a room, also has a
 *    window of its own, so that a busy one cannot use all of the shared capacity.
 * 2. The others wait, and their origins take turns.
 * 3. Requests that are slow by themselves may fill the window. So a probe passes a full window now and then, with
 *    exponential backoff. If it overtakes them, they no longer count.
 * 4. A request that has too little time left is not sent. If that keeps happening, or if new requests keep finding a
 *    backlog that is far too long for them, `Shedding` fails requests early.
 * 5. Under overload, calls that begin work give way to the others (`NewWork`). Calls that end work are never shed.
 *
 * Invariant: the requests of one origin leave in the order of their arrival, and so do all without an origin. Only a call
 * that gives way can be overtaken.
 */
import {
  type Clock,
  FairQueue,
  type FairQueueEntry,
  type Ticket,
  type TicketEnd,
  TimedWindow,
  type WindowSettings,
} from "@quorate/base";
import { Backlog } from "./backlog.ts";
import { NewWork } from "./new-work.ts";
import type { Origin } from "./origin.ts";
import { Shedding } from "./shedding.ts";

/** How long requests may stand in queues outside the client. Those with a short timeout get a third of it. */
const ALLOWANCE_MS = 300;
const ALLOWANCE_MS_MIN = 50;
const TURN = { requests: 16, bytes: 32_768 };
const LATENCY_MARGIN = 1.25;
const WAIT_MARGIN = 1.5;
/** New work gives way earlier, so that the backlog shrinks before the calls of begun work are late. */
const NEW_WORK_MARGIN = 1.1;
/** A call that is made this soon after an acquisition was sent may belong to its work. */
const FOLLOW_UP_MS = 1_000;
/** An origin is not shed while it has fewer open requests than this share of the average backlog. */
const POLITE_SHARE = 1 / 4;
const PROBE_DOUBLINGS_MAX = 5;

/** The open requests of one origin. */
export interface Flow {
  readonly key: unknown;
  /** Null for the requests without an origin. */
  readonly window: TimedWindow | null;
  openCount: number;
  /** Null until a request has to wait. */
  backlog: Backlog | null;
}

export interface Queued<R extends Queued<R>> {
  readonly content: { readonly bytes: Uint8Array };
  readonly startedMs: number;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  readonly origin: Origin | undefined;
  /** See `findWorkPhase`. */
  readonly work?: "begins" | "ends" | undefined;
  place: Place<R> | null;
}

/** What a queue knows about one of its requests. */
export interface Place<R extends Queued<R>> {
  readonly queue: RequestQueue<R>;
  readonly flow: Flow;
  /** Where it waits: in its flow, at the front of that after a refusal, or in `NewWork`. */
  waits: "in-turn" | "again" | "deferred" | null;
  /** Its entry in the queue in which it waits. */
  entry: FairQueueEntry<unknown, R> | null;
  /** Whether a copy was refused or lost, or had to wait for a connection. */
  isRepeated: boolean;
  ticket: Ticket | null;
  flowTicket: Ticket | null;
}

export class RequestQueue<R extends Queued<R>> {
  /** The number of requests that wait. */
  size = 0;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #settings: WindowSettings;
  readonly #window: TimedWindow;
  readonly #waiting: FairQueue<Flow, R>;
  readonly #plainFlow: Flow = { key: null, window: null, openCount: 0, backlog: null };
  readonly #flows = new Map<unknown, Flow>();
  readonly #shedding: Shedding;
  readonly #newWork: NewWork<R>;
  /** The calls in `#waiting` that begin work, and those that wait again. */
  #beginningCount = 0;
  #againCount = 0;
  #sentMs = 0;
  #answeredMs = -Infinity;
  #probeCount = 0;

  constructor(
    clock: Pick<Clock, "nowMs">,
    {
      firstCount,
      countMin = 2,
      defaultTimeoutMs = 0,
    }: { firstCount: number; countMin?: number; defaultTimeoutMs?: number },
  ) {
    this.#clock = clock;
    this.#settings = { allowanceMs: ALLOWANCE_MS, countMin, firstCount };
    this.#window = new TimedWindow(this.#settings);
    const latencyMs = (): number => this.#window.latestMs;
    this.#shedding = new Shedding(latencyMs);
    this.#newWork = new NewWork(() => clock.nowMs(), latencyMs, defaultTimeoutMs);
    this.#waiting = new FairQueue(
      ({ content }) => 1 / TURN.requests + content.bytes.length / TURN.bytes,
      () => clock.nowMs(),
    );
  }

  /** The request that is likely to be sent next. */
  get first(): R | undefined {
    return this.#waiting.first ?? this.#newWork.first;
  }

  /** How long requests have recently waited here. */
  get delayMs(): number {
    return this.#waiting.delayMs;
  }

  /** Whether the window admits a further request. */
  get hasCapacity(): boolean {
    return this.#window.hasRoom();
  }

  /** When `take` may return a request although no answer has returned a ticket. */
  get probeAtMs(): number {
    return this.#sentMs + this.#window.targetMs * 2 ** this.#probeCount;
  }

  /**
   * Returns whether a new request may be sent at once. If it is, call `noteSent`, and otherwise `add`. Call `leave` at
   * the end of the request.
   */
  join(request: R): boolean {
    const { flow } = this.adopt(request, null);
    const mayPass = this.size === 0 && this.#window.hasRoom() && (flow.window === null || flow.window.hasRoom());
    if (request.work === "begins") this.#newWork.timeoutMs = request.timeoutMs;
    if (mayPass) {
      if (request.work === "begins") this.#newWork.flowedMs = request.startedMs;
      this.#shedding.notePass(this.#window.isEmpty);
      this.#newWork.shedding.notePass(this.#window.isEmpty);
    }
    return mayPass;
  }

  /** Gives a request its place. `ticket` is the one that it has shared in a `Run`, if any. */
  adopt(request: R, ticket: Ticket | null): Place<R> {
    const flow = request.origin === undefined ? this.#plainFlow : this.#findFlow(request.origin.key);
    flow.openCount += 1;
    request.place = { queue: this, flow, waits: null, entry: null, isRepeated: false, ticket, flowTicket: null };
    return request.place;
  }

  /** Lets a request wait behind the others of its origin, for the first time or again. */
  add(request: R): void {
    const { timeoutMs, place } = request;
    const nowMs = this.#clock.nowMs();
    const isMoving = nowMs - this.#answeredMs < timeoutMs / 2;
    if (isMoving) this.#predictWait(request, nowMs);
    this.#countAsWaiting(request, "in-turn", nowMs);
    place!.entry = this.#waiting.add(place!.flow, request);
  }

  #predictWait(request: R, nowMs: number): void {
    const { timeoutMs, work, place } = request;
    const flowWaitMs = place!.flow.backlog?.expectedWaitMs ?? 0;
    if (flowWaitMs > NEW_WORK_MARGIN * timeoutMs && work !== "ends") this.#newWork.noteOverload(timeoutMs, nowMs);
    // The new work ahead of any other call will give way.
    const expectedWaitMs =
      work === "begins"
        ? flowWaitMs + this.#newWork.expectedWaitMs
        : flowWaitMs * (1 - this.#beginningCount / Math.max(1, this.#waiting.size));
    if (expectedWaitMs > WAIT_MARGIN * timeoutMs) this.#noteMiss(request, nowMs);
  }

  /** Lets a request that was sent wait again, before the others of its origin. */
  addFirst(request: R): void {
    this.#countAsWaiting(request, "again", this.#clock.nowMs());
    request.place!.entry = this.#waiting.addFirst(request.place!.flow, request);
  }

  #countAsWaiting(request: R, waits: "in-turn" | "again", nowMs: number): void {
    const place = request.place!;
    (place.flow.backlog ??= new Backlog()).add(nowMs);
    place.waits = waits;
    this.#countInFlow(request, 1);
    this.size += 1;
  }

  #countInFlow({ work, place }: R, change: 1 | -1): void {
    if (work === "begins") this.#beginningCount += change;
    if (place!.waits === "again") this.#againCount += change;
  }

  /** Removes the next request, if there is capacity for it. */
  take(nowMs: number): R | undefined {
    const isProbe = !this.#window.hasRoom();
    if (isProbe && nowMs < this.probeAtMs) return undefined;
    // Otherwise a flood of other calls would starve even a leader election.
    const isNewWorkDue = nowMs - this.#newWork.sentMs > this.#window.targetMs && this.#againCount === 0;
    const due = isNewWorkDue ? this.#newWork.take(nowMs) : undefined;
    const request = due ?? this.#takeInTurn(nowMs) ?? this.#newWork.take(nowMs);
    if (request === undefined) return undefined;
    const mayBeHeldBack = request.place!.waits === "deferred" && this.#waiting.size > 0;
    if (request.work === "begins" && !mayBeHeldBack) this.#newWork.flowedMs = nowMs;
    if (isProbe) this.#probeCount = Math.min(this.#probeCount + 1, PROBE_DOUBLINGS_MAX);
    request.place!.waits = null;
    this.size -= 1;
    return request;
  }

  #takeInTurn(nowMs: number): R | undefined {
    for (;;) {
      const request = this.#waiting.takeIf(({ window }) => window === null || window.hasRoom());
      if (request === undefined) return undefined;
      const place = request.place!;
      place.flow.backlog!.take(nowMs);
      this.#countInFlow(request, -1);
      place.entry = request.work === "begins" && place.waits !== "again" ? this.#newWork.defer(request, nowMs) : null;
      if (place.entry === null) return request;
      place.waits = "deferred";
    }
  }

  /** Whether a request that `take` has returned must fail instead of being sent. */
  mustShed(request: R, nowMs: number): boolean {
    const { startedMs, timeoutMs, deadlineMs, work, place } = request;
    if (timeoutMs === 0 || work === "ends") return false;
    const waitedMs = nowMs - startedMs;
    // After a stall, the last latency says nothing about the next one.
    const { latestMs, targetMs } = place!.flow.window ?? this.#window;
    const isLate = deadlineMs - nowMs < Math.min(waitedMs, LATENCY_MARGIN * Math.min(latestMs, targetMs));
    if (isLate) this.#noteMiss(request, nowMs);
    if (work === "begins") return isLate || this.#newWork.shedding.sheds(timeoutMs, waitedMs, nowMs);
    // After a stall, the requests of a polite origin have waited too.
    const isPolite = POLITE_SHARE * this.size > place!.flow.openCount * this.#waiting.flowCount;
    return isLate || (!isPolite && this.#shedding.sheds(timeoutMs, waitedMs, nowMs));
  }

  /** Must be called at the deadline of a request. Returns whether it has only waited because others came first. */
  noteExpiry(request: R, nowMs: number): boolean {
    const { deadlineMs, timeoutMs, place } = request;
    if (place!.waits === null || this.#answeredMs < deadlineMs - timeoutMs / 2) return false;
    this.#noteMiss(request, nowMs);
    return true;
  }

  #noteMiss({ startedMs, timeoutMs, work }: R, nowMs: number): void {
    if (work === "ends") return;
    const givesWay = this.#newWork.noteOverload(timeoutMs, nowMs);
    if (work === "begins") return this.#newWork.shedding.noteMiss(timeoutMs, nowMs);
    // The backlog that new work has brought drains by itself, once that gives way. Shedding would fail all of it.
    if (givesWay && startedMs <= this.#newWork.flowedMs + FOLLOW_UP_MS) return;
    this.#shedding.noteMiss(timeoutMs, nowMs);
  }

  /** For a waiting request whose caller has given up at a deadline of its own. */
  noteGone({ startedMs, timeoutMs }: R, nowMs: number): void {
    if (nowMs - startedMs > 2 * ALLOWANCE_MS && this.#answeredMs > startedMs) this.#shedding.noteMiss(timeoutMs, nowMs);
  }

  noteSent({ timeoutMs, content, work, place }: R, nowMs: number): void {
    const allowanceMs = allowanceMsOf(timeoutMs);
    place!.ticket = this.#window.send(1, content.bytes.length, nowMs, allowanceMs);
    place!.flowTicket = place!.flow.window?.send(1, content.bytes.length, nowMs, allowanceMs) ?? null;
    place!.isRepeated = false;
    this.#sentMs = nowMs;
    if (work === "begins") this.#newWork.sentMs = nowMs;
  }

  /**
   * Whether a new request may be sent at once under the ticket of a `Run`. An origin that has open requests outside of runs
   * may be a busy one, so its own window must count the request.
   */
  mayShare(ticket: Ticket, timeoutMs: number, origin: Origin | undefined): boolean {
    if (origin !== undefined && this.#flows.has(origin.key)) return false;
    const isAlike = ticket.isCounted && ticket.allowanceMs === allowanceMsOf(timeoutMs);
    return isAlike && this.size === 0 && this.#window.hasRoom();
  }

  /** Stands for `join` and `noteSent`. Call `returnTicket` or `adopt` at the end. */
  share(
    ticket: Ticket,
    { content, startedMs, timeoutMs }: Pick<R, "content" | "startedMs" | "timeoutMs">,
    work: R["work"],
  ): void {
    this.#window.share(ticket, 1, content.bytes.length);
    if (work !== "begins") return;
    this.#newWork.timeoutMs = timeoutMs;
    this.#newWork.flowedMs = this.#newWork.sentMs = startedMs;
  }

  /** Frees capacity, because the request has ended, or will wait again. */
  returnTickets(place: Place<R>, how: TicketEnd): void {
    const { ticket, flowTicket } = place;
    if (ticket === null) return;
    place.ticket = null;
    if (flowTicket !== null) place.flow.window!.end(flowTicket, this.#clock.nowMs(), how);
    this.returnTicket(ticket, how);
  }

  /** A shared ticket frees its capacity with its last holder. */
  returnTicket(ticket: Ticket, how: TicketEnd): void {
    if (this.#window.leave(ticket)) return;
    const nowMs = this.#clock.nowMs();
    this.#window.end(ticket, nowMs, how);
    if (how !== "answered") return;
    this.#answeredMs = nowMs;
    if (this.#probeCount > 0 && nowMs - ticket.sentMs <= this.#window.targetMs) this.#probeCount = 0;
  }

  /** Keeps the tickets of a request beyond its end, until the returned function is called. */
  keepTickets(place: Place<R>): () => void {
    const kept = { ...place };
    place.ticket = null;
    return () => this.returnTickets(kept, kept.isRepeated ? "repeated" : "abandoned");
  }

  leave(request: R, isAnswered: boolean): void {
    const place = request.place!;
    const { flow, waits, isRepeated } = place;
    const answer = isRepeated ? "repeated" : "answered";
    this.returnTickets(place, isAnswered ? answer : "abandoned");
    if (waits === "deferred") this.#newWork.remove(place.entry!);
    else if (waits !== null) {
      this.#waiting.remove(place.entry as FairQueueEntry<Flow, R>);
      flow.backlog!.remove();
      this.#countInFlow(request, -1);
    }
    if (waits !== null) this.size -= 1;
    if (--flow.openCount === 0 && flow !== this.#plainFlow) this.#flows.delete(flow.key);
    request.place = null;
  }

  #findFlow(key: unknown): Flow {
    let flow = this.#flows.get(key);
    if (flow === undefined) {
      flow = { key, window: new TimedWindow(this.#settings), openCount: 0, backlog: null };
      this.#flows.set(key, flow);
    }
    return flow;
  }
}

function allowanceMsOf(timeoutMs: number): number {
  return timeoutMs === 0 ? ALLOWANCE_MS : Math.min(ALLOWANCE_MS, Math.max(ALLOWANCE_MS_MIN, timeoutMs / 3));
}
