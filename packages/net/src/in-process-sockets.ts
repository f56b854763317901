import type { Clock } from "@quorate/base";
import type { ClientFrame, ServerFrame } from "@quorate/client";
import { type CallOrReply, copyFrame } from "./codec/index.ts";
import { fitReason, type OpenSocket, type Socket, type SocketEnd, type SocketEvents } from "./socket.ts";

/**
 * Returns a function that connects a client to a port of the same process, without a network. The
 * function ignores the URL.
 *
 * @param accept - serves the other end of each connection, as `ClientPort.acceptNode` does. That end
 *   gets no event `opened`.
 * @param openingClock - schedules the opening. If `clock` uses microtasks, a client that is refused and connects again
 *   must still yield to the event loop.
 */
export function createInProcessOpener(
  clock: Clock,
  accept: (make: (events: SocketEvents) => Socket) => void,
  openingClock?: Clock,
): OpenSocket {
  return (_url, events) => {
    const dialled = new InProcessSocket(clock, events);
    accept((acceptedEvents) => {
      const accepted = new InProcessSocket(clock, acceptedEvents);
      dialled.connectTo(accepted);
      return accepted;
    });
    if (openingClock === undefined) dialled.reportOpened();
    else openingClock.endOfTurn(() => dialled.reportOpened());
    return dialled;
  };
}

/** About what the encoding would add to the payload of a frame. */
const FRAME_BYTES = 16;

function isCallOrReply(frame: ClientFrame | ServerFrame): frame is CallOrReply {
  return frame.kind === "call" || frame.kind === "reply";
}

/** One end of a connection inside this process. */
class InProcessSocket implements Socket {
  readonly #clock: Clock;
  readonly #events: SocketEvents;
  #otherEnd: InProcessSocket | null = null;
  /** The events of this end that will be handled at the end of this turn, in order. */
  #dueEvents: (() => void)[] = [];
  #isClosed = false;
  /** Bytes that were sent, and that the other end has not received yet. */
  queuedBytes = 0;

  constructor(clock: Clock, events: SocketEvents) {
    this.#clock = clock;
    this.#events = events;
  }

  connectTo(other: InProcessSocket): void {
    this.#otherEnd = other;
    other.#otherEnd = this;
  }

  reportOpened(): void {
    this.#schedule(() => this.#events.opened());
  }

  send(message: Uint8Array): void {
    this.#sendMessage(message.length, (events) => events.message(message));
  }

  handOver(frames: readonly (ClientFrame | ServerFrame)[]): boolean {
    if (this.#otherEnd!.#events.frames === undefined || !frames.every(isCallOrReply)) return false;
    const copies = frames.map(copyFrame);
    let bytes = 0;
    for (const frame of copies) bytes += FRAME_BYTES + (frame.kind === "call" ? frame.command : frame.bytes).length;
    this.#sendMessage(bytes, (events) => events.frames!(copies));
    return true;
  }

  #sendMessage(bytes: number, deliver: (events: SocketEvents) => void): void {
    if (this.#isClosed) return;
    this.queuedBytes += bytes;
    this.#otherEnd!.#receive(bytes, deliver);
  }

  /**
   * Does nothing. Both ends are in the same process, so a ping cannot find out whether one is dead.
   */
  ping(): void {}

  close(code: number, reason: string): void {
    if (this.#isClosed) return;
    const end: SocketEnd = { code, reason: fitReason(reason), refused: false };
    const other = this.#otherEnd!;
    other.#schedule(() => other.#end(end));
    this.#isClosed = true;
    this.#scheduleAlways(() => this.#events.closed(end));
  }

  terminate(): void {
    this.close(1006, "");
  }

  #receive(bytes: number, deliver: (events: SocketEvents) => void): void {
    this.#scheduleAlways(() => {
      const sender = this.#otherEnd!;
      sender.queuedBytes -= bytes;
      if (sender.queuedBytes === 0) sender.#schedule(() => sender.#events.drained());
      if (this.#isClosed) return;
      this.#events.alive();
      deliver(this.#events);
    });
  }

  #end(end: SocketEnd): void {
    this.#isClosed = true;
    this.#events.closed(end);
  }

  /** Runs an event at the end of this turn, unless this end is closed by then. */
  #schedule(event: () => void): void {
    this.#scheduleAlways(() => {
      if (!this.#isClosed) event();
    });
  }

  #scheduleAlways(event: () => void): void {
    this.#dueEvents.push(event);
    if (this.#dueEvents.length === 1) this.#clock.endOfTurn(() => this.#runDueEvents());
  }

  #runDueEvents(): void {
    const dueEvents = this.#dueEvents;
    this.#dueEvents = [];
    for (const event of dueEvents) event();
  }
}
