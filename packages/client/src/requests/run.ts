/**
 * A _run_ is the calls, or the reads, that follow a `Request` in the same turn of the event loop. They share all that would
 * be the same for each: the check of the session's lease, the connection, a ticket of the `RequestQueue`, and a place in
 * the `CallOrder`.
 *
 * 1. A request that is sent at once, while others are in flight, opens a run. A lone one never does.
 * 2. Later ones join it while the windows have capacity. Each is sent when it is made, a call with the next number.
 * 3. The run takes no more once the turn ends, or anything in flight is answered, refused, lost or abandoned.
 * 4. A reply ends its call. After anything else, the call is _detached_: it becomes the `Request` that it would have been.
 *
 * Invariants:
 * - A run changes no frame and no order. Retries, deadlines and errors are those of single requests.
 * - Each call of a run is answered or detached, once.
 */
import type { Ticket } from "@quorate/base";
import type { Reply } from "@quorate/machine";
import type { ServerFrame } from "../connections/dial.ts";
import type { Link, ResponseHandler } from "../connections/link.ts";
import type { OrderedCall } from "./call-order.ts";
import type { Origin } from "./origin.ts";
import type { RequestQueue } from "./request-queue.ts";
import type { Request, RequestContent } from "./request.ts";
import type { Session } from "./session.ts";

/** The ticket is returned when the last call has ended, so a slow machine would free the window in lumps of this size. */
const CALLS_MAX = 31;

/** What a run needs from the client that it belongs to. */
export interface RunOwner {
  answeredInRun(call: RunCall, reply: Reply): void;
  detach(call: RunCall): Request;
}

export class Run implements OrderedCall {
  stage: OrderedCall["stage"] = null;
  readonly serial: number;
  /** Null for reads. */
  readonly session: Session | null;
  readonly owner: RunOwner;
  /** The request that has opened the run. It is not one of `calls`. */
  readonly first: Request;
  readonly link: Link;
  readonly queue: RequestQueue<Request>;
  readonly ticket: Ticket;
  readonly passOn: boolean;
  readonly isRelayedMainCall: boolean;
  readonly calls: RunCall[] = [];
  /** The calls that are neither answered nor detached. */
  openCount = 0;

  /** @param first - has just been sent. */
  constructor(owner: RunOwner, first: Request) {
    this.serial = first.serial;
    this.session = first.session;
    this.owner = owner;
    this.first = first;
    this.link = first.link!;
    this.queue = first.place!.queue;
    this.ticket = first.place!.ticket!;
    this.passOn = first.passOn;
    this.isRelayedMainCall = first.isRelayedMainCall;
  }

  /** Whether `content`, which is of the kind of `first`, may take the same way. */
  mayTake(content: RequestContent): boolean {
    const { link, session, first } = this;
    if (this.calls.length === CALLS_MAX || !link.isUsable || link.isFull) return false;
    if (content.kind === "call") return !session!.isOver;
    return content.at === 0 && first.content.kind === "read" && content.level === first.content.level;
  }
}

/** A call or read of a run. It has only what its `Request` would begin with. */
export class RunCall implements ResponseHandler {
  readonly run: Run;
  readonly content: RequestContent;
  readonly startedMs: number;
  readonly timeoutMs: number;
  readonly origin: Origin | undefined;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: unknown) => void;
  serial = 0;
  number = 0;
  aheadCount = 0;
  frameId = 0;
  isOpen = true;
  /** Null without a signal. */
  stopListening: (() => void) | null = null;
  #request: Request | null = null;

  constructor(
    run: Run,
    content: RequestContent,
    startedMs: number,
    timeoutMs: number,
    origin: Origin | undefined,
    resolve: (reply: Reply) => void,
    reject: (error: unknown) => void,
  ) {
    this.run = run;
    this.content = content;
    this.startedMs = startedMs;
    this.timeoutMs = timeoutMs;
    this.origin = origin;
    this.resolve = resolve;
    this.reject = reject;
  }

  get isRelayedMainCall(): boolean {
    return this.run.isRelayedMainCall;
  }

  /** The link still knows the copy by this object, which passes its events on. */
  detach(): Request {
    return (this.#request ??= this.run.owner.detach(this));
  }

  received(frame: ServerFrame, link: Link): void {
    if (frame.kind !== "reply" || !this.isOpen) return this.detach().received(frame, link);
    const { bytes, revision, logTimeMs } = frame;
    this.run.owner.answeredInRun(this, { bytes, revision, logTimeMs });
  }

  movesOn(): boolean {
    return this.detach().movesOn();
  }

  lost(): void {
    this.detach().lost();
  }
}
