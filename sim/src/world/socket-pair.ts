import type { Clock } from "@quorate/base";
import type { Socket, SocketEnd, SocketEvents } from "@quorate/net";

/** One direction of a connection. */
export interface Direction {
  /**
   * Sends this many bytes, and calls `arrive` when they have arrived. Everything arrives in the
   * order in which it was sent. If the bytes are lost permanently, `arrive` is never called.
   *
   * @param advance - called from time to time while the bytes arrive, if that takes long.
   */
  carry(bytes: number, arrive: () => void, advance?: () => void): void;
  /** Whether lost bytes wait for their retransmission, which may come long after the link has healed. */
  readonly isBlocked?: boolean;
}

/** The process at one end of a connection. */
export interface SocketProcess {
  readonly clock: Clock;
  /**
   * Runs an event in the process. If the process is stopped, the event runs when it resumes. If the
   * process is dead or dies first, calls `lost` instead.
   */
  enter(run: () => void, lost?: () => void): void;
  /** Calls `ended` when the process dies, unless the returned function is called first. */
  whenEnded(ended: () => void): () => void;
}

/** Properties of one end of a connection. */
export interface SocketSide {
  readonly process: SocketProcess;
  /**
   * The longest message that this end accepts, in bytes. A longer one closes the connection with
   * code 1009.
   */
  readonly frameBytesMax: number;
  /**
   * Maximum number of bytes in one direction that the operating systems of both ends buffer.
   * Further bytes wait in the sending process.
   */
  readonly bufferBytes: number;
  /** Called with each message that this end sends. */
  sent?(message: Uint8Array): void;
  /**
   * Converts an arriving message into the bytes that this end receives. By default, nothing is
   * changed.
   */
  convertReceived?(message: Uint8Array): Uint8Array;
}

/** The end that accepts connections. */
export interface ListeningSide extends SocketSide {
  accept(createSocket: (events: SocketEvents) => Socket): void;
}

/** A connection that is being opened. */
export interface DialledConnection {
  readonly client: SocketSide;
  readonly toServer: Direction;
  readonly toClient: Direction;
  /**
   * Called when the connection request arrives. Returns the end that listens at the address, or
   * null if the machine runs but no process listens.
   */
  serverAt(): ListeningSide | null;
}

/** Size in bytes of a handshake request, of its reply, and of a refusal. */
const HANDSHAKE_BYTES = 200;
/** Size in bytes of a ping, pong, close or reset. */
const CONTROL_BYTES = 20;
/** An unanswered close frame ends the connection after this time, as in the `ws` package. */
const CLOSE_MS = 30_000;
const CONNECTION_RESET: SocketEnd = { code: 1006, reason: "connection reset", refused: false };

/**
 * Opens a simulated WebSocket connection and returns its client end.
 *
 * Each end has back-pressure, a limit on the length of messages, and the close handshake. If the
 * process of one end dies, the connection is reset. If its machine loses power, nothing is sent, so
 * the other end stays open until its own timeout.
 */
export function dialSimulated(connection: DialledConnection, events: SocketEvents): Socket {
  const { client, toServer, toClient, serverAt } = connection;
  const dialled = new SimulatedSocket(client, toServer, events);
  toServer.carry(HANDSHAKE_BYTES, () => {
    const refuse = (): void => toClient.carry(HANDSHAKE_BYTES, () => dialled.refused());
    const server = serverAt();
    if (server === null) return refuse();
    server.process.enter(() => {
      toClient.carry(HANDSHAKE_BYTES, () => dialled.opened());
      server.accept((serverEvents) => {
        const accepted = new SimulatedSocket(server, toClient, serverEvents);
        accepted.connectTo(dialled);
        return accepted;
      });
    }, refuse);
  });
  return dialled;
}

/** Whether the other end of an open socket is gone, as after a power loss. This end finds out only when it sends. */
export function isHalfOpen(socket: Socket): boolean {
  return socket instanceof SimulatedSocket && socket.isHalfOpen;
}

/** Whether either direction of an open socket waits for a retransmission. */
export function isBlocked(socket: Socket): boolean {
  return socket instanceof SimulatedSocket && socket.isBlocked;
}

/** A message or a close frame that waits for buffer space. */
interface Outgoing {
  readonly bytes: number;
  readonly arrive: () => void;
}

class SimulatedSocket implements Socket {
  readonly #side: SocketSide;
  readonly #direction: Direction;
  readonly #events: SocketEvents;
  #otherEnd: SimulatedSocket | null = null;
  #state: "connecting" | "open" | "closing" | "closed" = "connecting";
  /** Messages that wait in this process because the buffers of the operating systems are full. */
  #queue: Outgoing[] = [];
  #queuedBytes = 0;
  /** Bytes that were sent but not yet received by the other process. */
  #crossingBytes = 0;
  readonly #cancelEndCallback: () => void;
  #cancelClose: (() => void) | null = null;

  constructor(side: SocketSide, direction: Direction, events: SocketEvents) {
    this.#side = side;
    this.#direction = direction;
    this.#events = events;
    this.#cancelEndCallback = side.process.whenEnded(() => this.#processEnded());
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  get isHalfOpen(): boolean {
    return this.#state === "open" && this.#otherEnd!.#state === "closed";
  }

  get isBlocked(): boolean {
    return this.#state === "open" && [this, this.#otherEnd!].some((end) => end.#direction.isBlocked);
  }

  /** Connects the accepted end with the dialling one. */
  connectTo(other: SimulatedSocket): void {
    this.#otherEnd = other;
    other.#otherEnd = this;
    this.#state = "open";
  }

  /**
   * Handles the server's acceptance. If this end was closed in the meantime, the connection is
   * reset.
   */
  opened(): void {
    this.#enter(() => {
      if (this.#state !== "connecting") return this.#reset();
      this.#state = "open";
      this.#events.opened();
    });
  }

