import type { Clock } from "@quorate/base";
import type {
  ClientFrame,
  Connection,
  ConnectionEnd,
  ConnectionEvents,
  Dial,
  ServerFrame,
  ServerHello,
} from "@quorate/client";
import {
  decodeFramesWithoutStatus,
  decodeServerFrames,
  decodeServerHello,
  encodeClientFrames,
  encodeClientHello,
} from "./codec/client-frame.ts";
import { CloseCode, toRefusal } from "./handshake.ts";
import { countRequestBytes } from "./request-bytes.ts";
import { createTurnWriter, TURN_MESSAGE_BYTES_MAX, type TurnWriter } from "./turn-writer.ts";
import type { OpenSocket, Socket, SocketEnd } from "./socket.ts";

/** Options of {@link dialOver}. */
export interface DialWebSocketOptions {
  readonly clock: Clock;
  /** Opens a WebSocket: `nodeSocket(…)` or `browserSocket()`. */
  readonly openSocket: OpenSocket;
  /** The cluster to which the replica must belong. By default, any cluster is accepted. */
  readonly cluster?: string;
  /** The secret that the replica requires. The default is none. */
  readonly credential?: string;
  /**
   * Maximum time from dialling until the replica's first message (its hello) arrives, in
   * milliseconds. The default is 5,000.
   */
  readonly helloMs?: number;
}

/** The URL path at which a node accepts clients. */
export const CLIENT_PATH = "/client";

/**
 * Returns a function that connects a client to replicas at `ws://host:port` or `wss://host:port`.
 */
export function dialOver(options: DialWebSocketOptions): Dial {
  return createDial(options, decodeServerFrames);
}

/** Like `dialOver`, for a client that never asks for the status of a node. Its bundle needs no CBOR library. */
export function dialWithoutStatus(options: DialWebSocketOptions): Dial {
  return createDial(options, decodeFramesWithoutStatus);
}

interface ConnectionOptions extends Required<DialWebSocketOptions> {
  readonly decodeFrames: typeof decodeServerFrames;
}

function createDial(options: DialWebSocketOptions, decodeFrames: typeof decodeServerFrames): Dial {
  const { clock, openSocket, cluster = "", credential = "", helloMs = 5000 } = options;
  const optionsWithDefaults = { clock, openSocket, cluster, credential, helloMs, decodeFrames };
  return (endpoint, events) => new DialledConnection(endpoint, events, optionsWithDefaults);
}

/** A client's connection to a replica, including the attempt to open it. */
class DialledConnection implements Connection {
  readonly #endpoint: string;
  readonly #events: ConnectionEvents;
  readonly #options: ConnectionOptions;
  /** Null if the URL is invalid. */
  readonly #socket: Socket | null;
  /** Frames that were sent before the connection opened. */
  #framesBeforeOpen: ClientFrame[] = [];
  /** Null until the replica's hello has arrived. */
  #writer: TurnWriter<ClientFrame> | null = null;
  #isEnded = false;
  #cancelHelloTimeout: () => void = () => undefined;

