import { constants } from "node:crypto";
import {
  createServer as createHttpServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { AddressInfo, Server as TcpServer } from "node:net";
import type { Duplex } from "node:stream";
import type { TlsOptions } from "node:tls";
import { QuorateError } from "@quorate/base";
import type { Done } from "@quorate/log";
import { createCounters } from "../counters.ts";
import { NET_LIMITS } from "../limits.ts";
import type { Socket, SocketEvents } from "../socket.ts";
import { Admission } from "./admission.ts";
import { type ListenAddress, listenError } from "./listen-error.ts";
import type { ListenOptions } from "./listen-options.ts";
import { isLoopback } from "./loopback.ts";
import { reduceTargetToPath } from "./request-target.ts";
import type { CertificateOwner, NodeTls } from "./tls.ts";
import { WebSocketUpgrades } from "./upgrades.ts";

/**
 * Maximum number of connections that the system queues until the process accepts them. The default
 * of Node.js is 511. This is too low if a thousand clients connect at the same time: the system
 * would ignore some of them, and they would try again only seconds later.
 */
const BACKLOG = 4096;

/** Milliseconds between two checks for connections that are too slow to send a request. */
const REQUEST_CHECK_MS = 1_000;

/**
 * An idle connection stays open longer than the pools of load balancers (60 s) and Go programs (90 s)
 * keep it. If the node closed it first, a request that is under way would be reset.
 */
export const KEEP_ALIVE_MS = 120_000;

/**
 * Unfinished responses on one connection. Even a caller that waits for each response needs two: it
 * may read the response before Node.js reports that it was written.
 */
const OPEN_RESPONSES_MAX = 8;

/**
 * Maximum number of attempts to open the port while the system lacks file descriptors or memory,
 * and the pause between two attempts in milliseconds.
 */
const LISTEN_ATTEMPTS = 50;
const LISTEN_PAUSE_MS = 200;
const SHORTAGE_CODES: ReadonlySet<string | undefined> = new Set(["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"]);

export const TLS_OPTIONS: TlsOptions = {
  requestCert: true,
  // Accept connections without a valid certificate, since clients may use a token instead.
  // `WebSocketUpgrades` checks the certificates.
  rejectUnauthorized: false,
  // Session tickets are off, since a client that resumes a TLS session does not present its
  // certificate again, and the certificate may have expired in the meantime. Renegotiation (TLS
  // 1.2) is off too: a client could use it to replace a valid certificate with a forged one,
  // because Node.js checks only the first one.
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
};

/** Milliseconds that connections have for the close handshake when the port closes. */
const CLOSE_HANDSHAKE_MS = 300;

/** An open port. */
export interface Listener {
  readonly host: string;
  /** The IP address to which `host` resolved. */
  readonly boundAddress?: string;
  /** The port number. If the options had port 0, this is the port that the system chose. */
  readonly port: number;
  /** The URL of the port: `ws://host:port` or `wss://host:port`. */
  readonly endpoint: string;
  counters(): Readonly<Record<string, number>>;
  /** Uses the certificates in `tls` for all new connections. Throws if they are invalid. */
  renew(tls: NodeTls): void;
  /** Serves a client in this process, with the rights and limits of one that presents a certificate of `owner`. */
  acceptInProcess?(open: (events: SocketEvents) => Socket, owner: CertificateOwner | null): void;
  /** Stops accepting connections and closes all present ones, then calls `done`. */
  close(done: () => void): void;
}

/**
 * Opens a port for peers, clients and HTTP. `done` gets the listener or one of these errors:
 * - `PORT_IN_USE`: another process uses the port, or this process is not allowed to open it.
 * - `BAD_OPTION`: the port cannot be opened for another reason, for example because the address is
 *   invalid. Also if `host` is not a loopback address, and the options contain neither `tls` nor
 *   `insecure: true`.
 */
export function listen(options: ListenOptions, done: Done<Listener>): void {
  const { host, port, insecure = false, tls, clients, files, hasDescriptors = (): boolean => true } = options;
  if (tls === undefined && !insecure && !isLoopback(host)) {
    const message = `refused to listen at ${host}: without TLS everybody who reaches that address can read and change everything. Set \`tls\`, listen at 127.0.0.1, or set \`insecure: true\``;
    const error = new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { host, port } });
    return void setImmediate(() => done(error, null as never));
  }
  const limits = { ...NET_LIMITS, ...options.limits };
  const counters = createCounters();
  const { server, renew } = createServer(options, limits.clientHelloMs);
  const admission = new Admission({ limits, hasDescriptors, files, counters });
  const upgrades = new WebSocketUpgrades(options, limits, counters, admission);
  const { http = replyNotFound } = options;
  server.on("connection", (socket) => {
    socket.setNoDelay(true);
    admission.addConnection(socket);
  });
  server.on(
    "request",
    limitOpenResponses((request, response) => {
      reduceTargetToPath(request);
      http(request, response, admission.addRequest(request.socket, response));
    }),
  );
  server.on("upgrade", (request: IncomingMessage, stream: Duplex, head: Buffer) => {
    admission.removeUpgraded(stream);
    reduceTargetToPath(request);
    upgrades.upgrade(request, stream, head);
  });

  openPort(server, { host, port, option: "listen" }, (error) => {
    if (error !== null) return done(error, null as never);
    server.on("error", () => counters.add("listener-errors"));
    const address = server.address() as AddressInfo;
    const displayedHost = host.includes(":") ? `[${host}]` : host;
    done(null, {
      host,
      boundAddress: address.address,
      port: address.port,
      endpoint: `${tls === undefined ? "ws" : "wss"}://${displayedHost}:${address.port}`,
      counters: () => counters.read(),
      renew,
      acceptInProcess: (open, owner) => upgrades.acceptInProcess(open, owner),
      close(onClosed) {
        clients?.close();
        // Terminate connections that miss the close handshake.
        const terminateTimer = setTimeout(() => upgrades.terminate(), CLOSE_HANDSHAKE_MS);
        server.close(() => {
          clearTimeout(terminateTimer);
          onClosed();
        });
        // Close connections whose TLS handshake is not complete. The HTTP server does not know them
        // yet.
        admission.close();
        server.closeAllConnections();
      },
    });
  });
}

