/**
 * One call or read of a client, across all its retries. It tracks whether the command may have been applied. Its owner,
 * `Requests`, decides when and where to send it.
 *
 * 1. The owner gives a call a session and a request number. A read needs neither.
 * 2. `send` puts one copy of the request on a connection.
 * 3. That copy is answered, refused, or lost with its connection. The owner then ends the request or retries it.
 * 4. `end` gives the caller the reply or the error. A deadline or an abort signal may cause this at any step.
 *
 * Invariants:
 * - The caller is answered once. A reply that arrives after `end` is ignored.
 * - Copies of a user's call have the same request number, so the log applies at most one. The call gets a new number
 *   only if the log can never apply it under the old one.
 * - At most one copy waits for a reply at a time, except in the `RenewalLane`.
 * - If the outcome of one copy is unknown, `mayBeApplied` stays true for that number, even if a later copy is refused
 *   (rule 24).
 * - The lifetime of a session counts from the first copy of its command, never from a retry (rule 25).
 */
import { describeRequest, type InnerReason, type LeaseTime, type QuorateError, type RequestId } from "@quorate/base";
import {
  isIdempotentAddress,
  machineNameOf,
  findWorkPhase,
  isUrgent,
  type ReadLevel,
  type Reply,
} from "@quorate/machine";
import type { ClientFrame, ErrorFrame, ServerFrame } from "../connections/dial.ts";
import type { OrderedCall } from "./call-order.ts";
import { choosePauseMs } from "../keyed-random.ts";
import type { ClientLimits } from "../limits.ts";
import type { ResponseHandler, Link } from "../connections/link.ts";
import type { Origin } from "./origin.ts";
import type { Place } from "./request-queue.ts";
import type { Session } from "./session.ts";

/** Where a request is. `requests.ts` explains the states, and has their transitions. */
export type RequestState = "new" | "queued" | "pending" | "sent" | "refused" | "settling" | "ended";

/**
 * What a request waits behind.
 *
 * - `call`, `read`: the window of its `RequestQueue`.
 * - `urgent`: nothing, unless there are too many such calls. It then becomes a `call`.
 * - `session`: nothing. It is a session command, such as a renewal.
 * - `at-node`: nothing. It is a read that only one node may answer.
 */
export type Lane = "call" | "read" | "urgent" | "session" | "at-node";

/** Called once per request, with either the error or the reply. */
export type OnEnd = (error: QuorateError | null, reply: Reply | null) => void;

/** What a request needs from the client that it belongs to. */
export interface RequestOwner {
  readonly group: number;
  /** Called when a reply arrived. The owner ends the request, unless the reply to a shortcut is too old. */
  answered(request: Request, link: Link, reply: Reply): void;
  /**
   * Called when a replica refused the request, or does not know its outcome. The owner must send
   * the request again, or end it.
   */
  refused(request: Request, link: Link, error: ErrorFrame): void;
  /**
   * Called when the connection ended before the reply arrived. The owner must send the request
   * again.
   */
  lost(request: Request): void;
  /** Returns the current time of the lease clock, which measures the lifetime of a session. */
  leaseTime(): LeaseTime;
}

/**
 * A command. It gets a request number, and is applied exactly once. This is a class, because V8 may create literals that
 * outlive a round trip in its old generation.
 */
export class CallContent {
  readonly kind = "call";
  readonly machine: string;
  readonly bytes: Uint8Array;

  constructor(machine: string, bytes: Uint8Array) {
    this.machine = machine;
    this.bytes = bytes;
  }
}

/** The command or the query that a request sends. */
export type RequestContent =
  | CallContent
  | {
      readonly kind: "read";
      readonly machine: string;
      readonly bytes: Uint8Array;
      readonly level: ReadLevel;
      /** The only node that may answer. 0 means any. */
      readonly at: number;
      /** See `RevisionReadOptions`. 0 means none. */
      readonly neededRevision: number;
    };

/** Returns which replica must answer: the leader, any replica, or the node with the returned id. */
export function chooseResponder(content: RequestContent): "leader" | "any" | number {
  if (content.kind === "call") return "leader";
  if (content.at > 0) return content.at;
  return content.level === "linearizable" || content.level === "lease" ? "leader" : "any";
}

