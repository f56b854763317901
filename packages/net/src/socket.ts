/** Why a socket was closed. */
export interface SocketEnd {
  /** The WebSocket close code; 1006 if the connection broke without a close frame. */
  readonly code: number;
  readonly reason: string;
  /** Whether the connection was refused because no process listens at that address. */
  readonly refused: boolean;
}

/**
 * Events of a socket. `opened` comes first and at most once, `closed` comes last and exactly once.
 * No event comes in the turn of the event loop in which the socket was created.
 */
export interface SocketEvents {
  opened(): void;
  /** A binary message. The socket may free the bytes when this call returns: copy those that you keep. */
  message(bytes: Uint8Array): void;
  /** A message that was not encoded (see `Socket.handOver`). The receiver owns the frames. */
  frames?(frames: readonly unknown[]): void;
  /** The other side showed that it is alive, by a message or a pong. */
  alive(): void;
  /** Bytes of a message have arrived, but not its end. */
  receiving?(): void;
  /** Everything that was sent has been passed to the network. */
  drained(): void;
  /** If true, the socket need not call `drained`. That saves a callback for each message. */
  readonly ignoresDrained?: boolean | undefined;
  closed(end: SocketEnd): void;
}

/** A WebSocket, with the same interface on every platform. */
export interface Socket {
  /**
   * Sends one binary message. Its bytes must not change afterwards. The message is lost if the
   * socket is closing.
   *
   * @param onReleased - called at most once, when the socket needs the bytes no more. Without that call, they must
   * never be freed. A socket that cannot tell ignores it.
   */
  send(message: Uint8Array, onReleased?: () => void): void;
  /**
   * Sends copies of frames as one message, without encoding them. Only a socket inside the process can, and only for
   * some frames. Returns false if it has sent nothing.
   */
  handOver?(frames: readonly unknown[]): boolean;
  /** Bytes that were not passed to the network yet. */
  readonly queuedBytes: number;
  /** Pings the other side, if the platform supports it. */
  ping(): void;
  /**
   * Sends a close frame with the reason. If the other side does not answer within seconds, breaks
   * the connection. `closed` follows.
   */
  close(code: number, reason: string): void;
  /** Breaks the connection without a close frame. `closed` follows. */
  terminate(): void;
}

/** Opens a connection to `url`. */
export type OpenSocket = (url: string, events: SocketEvents) => Socket;

/** The longest reason that a close frame can hold, in bytes (RFC 6455, section 5.5). */
const REASON_BYTES_MAX = 123;

/** Returns `reason`, cut after the last whole character that fits into a close frame. */
export function fitReason(reason: string): string {
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(REASON_BYTES_MAX));
  return reason.slice(0, read);
}
