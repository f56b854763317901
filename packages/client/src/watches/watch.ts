import { refusalIn } from "../requests/request-errors.ts";
import { QuorateError, sameBytes } from "@quorate/base";
import { clusterReplacedError, refusedError, type Reply } from "@quorate/machine";
import type { ErrorFrame, EventFrame, ServerFrame } from "../connections/dial.ts";
import type { ClientLimits } from "../limits.ts";
import { findSizeRefusal } from "../request-size.ts";
import { FINAL_CODES, parseCode } from "../retry/final-codes.ts";
import type { ResponseHandler, Link } from "../connections/link.ts";

/** What a watch needs from its client. */
export interface WatchOwner {
  readonly group: number;
  /**
   * Returns an open link to a replica that can serve a watch. Returns null if there is none now.
   * The owner must then call `resume` once there may be such a link.
   */
  linkForWatches(): Link | null;
  /** Returns whether the replica at `link` may pass the watch on to the leader. */
  passesOn(link: Link): boolean;
  /** Called when a replica has sent an event. */
  served(link: Link): void;
  /** Called when a replica refused or ended the watch, and another replica may serve it. */
  refused(link: Link, why: string): void;
  nowMs(): number;
  endOfTurn(run: () => void): void;
  /** Returns the highest revision that this client has received in a reply or a watch event. */
  minRevision(): number;
  /**
   * Records the revision of an event. Later reads of level `session` must not return an older
   * state.
   */
  noteRevision(revision: number): void;
  /** Counts an event without a revision, and returns its serial number among those of all watches. */
  countUnknownRevision(watch: Watch): number;
  /** Called when no replica serves the watch any more. */
  waits(watch: Watch): void;
  /** Called with {@link Watch.aheadSerial} when a replica stops serving a watch. */
  leftReplica(aheadSerial: number): void;
  ended(watch: Watch): void;
}

/** Options of a `Watch`. */
export interface WatchOptions {
  readonly machine: string;
  /** Returns the encoded watch request for all events after the given revision. */
  readonly request: (afterRevision: number) => Uint8Array;
  readonly limits: ClientLimits;
  readonly windowBytes: number;
  /** The watch fails if all replicas refuse it as `OVERLOADED` for this long, in milliseconds. */
  readonly overloadedMs: number;
  /** Whether an event replaces those that the reader has not consumed. */
  readonly newestOnly: boolean;
  /** See `ENDS_WITH_CLUSTER`. */
  readonly endsWithCluster: boolean;
}

/**
 * Each event uses this many bytes of the window in addition to its own size, so that empty events
 * count too.
 */
const EVENT_OVERHEAD_BYTES = 1;

/**
 * One watch, which may move from replica to replica. If a replica stops serving it, the watch asks
 * the next one for all events after the last revision that the reader has consumed. Events that
 * were received but not consumed are dropped, and sent again.
 *
 * A replica sends at most one window of events in advance. So the events for a slow reader need
 * only a limited amount of memory.
 */
export class Watch implements ResponseHandler {
  readonly isWatch = true;
  /** Called once, when the watch has ended. */
  onEnd: () => void = () => undefined;
  /**
   * The serial number of the last event if that had no revision, as in an unfinished backlog; else 0. Such an event
   * may be newer than all known revisions.
   */
  aheadSerial = 0;
  readonly #owner: WatchOwner;
  readonly #options: WatchOptions;
  #events: EventFrame[] = [];
  #nextEventIndex = 0;
  #link: Link | null = null;
  /** Id of the last watch request on its connection; 0 if none was sent yet. */
  #frameId = 0;
  /** Bytes that the reader has consumed, but that were not yet reported to the replica. */
  #consumedBytes = 0;
  /** The reader has consumed all events up to this revision. */
  #afterRevision = 0;
  #resolve: ((result: IteratorResult<Reply, undefined>) => void) | null = null;
  #reject: ((error: QuorateError) => void) | null = null;
  #error: QuorateError | null = null;
  #isOver = false;
  /**
   * Time at which an unbroken series of `OVERLOADED` answers began; Infinity if the last answer was
   * a different one.
   */
  #overloadedFromMs = Infinity;

  constructor(owner: WatchOwner, options: WatchOptions) {
    this.#owner = owner;
    this.#options = options;
  }

  /** Whether the watch waits for a link. */
  get isWaiting(): boolean {
    return !this.#isOver && this.#link === null;
  }

  /** Whether the watch was ever sent to a replica. This replica had then accepted the client. */
  get wasSent(): boolean {
    return this.#frameId !== 0;
  }