/** Returns the id of a request. It contains the group only if that is not group 1. */
export function createRequestId(group: number, session: number, number: number): RequestId {
  return group === 1 ? { session, number } : { session, number, group };
}

export class Request implements ResponseHandler {
  readonly content: RequestContent;
  readonly work: "begins" | "ends" | undefined;
  /** It moves only for a call that ends work, while that waits behind others. */
  deadlineMs: number;
  readonly startedMs: number;
  readonly timeoutMs: number;
  readonly onEnd: OnEnd;
  /** Only `Requests.#move` changes it. */
  state: RequestState = "new";
  lane: Lane;
  /**
   * The session that `number` belongs to. Null for a read, for a request that opens a session, and
   * for a call that has no number yet.
   */
  session: Session | null = null;
  number = 0;
  /** Identifies the request within its client. Later requests have higher numbers. */
  serial = 0;
  /** For the lane `call`: how many others were in flight when its last copy was sent. */
  aheadCount = 0;
  /**
   * Time at which the first copy was sent; set only for session commands. The client counts the
   * lifetime of its session from this time, even if it sent more copies later (rule 25).
   */
  firstSent: LeaseTime | null = null;
  /** The id of the cluster that has answered; set only for session commands. 0 means unknown. */
  clusterId = 0;
  /**
   * Whether an earlier copy may have reached the log, with an outcome that this client does not
   * know.
   */
  isOutcomeUnknown = false;
  /** The connection on which a copy waits for a reply; null if none does. */
  link: Link | null = null;
  /** The refusal of the last copy, used in the final error; null if it was not refused. */
  refusal: ErrorFrame | null = null;
  /** That of the last refusal. It outlasts `refusal`, because a request often times out while a further copy is out. */
  innerReason: InnerReason | undefined;
  /** Whether a stale read has been sent to a near replica (see `NearestReplica`), and still waits for that. */
  shortcut: "untried" | "taken" | "failed" = "untried";
  isUrgent = false;
  /** Whether the node may pass the last copy on to the leader. */
  passOn = false;
  isRelayedMainCall = false;
  /** See `CallFrame.isPatient`. */
  isPatient = false;
  origin: Origin | undefined = undefined;
  /** Its place in the queue of its lane; null in a lane without one. */
  place: Place<Request> | null = null;
  stage: OrderedCall["stage"] = null;
  /** Earliest time for the next attempt. The pause grows with the number of refusals. */
  notBeforeMs = 0;
  #refusals = 0;
  #hasMovedOn = false;
  /** Removes the listener from the user's AbortSignal. */
  stopListening: (() => void) | null = null;
  readonly #owner: RequestOwner;
  #frameId = 0;

  constructor(
    owner: RequestOwner,
    content: RequestContent,
    nowMs: number,
    timeoutMs: number,
    lane: Lane,
    onEnd: OnEnd,
  ) {
    this.#owner = owner;
    this.content = content;
    this.work = lane === "call" ? findWorkPhase(content.machine, content.bytes) : undefined;
    this.startedMs = nowMs;
    this.timeoutMs = timeoutMs;
    this.deadlineMs = deadlineOf(nowMs, timeoutMs);
    this.lane = lane;
    this.onEnd = onEnd;
  }

  /**
   * Whether the command may have been applied, as far as this client knows (rule 24). Always false
   * for reads.
   */
  get mayBeApplied(): boolean {
    return this.content.kind === "call" && (this.isOutcomeUnknown || this.link !== null);
  }

  /** Delays the next attempt, because a replica has refused the last one. */
  pauseAfterRefusal(nowMs: number, { retryMsMin, retryMsMax }: ClientLimits, seed: number): void {
    this.notBeforeMs = nowMs + choosePauseMs(retryMsMin, retryMsMax, this.#refusals, seed, 2);
    this.#refusals += 1;
  }

  /**
   * Sends one copy of the request.
   *
   * @param mayPassOn - whether the replica at `link` may pass requests on to the leader.
   */
  send(link: Link, mayPassOn: boolean, minRevision: number): void {
    const { lane, content, session, number } = this;
    this.isUrgent =
      lane === "urgent" || (lane === "session" && session !== null && isUrgent(content.machine, content.bytes));
    if (lane === "session") this.firstSent ??= this.#owner.leaseTime();
    // A read for one particular node must be answered by that node, so it is not passed on.
    const passOn = mayPassOn && lane !== "at-node";
    this.noteSent(link, passOn, 0);
    this.#frameId = link.ask((id) => {
      const frame = createFrame(content, id, this.#owner.group, passOn, session, number, minRevision);
      return this.isPatient ? { ...frame, isPatient: true } : frame;
    }, this);
  }