  /** Handles the refusal by a machine where no process listens. */
  refused(): void {
    this.#enter(() => this.#end({ code: 1006, reason: "connection refused", refused: true }));
  }

  send(message: Uint8Array): void {
    if (this.#state !== "open") return;
    this.#side.sent?.(message);
    this.#post(message.length, () => this.#otherEnd!.#arrived(message));
  }

  ping(): void {
    if (this.#state !== "open") return;
    this.#direction.carry(CONTROL_BYTES, () => this.#otherEnd!.#pinged());
  }

  close(code: number, reason: string): void {
    if (this.#state === "connecting") return this.terminate();
    if (this.#state !== "open") return;
    this.#state = "closing";
    // The close frame follows all messages, and takes no buffer space itself.
    this.#post(0, () => this.#otherEnd!.#closeArrived({ code, reason, refused: false }));
    this.#cancelClose = this.#side.process.clock.after(CLOSE_MS, () => this.terminate());
  }

  terminate(): void {
    if (this.#state === "closed") return;
    this.#reset();
    this.#markClosed();
    // Events must never fire in the same turn as the call that caused them.
    this.#side.process.clock.after(0, () => this.#events.closed(CONNECTION_RESET));
  }

  #post(bytes: number, arrive: () => void): void {
    if (this.#queue.length === 0 && this.#hasRoom(bytes)) return this.#transmit({ bytes, arrive });
    this.#queue.push({ bytes, arrive });
    this.#queuedBytes += bytes;
  }

  #hasRoom(bytes: number): boolean {
    return this.#crossingBytes === 0 || this.#crossingBytes + bytes <= this.#side.bufferBytes;
  }

  #transmit({ bytes, arrive }: Outgoing): void {
    this.#crossingBytes += bytes;
    this.#direction.carry(bytes, arrive, () => this.#otherEnd!.#partArrived());
  }

  #partArrived(): void {
    this.#enter(() => {
      if (this.#state === "open") this.#events.receiving?.();
    });
  }

  /**
   * Called when the other process has received this many bytes. Queued messages may be sent then.
   */
  #bytesReceived(bytes: number): void {
    this.#crossingBytes -= bytes;
    if (this.#queue.length > 0) this.#enter(() => this.#sendQueued());
  }

  #sendQueued(): void {
    if (this.#queue.length === 0) return;
    while (this.#queue.length > 0 && this.#hasRoom(this.#queue[0]!.bytes)) {
      const next = this.#queue.shift()!;
      this.#queuedBytes -= next.bytes;
      this.#transmit(next);
    }
    if (this.#queue.length === 0 && this.#state === "open") this.#events.drained();
  }

  #arrived(message: Uint8Array): void {
    this.#enter(() => {
      this.#otherEnd!.#bytesReceived(message.length);
      if (this.#state !== "open") return;
      if (message.length > this.#side.frameBytesMax) return this.#refuseLength();
      this.#events.alive();
      // The sender may send the same buffer on several sockets, so the receiver gets a copy.
      const bytes = (this.#side.convertReceived?.(message) ?? message).slice();
      this.#events.message(bytes);
      // Programs must not keep a view of this buffer, because it belongs to the socket. Overwriting
      // the buffer makes such a mistake visible.
      bytes.fill(0xdd);
    });
  }

  #refuseLength(): void {
    this.#direction.carry(CONTROL_BYTES, () =>
      this.#otherEnd!.#closeArrived({ code: 1009, reason: "", refused: false }),
    );
    this.#end({ code: 1006, reason: "Max payload size exceeded", refused: false });
  }

  #pinged(): void {
    this.#enter(() => {
      if (this.#state !== "open") return;
      this.#events.alive();
      this.#direction.carry(CONTROL_BYTES, () => this.#otherEnd!.#ponged());
    });
  }

  #ponged(): void {
    this.#enter(() => {
      if (this.#state === "open") this.#events.alive();
    });
  }

  #closeArrived(end: SocketEnd): void {
    this.#enter(() => {
      if (this.#state === "open") this.#direction.carry(CONTROL_BYTES, () => this.#otherEnd!.#closeAnswered(end));
      this.#end(end);
    });
  }

  #closeAnswered(end: SocketEnd): void {
    this.#enter(() => this.#end(end));
  }

  #end(end: SocketEnd): void {
    if (this.#state === "closed") return;
    this.#markClosed();
    this.#events.closed(end);
  }

  /**
   * Called when the process of this end dies. If the machine still runs, its operating system
   * resets the connection.
   */
  #processEnded(): void {
    if (this.#state === "closed") return;
    this.#reset();
    this.#markClosed();
  }

  #markClosed(): void {
    this.#state = "closed";
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#cancelEndCallback();
    this.#cancelClose?.();
  }

  #reset(): void {
    this.#direction.carry(CONTROL_BYTES, () => {
      // A connection that was never accepted has no other end.
      if (this.#otherEnd !== null) this.#otherEnd.#wasReset();
    });
  }

  #wasReset(): void {
    this.#side.process.enter(() => this.#end(CONNECTION_RESET));
  }

  /**
   * Runs an event in the process of this end. If the process is dead, the operating system answers
   * with a reset.
   */
  #enter(run: () => void): void {
    this.#side.process.enter(run, () => this.#reset());
  }
}