/**
 * Creates the HTTP or HTTPS server, and the function that changes its certificates.
 *
 * @param headersMs - milliseconds in which the headers of a request must arrive. `Admission` also
 * limits the time from the start of a connection to its first request, TLS handshake included.
 */
function createServer(
  { tls }: ListenOptions,
  headersMs: number,
): { readonly server: Server; readonly renew: (tls: NodeTls) => void } {
  const httpOptions = {
    shouldUpgradeCallback: asksForWebSocket,
    headersTimeout: headersMs,
    keepAliveTimeout: KEEP_ALIVE_MS,
    connectionsCheckingInterval: REQUEST_CHECK_MS,
  };
  if (tls === undefined) return { server: createHttpServer(httpOptions), renew: () => undefined };
  const server = createHttpsServer({ ...tls, ...TLS_OPTIONS, ...httpOptions });
  return { server, renew: (renewed) => server.setSecureContext({ ...renewed, ...TLS_OPTIONS }) };
}

/** Java and `curl --http2` offer an upgrade to `h2c`, and expect a plain response from a server that declines. */
function asksForWebSocket({ headers }: IncomingMessage): boolean {
  return /\bwebsocket\b/i.test(headers.upgrade ?? "");
}

/** Closes a connection that could keep the node busy with thousands of requests in one packet. */
export function limitOpenResponses(http: RequestListener): RequestListener {
  const counts = new WeakMap<Duplex, number>();
  return (request, response) => {
    const { socket } = request;
    const count = counts.get(socket) ?? 0;
    if (count === OPEN_RESPONSES_MAX) return void socket.destroy();
    counts.set(socket, count + 1);
    response.on("close", () => counts.set(socket, counts.get(socket)! - 1));
    http(request, response);
  };
}

function replyNotFound(_request: IncomingMessage, response: ServerResponse): void {
  response.writeHead(404).end("not found\n");
}

/** Opens the port. Tries again while the system lacks file descriptors or memory. */
export function openPort(server: TcpServer, address: ListenAddress, done: (error: QuorateError | null) => void): void {
  const { host, port } = address;
  let attempts = 1;
  const retryOrFail = (cause: NodeJS.ErrnoException): void => {
    if (SHORTAGE_CODES.has(cause.code) && attempts++ < LISTEN_ATTEMPTS) {
      server.once("error", retryOrFail);
      return void setTimeout(() => server.listen({ port, host, backlog: BACKLOG }), LISTEN_PAUSE_MS);
    }
    done(listenError(address, cause));
  };
  server.once("error", retryOrFail);
  server.once("listening", () => {
    server.off("error", retryOrFail);
    done(null);
  });
  server.listen({ port, host, backlog: BACKLOG });
}