  /** Notes that a copy waits for its reply at `link`. */
  noteSent(link: Link, passOn: boolean, frameId: number): void {
    this.link = link;
    this.refusal = null;
    this.passOn = passOn;
    this.isRelayedMainCall = passOn && this.content.kind === "call" && this.#owner.group === 1;
    this.#frameId = frameId;
  }

  /**
   * A request moves only once. On a slow network, a large request or reply makes each connection
   * seem silent, and would never arrive if it began again and again.
   */
  movesOn(): boolean {
    if (this.shortcut === "taken") return true;
    if (this.#hasMovedOn || this.lane === "at-node") return false;
    return (this.#hasMovedOn = true);
  }

  received(frame: ServerFrame, link: Link): void {
    this.link = null;
    if (this.state === "ended") return;
    if (frame.kind === "reply") {
      const { bytes, revision, logTimeMs } = frame;
      if (this.lane === "session") this.clusterId = link.clusterId ?? 0;
      this.#owner.answered(this, link, { bytes, revision, logTimeMs });
    } else if (frame.kind === "error") {
      if (frame.outcome === "unknown" && !frame.settled) this.isOutcomeUnknown = true;
      this.refusal = frame;
      this.innerReason = frame.innerReason;
      this.#owner.refused(this, link, frame);
    } else {
      this.isOutcomeUnknown = true;
      link.fail(`answered a ${this.content.kind} with a ${frame.kind}`);
      this.lost();
    }
  }

  copied(): void {
    this.isOutcomeUnknown = true;
  }

  lost(): void {
    this.link = null;
    this.isOutcomeUnknown = true;
    if (this.state !== "ended") this.#owner.lost(this);
  }

  /**
   * Reports the outcome to the caller. A copy that was already sent may still be applied; its reply
   * is ignored.
   */
  end(error: QuorateError | null, reply: Reply | null): void {
    this.stopListening?.();
    this.stopListening = null;
    this.link?.cancel(this.#frameId);
    this.onEnd(error, reply);
  }

  /** Lets the call get a new number. The log must have refused the present one for good. */
  releaseNumber(): void {
    this.session!.markFinished(this.number);
    this.session = null;
    this.number = 0;
  }

  /** The id of a call; null for a read, and for a call that has no number yet. */
  get id(): RequestId | null {
    return this.number === 0 ? null : createRequestId(this.#owner.group, this.session?.id ?? 0, this.number);
  }

  /** Describes the request for error messages. */
  describe(): string {
    const { kind, machine } = this.content;
    return describeRequest(kind, isIdempotentAddress(machine) ? machineNameOf(machine) : machine, this.id);
  }
}

/** A timeout of 0 means none. */
export function deadlineOf(startedMs: number, timeoutMs: number): number {
  return timeoutMs === 0 ? Infinity : startedMs + timeoutMs;
}

/** A call ignores `minRevision`, and a read `session` and `number`. */
export function createFrame(
  content: RequestContent,
  id: number,
  group: number,
  passOn: boolean,
  session: Session | null,
  number: number,
  minRevision: number,
): ClientFrame {
  if (content.kind === "call") {
    return {
      kind: "call",
      id,
      group,
      passOn,
      session: session?.id ?? 0,
      number,
      releasedTo: session?.releasedTo ?? 0,
      machine: content.machine,
      command: content.bytes,
    };
  }
  return {
    kind: "read",
    id,
    group,
    passOn,
    level: content.level,
    minRevision: content.level === "session" ? minRevision : 0,
    machine: content.machine,
    query: content.bytes,
  };
}