  /** If no replica serves the watch now, sends the watch request to one that is available. */
  resume(): void {
    if (!this.isWaiting) return;
    const link = this.#owner.linkForWatches();
    if (link === null) return;
    this.#leaveReplica();
    this.#events = [];
    this.#nextEventIndex = 0;
    this.#consumedBytes = 0;
    const { machine, windowBytes, request, limits } = this.#options;
    const bytes = request(this.#afterRevision);
    const refusal = findSizeRefusal("watch", machine, bytes, limits);
    if (refusal !== null) return this.end(refusal);
    const minRevision = Math.max(this.#afterRevision, this.#owner.minRevision());
    this.#link = link;
    const { group } = this.#owner;
    const passOn = this.#owner.passesOn(link);
    this.#frameId = link.ask(
      (id) => ({ kind: "watch", id, group, passOn, minRevision, windowBytes, machine, request: bytes }),
      this,
    );
  }

  received(frame: ServerFrame, link: Link): void {
    if (this.#isOver || this.#link !== link) return;
    if (frame.kind === "event") {
      this.#overloadedFromMs = Infinity;
      this.#owner.served(link);
      // Record the revision now, not when the reader gets this event. If several events are sent
      // together, only the last one has a revision. A reader that has got only the first event may
      // already read at level `session`. This read must not return a state that is older than the
      // first event.
      this.#owner.noteRevision(frame.revision);
      this.aheadSerial = frame.revision === 0 ? this.#owner.countUnknownRevision(this) : 0;
      if (this.#options.newestOnly) this.#replaceEvent(frame);
      else if (this.#resolve === null) this.#events.push(frame);
      else this.#deliver(this.#resolve, frame);
      return;
    }
    this.lost();
    if (frame.kind === "watch-ended") this.#owner.refused(link, frame.why);
    else if (frame.kind === "error") this.#refused(link, frame);
    else link.fail(`answered a watch with a ${frame.kind}`);
  }

  movesOn(): boolean {
    return true;
  }

  /** Called when the connection ended. The client calls `resume` when a link is open again. */
  lost(): void {
    this.#link = null;
    if (!this.#isOver) this.#owner.waits(this);
  }

  /** A watch that continues at a revision has lost its history. Any other begins again in the new cluster. */
  handleClusterReplaced(): void {
    const { machine, request, endsWithCluster } = this.#options;
    this.#events = [];
    this.#nextEventIndex = 0;
    if (endsWithCluster || !sameBytes(request(this.#afterRevision), request(0)))
      return this.end(clusterReplacedError(`The watch of "${machine}"`));
    this.#afterRevision = 0;
    this.#link?.cancel(this.#frameId);
    this.lost();
  }

  /**
   * Ends the watch. With an error, the reader first gets the events that were already received,
   * then the error. Without an error, the iteration just ends.
   */
  end(error: QuorateError | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#error = error;
    this.#link?.cancel(this.#frameId);
    this.#link = null;
    if (error === null) this.#events = [];
    this.#deliverNewest();
    const resolve = this.#resolve;
    const reject = this.#reject;
    this.#resolve = null;
    this.#reject = null;
    if (error !== null && reject !== null) {
      this.#error = null;
      reject(error);
    } else resolve?.({ done: true, value: undefined });
    this.#leaveReplica();
    this.onEnd();
    this.#owner.ended(this);
  }

  /** Returns the next event. Supports one reader at a time. */
  next(): Promise<IteratorResult<Reply, undefined>> {
    return new Promise((resolve, reject) => {
      const event = this.#events[this.#nextEventIndex];
      if (event !== undefined) {
        this.#nextEventIndex += 1;
        if (this.#nextEventIndex === this.#events.length) {
          this.#events = [];
          this.#nextEventIndex = 0;
        }
        return this.#deliver(resolve, event);
      }
      if (this.#error !== null) {
        const error = this.#error;
        this.#error = null;
        return reject(error);
      }
      if (this.#isOver) return resolve({ done: true, value: undefined });
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  #leaveReplica(): void {
    this.#owner.leftReplica(this.aheadSerial);
    this.aheadSerial = 0;
  }

  #refused(link: Link, frame: ErrorFrame): void {
    const { code, reason, message, stop: detail } = frame;
    const knownCode = parseCode(code);
    const nowMs = this.#owner.nowMs();
    if (code !== "OVERLOADED") this.#overloadedFromMs = Infinity;
    else this.#overloadedFromMs = Math.min(this.#overloadedFromMs, nowMs);
    const isOverloadedTooLong = nowMs - this.#overloadedFromMs >= this.#options.overloadedMs;
    if (knownCode === null || !(FINAL_CODES.has(knownCode) || isOverloadedTooLong))
      return this.#owner.refused(link, message);
    const subject = `The watch of "${this.#options.machine}"`;
    if (knownCode === "REFUSED") return this.end(refusedError(refusalIn(frame), subject, { outcome: "not-applied" }));
    this.end(
      new QuorateError(knownCode, `${subject} was refused: ${message}`, { outcome: "not-applied", detail, reason }),
    );
  }

  /**
   * Keeps only `frame`. A waiting reader gets it at the end of the turn: if the reader has blocked the
   * process, newer events are already in the socket.
   */
  #replaceEvent(frame: EventFrame): void {
    if (this.#events.length === 0 && this.#resolve !== null) this.#owner.endOfTurn(() => this.#deliverNewest());
    this.#events = [frame];
    // The replica must go on sending, however long the reader takes.
    this.#extendWindow(frame);
  }

  #deliverNewest(): void {
    if (this.#resolve !== null && this.#events.length > 0) this.#deliver(this.#resolve, this.#events.pop()!);
  }

  #extendWindow({ bytes }: EventFrame): void {
    this.#consumedBytes += bytes.length + EVENT_OVERHEAD_BYTES;
    if (this.#consumedBytes < this.#options.windowBytes / 2 || this.#link === null) return;
    this.#link.send({ kind: "more", id: this.#frameId, bytes: this.#consumedBytes });
    this.#consumedBytes = 0;
  }

  #deliver(resolve: (result: IteratorResult<Reply, undefined>) => void, event: EventFrame): void {
    const { bytes, revision } = event;
    this.#resolve = null;
    this.#reject = null;
    if (!this.#options.newestOnly) this.#extendWindow(event);
    if (revision > 0) this.#afterRevision = Math.max(this.#afterRevision, revision);
    resolve({ done: false, value: { bytes, revision: this.#afterRevision, logTimeMs: 0 } });
  }
}
