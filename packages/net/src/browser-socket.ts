import { SUB_PROTOCOL } from "./codec/index.ts";
import { PartJoiner, PARTS_PROTOCOL } from "./message-parts.ts";
import { fitReason, type OpenSocket, type Socket, type SocketEvents } from "./socket.ts";

/** The part of a browser's `WebSocket` that this package uses. */
export interface PlatformSocket {
  binaryType: string;
  readonly bufferedAmount: number;
  readonly readyState: number;
  send(data: Uint8Array): void;
  close(code?: number, reason?: string): void;
  onopen: (() => void) | null;
  onmessage: ((event: { readonly data: unknown }) => void) | null;
  onclose: ((event: { readonly code: number; readonly reason: string }) => void) | null;
  onerror: (() => void) | null;
}

/** A browser's `WebSocket` constructor. */
export type PlatformSocketConstructor = new (url: string, protocols: string[]) => PlatformSocket;

const READY_STATE_OPEN = 1;

/** The globals of a web page or worker that this file uses. Other platforms have no `location`. */
const page = globalThis as unknown as {
  readonly WebSocket?: PlatformSocketConstructor;
  readonly location?: unknown;
  fetch(url: string, options: Readonly<Record<string, string>>): Promise<unknown>;
};

/**
 * Returns a function that opens sockets with the `WebSocket` of a browser, or of any other platform
 * that has one.
 *
 * @param make - the constructor to use. The default is `globalThis.WebSocket`.
 */
export function browserSocket(make?: PlatformSocketConstructor): OpenSocket {
  return (url, events) => {
    const WebSocketConstructor = make ?? page.WebSocket;
    if (WebSocketConstructor === undefined)
      throw new Error("this platform has no WebSocket: hand one to browserSocket()");
    const open = (to: SocketEvents): Socket => wrap(new WebSocketConstructor(url, [SUB_PROTOCOL, PARTS_PROTOCOL]), to);
    return page.location !== undefined && url.startsWith("wss:") ? openWithTls(url, open, events) : open(events);
  };
}

/**
 * A node asks every caller for an optional certificate. Chromium cancels a WebSocket at that
 * question, unless an HTTP request to the same port has answered it before (crbug.com/329884). So
 * if the socket does not open, this function makes such a request, and tries once more.
 */
function openWithTls(url: string, open: (events: SocketEvents) => Socket, events: SocketEvents): Socket {
  let mayRetry = true;
  let socket = open({
    opened() {
      mayRetry = false;
      events.opened();
    },
    message: (bytes) => events.message(bytes),
    alive: () => events.alive(),
    receiving: () => events.receiving?.(),
    drained: () => events.drained(),
    closed(end) {
      if (!mayRetry) return events.closed(end);
      const livez = url.replace("wss:", "https:").replace(/[^/]*$/, "livez");
      // The browser remembers the answer only for requests with credentials.
      page
        .fetch(livez, { method: "HEAD", mode: "no-cors", credentials: "include", cache: "no-store" })
        .then(retry, retry);
      // A page with Cross-Origin-Embedder-Policy gets an error although the node has answered.
      function retry(): void {
        if (mayRetry) socket = open(events);
        else events.closed(end);
      }
    },
  });
  return {
    send: (message) => socket.send(message),
    get queuedBytes() {
      return socket.queuedBytes;
    },
    ping: () => socket.ping(),
    close(code, reason) {
      mayRetry = false;
      socket.close(code, reason);
    },
    terminate() {
      mayRetry = false;
      socket.terminate();
    },
  };
}

function wrap(socket: PlatformSocket, events: SocketEvents): Socket {
  let hasEnded = false;
  const end = (code: number, reason: string): void => {
    if (hasEnded) return;
    hasEnded = true;
    // Browsers do not say why a connection failed, so `refused` is always false.
    events.closed({ code, reason, refused: false });
  };
  const joiner = new PartJoiner(events);
  socket.binaryType = "arraybuffer";
  socket.onopen = () => events.opened();
  socket.onmessage = ({ data }) => {
    if (hasEnded) return;
    events.alive();
    if (!(data instanceof ArrayBuffer)) socket.close(4000, "frames are binary");
    else if (!joiner.add(new Uint8Array(data))) socket.close(4000, "a message in parts has a wrong length");
  };
  // Ignore this event: it has no details, and a `close` event always follows.
  socket.onerror = () => undefined;
  socket.onclose = ({ code, reason }) => end(code, reason);
  return {
    send(message) {
      if (socket.readyState === READY_STATE_OPEN) socket.send(message);
    },
    get queuedBytes() {
      return socket.bufferedAmount;
    },
    ping: () => undefined,
    close: (code, reason) => socket.close(code, fitReason(reason)),
    terminate: () => socket.close(4000, ""),
  };
}
