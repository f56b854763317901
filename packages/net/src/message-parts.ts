/**
 * Sends long messages to browsers in parts.
 *
 * A browser reports only whole WebSocket messages, so on a slow link it cannot tell a long reply from a dead node.
 * If it has offered {@link PARTS_PROTOCOL}, the node sends a head with the length, and then the parts. No other
 * message comes between them.
 */
import type { Socket, SocketEvents } from "./socket.ts";

/** Offered beside the sub-protocol, and never selected. */
export const PARTS_PROTOCOL = "quorate.parts";

/** At 64 kbit/s, a part takes a second. */
const PART_BYTES = 8 * 1024;
/** A head is this byte, with which no frame begins, and the length in four bytes. */
const HEAD_MARK = 0;
const HEAD_BYTES = 5;
/** The same limit as that of a client on Node.js. */
const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

export function sendInParts(socket: Socket): Socket {
  return {
    send(message) {
      if (message.length <= PART_BYTES) return socket.send(message);
      const head = new Uint8Array(HEAD_BYTES);
      head[0] = HEAD_MARK;
      new DataView(head.buffer).setUint32(1, message.length);
      socket.send(head);
      for (let from = 0; from < message.length; from += PART_BYTES)
        socket.send(message.subarray(from, from + PART_BYTES));
    },
    get queuedBytes() {
      return socket.queuedBytes;
    },
    ping: () => socket.ping(),
    close: (code, reason) => socket.close(code, reason),
    terminate: () => socket.terminate(),
  };
}

/** Joins the parts that {@link sendInParts} has sent. */
export class PartJoiner {
  readonly #events: Pick<SocketEvents, "message" | "receiving">;
  #message: Uint8Array | null = null;
  #filledBytes = 0;

  constructor(events: Pick<SocketEvents, "message" | "receiving">) {
    this.#events = events;
  }

  /** Returns false if the bytes violate the protocol. */
  add(bytes: Uint8Array): boolean {
    if (this.#message !== null) return this.#addPart(this.#message, bytes);
    if (bytes.length !== HEAD_BYTES || bytes[0] !== HEAD_MARK) {
      this.#events.message(bytes);
      return true;
    }
    const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(1);
    if (length > MESSAGE_BYTES_MAX) return false;
    this.#message = new Uint8Array(length);
    this.#filledBytes = 0;
    return true;
  }

  #addPart(message: Uint8Array, part: Uint8Array): boolean {
    if (this.#filledBytes + part.length > message.length) return false;
    message.set(part, this.#filledBytes);
    this.#filledBytes += part.length;
    if (this.#filledBytes < message.length) this.#events.receiving?.();
    else {
      this.#message = null;
      this.#events.message(message);
    }
    return true;
  }
}