  constructor(endpoint: string, events: ConnectionEvents, options: ConnectionOptions) {
    this.#endpoint = endpoint;
    this.#events = events;
    this.#options = options;
    this.#socket = this.#open();
    if (this.#socket !== null) this.#awaitHello();
  }

  send(frame: ClientFrame): void {
    if (this.#writer !== null) this.#writer.write(frame, countRequestBytes(frame));
    else if (!this.#isEnded) this.#framesBeforeOpen.push(frame);
  }

  get queuedBytes(): number {
    return this.#writer?.queuedBytes ?? 0;
  }

  close(): void {
    if (this.#isEnded) return;
    this.#writer?.flush();
    this.#end();
    this.#socket?.close(1000, "");
  }

  #open(): Socket | null {
    const { openSocket, clock, cluster, credential } = this.#options;
    try {
      return openSocket(this.#endpoint.replace(/\/+$/, "") + CLIENT_PATH, {
        opened: () => {
          if (!this.#isEnded) this.#socket!.send(encodeClientHello({ cluster, credential }));
        },
        message: (bytes) => this.#receive(bytes),
        frames: (frames) => this.#receiveFrames(frames as readonly ServerFrame[]),
        alive: () => undefined,
        receiving: () => {
          if (this.#writer !== null && !this.#isEnded) this.#events.receiving?.();
        },
        drained: () => undefined,
        ignoresDrained: true,
        closed: (why) => this.#fail(toConnectionEnd(why)),
      });
    } catch (error) {
      // The URL is invalid. Report this only after the constructor has returned, like any other
      // failure to connect.
      const why = error instanceof Error ? error.message : String(error);
      clock.endOfTurn(() => this.#fail({ code: "", why }));
      return null;
    }
  }

  #awaitHello(): void {
    const { clock, helloMs } = this.#options;
    const dueMs = clock.nowMs() + helloMs;
    this.#cancelHelloTimeout = clock.after(helloMs, () => {
      // If this timer fires late, the process was busy, and may not have read the hello yet. So
      // wait again.
      if (clock.nowMs() - dueMs > helloMs / 10) this.#awaitHello();
      else this.#closeAndFail(CloseCode.silent, `no hello came within ${helloMs} ms`);
    });
  }

  #receive(bytes: Uint8Array): void {
    if (this.#isEnded) return;
    if (this.#writer === null) {
      const hello = this.#decode(decodeServerHello, bytes);
      return hello === null ? undefined : this.#receiveHello(hello);
    }
    this.#receiveFrames(this.#decode(this.#options.decodeFrames, bytes) ?? []);
  }

  #receiveFrames(frames: readonly ServerFrame[]): void {
    for (const frame of frames) {
      if (this.#isEnded) return;
      this.#events.received(frame);
    }
  }

  /** Decodes the bytes. If they are invalid, closes the connection and returns null. */
  #decode<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | null {
    try {
      return decode(bytes);
    } catch (error) {
      const { code, reason } = toRefusal(error);
      this.#closeAndFail(code, `the replica at ${this.#endpoint} broke the protocol: ${reason}`);
      return null;
    }
  }

  #receiveHello(hello: ServerHello): void {
    const { clock, cluster } = this.#options;
    const socket = this.#socket!;
    if (cluster !== "" && hello.cluster !== cluster) {
      socket.close(CloseCode.wrongCluster, `expected cluster "${cluster}"`);
      return this.#fail({ code: "WRONG_CLUSTER", why: `it is cluster "${hello.cluster}", not "${cluster}"` });
    }
    this.#cancelHelloTimeout();
    this.#writer = createTurnWriter<ClientFrame>({
      clock,
      socket,
      encode: encodeClientFrames,
      messageBytesMax: TURN_MESSAGE_BYTES_MAX,
      // The client itself limits what it sends. On a new connection, it would have to send the same
      // calls again.
      queueBytesMax: Infinity,
      queueOverflowed: () => undefined,
      encodingFailed: (error) => this.#closeAndFail(CloseCode.failed, `a request cannot be encoded: ${String(error)}`),
    });
    for (const frame of this.#framesBeforeOpen) this.#writer.write(frame);
    this.#framesBeforeOpen = [];
    this.#events.opened(hello);
  }

  #closeAndFail(code: number, why: string): void {
    this.#socket!.close(code, why);
    this.#fail({ code: "", why });
  }

  /** Ends the connection and notifies the client. */
  #fail(end: ConnectionEnd): void {
    if (this.#isEnded) return;
    this.#end();
    this.#events.closed(end);
  }

  #end(): void {
    this.#isEnded = true;
    this.#cancelHelloTimeout();
    this.#writer?.close();
    this.#framesBeforeOpen = [];
  }
}

function toConnectionEnd({ code, reason, refused }: SocketEnd): ConnectionEnd {
  const words = reason === "" ? `connection ended (${code})` : reason;
  if (code === CloseCode.wrongCluster) return { code: "WRONG_CLUSTER", why: words };
  if (code === CloseCode.denied) return { code: "DENIED", why: words };
  return { code: "", why: refused ? "connection refused: no process listens there" : words };
}
