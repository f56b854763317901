import dns from "node:dns";
import type { LookupFunction } from "node:net";
import type { Duplex } from "node:stream";
import type { PeerCertificate } from "node:tls";
import { freeBytes, QuorateError } from "@quorate/base";
import { WebSocket } from "ws";
import { SUB_PROTOCOL } from "../codec/tags.ts";
import { requireNodeCertificate } from "./certified-peer.ts";
import { isLoopback } from "./loopback.ts";
import { ReadChunks } from "./read-chunks.ts";
import { frameShortMessage, SHORT_MESSAGE_BYTES_MAX } from "./short-frame.ts";
import { type CertificateOwner, type NodeTls, readOwner } from "./tls.ts";
import { fitReason, type OpenSocket, type Socket, type SocketEvents } from "../socket.ts";

/**
 * How long a closing socket waits for the close frame of the other side. It keeps the process alive
 * meanwhile, and `ws` would wait 30 s for a silent node.
 */
const CLOSE_LIMIT = { closeTimeout: 500 };

/**
 * Bun replaces `ws` with its own implementation, which connects through `node:net` only if it gets a `lookup`.
 * Otherwise it hides the connection, and a long message on a slow link would look like a dead node.
 */
const DEFAULT_LOOKUP: LookupFunction | undefined = process.versions["bun"] === undefined ? undefined : dns.lookup;

/**
 * The `ws` of older versions of Bun cannot use a socket of `node:tls`. It ignores `ca`, and trusts the public
 * authorities instead. Its own option `tls` does not help, because it does not compare an IP address with the certificate.
 */
const IGNORES_CERTIFICATES = process.versions["bun"] !== undefined && !("setSocket" in WebSocket.prototype);

/** The `ws` of Bun is another program. Nothing says how long it uses a chunk, or that it writes each frame at once. */
const SHARES_CONNECTION = process.versions["bun"] === undefined;

/** Options of {@link nodeSocket}. */
export interface NodeSocketOptions {
  /** Largest message in bytes. A longer one closes the connection with code 1009. */
  readonly frameBytesMax: number;
  /** Milliseconds after which an attempt to connect is given up. 0 means no limit. */
  readonly connectMs: number;
  /**
   * If true, all connections use a mask of zeros. If false, a connection uses a mask of zeros only
   * if no proxy can see its frames.
   *
   * A WebSocket client masks its frames, that is, it combines them with random bytes. This protects
   * proxies against bytes that a malicious web page chose. A mask of zeros leaves the frames as
   * they are, which saves time. Between peers this is safe, because there are no web pages.
   */
  readonly skipsMasking: boolean;
  /**
   * If not null, all connections use TLS, even to `ws:` URLs. Called for each new connection:
   * returns the certificates to use. If null, only `wss:` URLs use TLS, with the authorities that
   * Node.js trusts.
   */
  readonly tls: (() => NodeTls) | null;
  /**
   * What the certificate of the other side must contain. `address`: the host name or IP address in
   * the URL. `node`: the cluster and the id of the node that answers. The certificate is then valid
   * at any address.
   */
  readonly certificateProves: "address" | "node";
  /** Resolves host names. The default is `dns.lookup`. */
  readonly lookup?: LookupFunction;
}

