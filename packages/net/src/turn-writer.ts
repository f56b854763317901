import { type Clock, freeBytes, LARGE_BYTES_MIN } from "@quorate/base";
import type { Socket } from "./socket.ts";

/**
 * Maximum size of a message between client and replica, in bytes. If the frames of one turn of the
 * event loop need more, they are sent in several messages. Only a message with a single frame may
 * be larger.
 *
 * Each message that arrives proves that the connection is alive. On a slow link, one huge message
 * could take so long to arrive that the connection seems dead.
 */
export const TURN_MESSAGE_BYTES_MAX: number = 1024 * 1024;

/**
 * Collects the frames that one turn of the event loop sends on a connection, and sends them as one
 * message.
 */
export interface TurnWriter<F> {
  /**
   * Adds a frame, which is sent at the end of the turn.
   *
   * @param bytes - the size of the frame's payload. `queuedBytes` includes it until the frame is
   * sent. The default is 0.
   */
  write(frame: F, bytes?: number): void;
  /** Adds a frame that no other is expected to follow in this turn, and sends all frames now. */
  writeLast(frame: F): void;
  /** Bytes that wait to be sent, both on the socket and in this writer. */
  readonly queuedBytes: number;
  /** Sends all frames now, without waiting for the end of the turn. */
  flush(): void;
  /** Drops all frames that were not sent, and ignores frames that are written after this call. */
  close(): void;
}

/** Options of {@link createTurnWriter}. */
export interface TurnWriterOptions<F> {
  readonly clock: Clock;
  readonly socket: Socket;
  /** Encodes frames as one new message, which the writer frees after it was sent. */
  encode(frames: readonly F[]): Uint8Array;
  /**
   * Largest message in bytes. If the frames of a turn need more, they are sent in several messages.
   * Only a message with a single frame may be larger.
   */
  readonly messageBytesMax: number;
  /** Maximum number of bytes that may already wait on the socket when a turn's message is sent. */
  readonly queueBytesMax: number;
  /** Called each time after frames were passed to the socket. By default, nothing is called. */
  flushed?(): void;
  /**
   * Called once when more than `queueBytesMax` bytes wait, because the other side receives too
   * slowly. The writer then sends nothing more.
   */
  queueOverflowed(queuedBytes: number): void;
  /** Called once when `encode` threw. The writer then sends nothing more. */
  encodingFailed(error: unknown): void;
}

/** Creates a writer that sends one message per turn of the event loop. */
export function createTurnWriter<F>(options: TurnWriterOptions<F>): TurnWriter<F> {
  return new SocketWriter(options);
}

/** A class, because V8 stores an object literal that has a getter as a hash table. */
class SocketWriter<F> implements TurnWriter<F> {
  readonly #options: TurnWriterOptions<F>;
  #frames: F[] = [];
  #frameBytes = 0;
  #isScheduled = false;
  #isClosed = false;

  constructor(options: TurnWriterOptions<F>) {
    this.#options = options;
  }

  get queuedBytes(): number {
    return this.#options.socket.queuedBytes + this.#frameBytes;
  }

  write(frame: F, bytes: number = 0): void {
    if (this.#isClosed) return;
    this.#frames.push(frame);
    this.#frameBytes += bytes;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.clock.endOfTurn(this.#turnEnded);
  }

  writeLast(frame: F): void {
    if (this.#isClosed) return;
    this.#frames.push(frame);
    this.flush();
  }

  flush(): void {
    if (this.#isClosed || this.#frames.length === 0) return;
    const { socket, queueBytesMax, queueOverflowed, encodingFailed } = this.#options;
    // Check only the bytes that earlier turns left on the socket. A single turn is allowed to send
    // more than the limit, because this does not mean that the other side receives too slowly.
    const queuedBytes = socket.queuedBytes;
    const hasOverflowed = queuedBytes > queueBytesMax;
    let messages: readonly Uint8Array[];
    try {
      const isHandedOver = !hasOverflowed && socket.handOver?.(this.#frames) === true;
      messages = isHandedOver ? [] : this.#encodeMessages(this.#frames);
    } catch (error) {
      // The frames contain data of others, so an error here must end only this connection, not the
      // process. This is safe: `encode` changes no state, and calls neither the log nor the engine.
      // Their errors must still stop the node.
      this.#isClosed = true;
      return encodingFailed(error);
    }
    this.#frames = [];
    this.#frameBytes = 0;
    if (hasOverflowed) {
      this.#isClosed = true;
      queueOverflowed(queuedBytes);
      return;
    }
    for (const message of messages) {
      if (message.length < LARGE_BYTES_MIN.value) socket.send(message);
      else socket.send(message, () => freeBytes(message));
    }
    this.#options.flushed?.();
  }

  close(): void {
    this.#isClosed = true;
    this.#frames = [];
  }

  readonly #turnEnded = (): void => {
    this.#isScheduled = false;
    this.flush();
  };

  #encodeMessages(frames: readonly F[]): readonly Uint8Array[] {
    const { encode, messageBytesMax } = this.#options;
    const message = encode(frames);
    if (message.length <= messageBytesMax || frames.length === 1) return [message];
    freeBytes(message);
    const half = frames.length >> 1;
    return [...this.#encodeMessages(frames.slice(0, half)), ...this.#encodeMessages(frames.slice(half))];
  }
}