/** Returns a function that opens sockets with the `ws` package. */
export function nodeSocket(options: NodeSocketOptions): OpenSocket {
  const { tls, certificateProves, lookup = DEFAULT_LOOKUP } = options;
  if (tls !== null && IGNORES_CERTIFICATES) {
    const message = `TLS cannot be used: Bun ${process.versions["bun"]} does not check certificates fully. Use Bun 1.5 or later`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  return (requestedUrl, events) => {
    const url = tls === null ? requestedUrl : requestedUrl.replace(/^ws:/, "wss:");
    let owner: CertificateOwner | null = null;
    const checkServerIdentity = (_host: string, certificate: PeerCertificate): Error | undefined => {
      owner = readOwner(certificate);
      return owner !== null && owner.node > 0 ? undefined : new Error("its certificate names no node of a cluster");
    };
    const open = (socketEvents: SocketEvents): Socket => {
      const hasZeroMask = options.skipsMasking || isHiddenFromProxies(url);
      const socket = new WebSocket(url, [SUB_PROTOCOL], {
        perMessageDeflate: false,
        maxPayload: options.frameBytesMax,
        handshakeTimeout: options.connectMs,
        skipUTF8Validation: true,
        allowSynchronousEvents: true,
        ...CLOSE_LIMIT,
        ...(lookup === undefined ? {} : { lookup }),
        ...(hasZeroMask ? { generateMask: (mask: Buffer) => void mask.fill(0) } : {}),
        ...tls?.(),
        // The types of `ws` expect a boolean here, but Node.js expects an error or undefined.
        ...(certificateProves === "node" ? { checkServerIdentity: checkServerIdentity as never } : {}),
      });
      return wrapNodeSocket(socket, socketEvents, undefined, hasZeroMask);
    };
    return certificateProves === "node" ? requireNodeCertificate(open, () => owner)(events) : open(events);
  };
}

/**
 * Returns whether the frames are hidden from all proxies: they are encrypted, or they stay within
 * this machine. Masking such frames is useless.
 */
function isHiddenFromProxies(url: string): boolean {
  if (!URL.canParse(url)) return false;
  const { protocol, hostname } = new URL(url);
  return protocol === "wss:" || isLoopback(hostname);
}

interface SystemError extends Error {
  readonly code?: string;
  readonly errors?: readonly Error[];
}

function isRefused(error: SystemError | null): boolean {
  if (error === null) return false;
  // If a host name has several addresses, the error contains one error for each of them.
  if (error.errors !== undefined) return error.errors.length > 0 && error.errors.every((one) => isRefused(one));
  return error.code === "ECONNREFUSED";
}

/**
 * Wraps a socket of the `ws` package, dialled or accepted, as a {@link Socket}. It needs the options
 * `allowSynchronousEvents: true` and `perMessageDeflate: false`, with which it parses each chunk and writes each frame at once.
 *
 * @param accepted - the connection under an accepted socket. Without it, that socket never reports `receiving`.
 * @param hasZeroMask - whether a dialled socket masks its frames with zeros.
 */
export function wrapNodeSocket(
  socket: WebSocket,
  events: SocketEvents,
  accepted?: Duplex,
  hasZeroMask: boolean = false,
): Socket {
  const wrapped = new NodeSocket(socket, events, hasZeroMask);
  if (SHARES_CONNECTION) wrapped.connection = accepted ?? null;
  let failure: SystemError | null = null;
  let hasChunkEndedFrame = false;
  const chunks = SHARES_CONNECTION ? new ReadChunks() : null;
  const noteFrame = (): void => {
    hasChunkEndedFrame = true;
    events.alive();
  };
  const noteControlFrame = (): void => {
    chunks?.forget();
    noteFrame();
  };
  // `ws` has added its listener first, so it has parsed the chunk by now.
  const noteChunk = (chunk: Uint8Array): void => {
    if (socket.readyState === WebSocket.OPEN) {
      chunks?.add(chunk);
      if (!hasChunkEndedFrame) events.receiving?.();
    }
    hasChunkEndedFrame = false;
  };
  accepted?.on("data", noteChunk);
  // Bun's response lacks the connection if Bun has not opened it through `node:net`.
  socket.on("upgrade", ({ socket: dialled }: { readonly socket?: Duplex | null }) =>
    socket.once("open", () => {
      dialled?.on("data", noteChunk);
      if (SHARES_CONNECTION && hasZeroMask) wrapped.connection = dialled ?? null;
    }),
  );
  socket.binaryType = "nodebuffer";
  socket.on("open", () => events.opened());
  socket.on("pong", noteControlFrame);
  socket.on("ping", noteControlFrame);
  socket.on("message", (data, isBinary) => {
    if (socket.readyState !== WebSocket.OPEN) return;
    noteFrame();
    if (!isBinary || !(data instanceof Uint8Array)) return socket.close(4000, "frames are binary");
    events.message(data);
    chunks?.messageEnded();
    freeBytes(data);
  });
  socket.on("error", (error: SystemError) => {
    failure ??= error;
  });
  socket.on("close", (code, reason) => {
    const words = reason.length > 0 ? reason.toString("utf8") : (failure?.message ?? "");
    events.closed({
      code,
      reason:
        words === "" && failure?.errors !== undefined ? failure.errors.map((one) => one.message).join("; ") : words,
      refused: isRefused(failure),
    });
  });
  return wrapped;
}

/** A class, because V8 stores an object literal that has a getter as a hash table. */
class NodeSocket implements Socket {
  /** Takes short frames directly; null if `ws` must write all. */
  connection: Duplex | null = null;
  readonly #hasZeroMask: boolean;
  readonly #socket: WebSocket;
  readonly #events: SocketEvents;
  #unsentMessages = 0;

  constructor(socket: WebSocket, events: SocketEvents, hasZeroMask: boolean) {
    this.#hasZeroMask = hasZeroMask;
    this.#socket = socket;
    this.#events = events;
  }

  get queuedBytes(): number {
    return this.#socket.bufferedAmount;
  }

  send(message: Uint8Array, onReleased?: () => void): void {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    // With a callback, Node's streams schedule a tick after each write.
    if (this.#events.ignoresDrained === true && onReleased === undefined) return this.#write(message);
    this.#unsentMessages += 1;
    if (onReleased === undefined) return this.#write(message, this.#handleSent);
    this.#write(message, (error) => {
      // Only a completed write proves that the system reads the bytes no more.
      if (!error) onReleased();
      this.#handleSent();
    });
  }

  #write(message: Uint8Array, written?: (error?: Error | null) => void): void {
    if (this.connection === null || message.length > SHORT_MESSAGE_BYTES_MAX) this.#socket.send(message, written);
    else this.connection.write(frameShortMessage(message, this.#hasZeroMask), written);
  }

  ping(): void {
    if (this.#socket.readyState === WebSocket.OPEN) this.#socket.ping();
  }

  close(code: number, reason: string): void {
    this.#socket.close(code, fitReason(reason));
  }

  terminate(): void {
    this.#socket.terminate();
  }

  readonly #handleSent = (): void => {
    this.#unsentMessages -= 1;
    if (this.#unsentMessages === 0 && this.#socket.readyState === WebSocket.OPEN) this.#events.drained();
  };
}
