import { createServer as createHttpServer, type Server as HttpServer } from "node:http";
import {
  constants,
  createServer as createHttp2Server,
  type Http2Server,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { Server as TlsServer } from "node:tls";
import { AddressCounts, createCounters, type NetLimits } from "@quorate/net";
import {
  Admission,
  KEEP_ALIVE_MS,
  limitOpenResponses,
  type NodeTls,
  openPort,
  reduceTargetToPath,
  TLS_OPTIONS,
  toCountedAddress,
} from "@quorate/net/node";
import type { Sender } from "../call.ts";
import { ownError } from "../errors.ts";
import type { EtcdFace } from "../face.ts";
import { Connection } from "./connection.ts";
import { serveJson } from "./gateway.ts";
import { serveGrpc } from "./grpc.ts";
import { RESET_LIMITS, ResetBudget } from "./reset-budget.ts";

/** The start of HTTP/2's preface. */
const PREFACE = "PRI";
/** The default of 64 KiB would let a large value take dozens of round trips. */
const WINDOW_BYTES = 2 << 20;
/** For the answers that are under way when the port closes. */
const CLOSE_MS = 300;

export interface EtcdPortOptions {
  readonly tls: NodeTls | undefined;
  /** Returns `Sender.admit` for the calls of a connection. */
  readonly identify: (socket: Socket) => Sender["admit"];
  readonly backUp: Sender["backUp"];
  readonly onHandshakeFailed: (error: NodeJS.ErrnoException) => void;
  readonly origins: readonly string[];
  readonly limits: NetLimits;
  readonly hasDescriptors: () => boolean;
  readonly face: () => EtcdFace | null;
}

/**
 * The port for etcd's clients. Until a call on a connection is admitted, `Admission` may close it to make room. From then
 * on, it counts against the limits for clients.
 */
export class EtcdPort {
  readonly #options: EtcdPortOptions;
  readonly #counters = createCounters();
  readonly #admission: Admission;
  readonly #server: Server;
  readonly #http1: HttpServer;
  readonly #http2: Http2Server;
  readonly #connections = new WeakMap<Socket, Connection>();
  readonly #all = { connections: new Set<Connection>(), queuedBytes: 0 };
  readonly #established = new Set<Socket>();
  readonly #addresses = new AddressCounts();
  readonly #sessions = new Set<ServerHttp2Session>();
  #closed: Promise<void> | null = null;

  constructor(options: EtcdPortOptions) {
    const { tls, limits, hasDescriptors, origins } = options;
    this.#options = options;
    this.#admission = new Admission({ limits, hasDescriptors, counters: this.#counters });
    // `Connection` bounds the memory. Node's own limit would reset all other calls while one large response waits.
    const settings = { maxConcurrentStreams: limits.inFlightMax, initialWindowSize: WINDOW_BYTES };
    this.#http2 = createHttp2Server({ maxSessionMemory: 2_048, settings, ...RESET_LIMITS });
    this.#http1 = createHttpServer(
      { keepAliveTimeout: KEEP_ALIVE_MS },
      limitOpenResponses((input, output) => {
        reduceTargetToPath(input);
        const { method: verb = "", url = "", headers, socket } = input;
        this.#admission.liftTimeLimit(socket);
        serveJson(this.#connections.get(socket)!, origins, {
          verb,
          url,
          headers,
          input,
          output,
          respond: (status, fields) => output.writeHead(status, fields),
        });
      }),
    );
    const accept = (socket: Socket): void => this.#accept(socket);
    this.#server =
      tls === undefined
        ? createServer(accept)
        : new TlsServer({ ...tls, ...TLS_OPTIONS, ALPNProtocols: ["h2", "http/1.1"] }, accept);
    this.#server.on("tlsClientError", options.onHandshakeFailed);
    this.#server.on("connection", (socket) => {
      // A watch may be silent for days, so only TCP's probes find a client whose machine has gone.
      socket.setNoDelay(true).setKeepAlive(true, limits.clientSilenceMs);
      this.#admission.addConnection(socket);
    });
  }

  get connectionCount(): number {
    return this.#established.size;
  }

  counters(): Readonly<Record<string, number>> {
    return this.#counters.read();
  }

  /** Resolves with the number of the port. Errors: as for `listen` of `@quorate/net`. */
  listen(host: string, port: number): Promise<number> {
    return new Promise((resolve, reject) =>
      openPort(this.#server, { host, port, option: "etcd" }, (error) => {
        if (error !== null) return reject(error);
        this.#server.on("error", () => this.#counters.add("listener-errors"));
        resolve((this.#server.address() as AddressInfo).port);
      }),
    );
  }

  renew(tls: NodeTls): void {
    if (this.#server instanceof TlsServer) this.#server.setSecureContext({ ...tls, ...TLS_OPTIONS });
  }

  /** Sends the clients to other nodes. The calls that have begun go on. */
  turnAway(): void {
    this.#closed ??= new Promise((resolve) => this.#server.close(() => resolve()));
    for (const session of this.#sessions) session.close();
  }

  async close(): Promise<void> {
    this.turnAway();
    this.#admission.close();
    const timer = setTimeout(() => this.#established.forEach((socket) => socket.destroy()), CLOSE_MS);
    await this.#closed;
    clearTimeout(timer);
  }

  #accept(socket: Socket): void {
    socket.on("error", () => this.#counters.add("broken-connections"));
    const sniff = (): void => {
      const start = socket.read(PREFACE.length) as Buffer | null;
      if (start === null) return;
      socket.off("readable", sniff).unshift(start);
      const connection = this.#describe(socket);
      this.#connections.set(socket, connection);
      if (start.toString() !== PREFACE) return void this.#http1.emit("connection", socket);
      // Node hides the socket of a session, but announces the session before `emit` returns.
      const serve = (session: ServerHttp2Session): void => this.#serve(session, socket, connection);
      this.#http2.on("session", serve).emit("connection", socket);
      this.#http2.off("session", serve);
    };
    socket.on("readable", sniff);
  }

  #serve(session: ServerHttp2Session, socket: Socket, connection: Connection): void {
    this.#sessions.add(session);
    session.on("close", () => this.#sessions.delete(session));
    session.once("remoteSettings", () => {
      this.#admission.liftTimeLimit(socket);
      if (!session.destroyed) session.setLocalWindowSize(4 * WINDOW_BYTES);
    });
    const countReset = (): void => this.#counters.add("broken-calls");
    const budget = new ResetBudget();
    // After a graceful GOAWAY, the client opens another connection, its calls here go on, and Node counts no more.
    const spendReset = (): void => {
      if (!budget.take()) session.close();
    };
    function onClose(this: ServerHttp2Stream): void {
      // A client also resets a call that the server has ended before the last request.
      if (this.rstCode !== constants.NGHTTP2_NO_ERROR || !this.readableEnded) spendReset();
    }
    session.on("stream", (stream, headers) => {
      stream.on("error", countReset).on("close", onClose);
      if (headers["content-type"]?.startsWith("application/grpc") === true && headers.origin === undefined)
        return serveGrpc(connection, stream, headers);
      serveJson(connection, this.#options.origins, {
        verb: headers[":method"] ?? "",
        url: headers[":path"] ?? "",
        headers,
        input: stream,
        output: stream,
        respond(status, fields) {
          if (!stream.closed && !stream.destroyed) stream.respond({ ...fields, ":status": status });
        },
      });
    });
  }

  #describe(socket: Socket): Connection {
    const { identify, backUp, face, limits } = this.#options;
    const connection = new Connection({
      client: `${socket.remoteAddress} port ${socket.remotePort}`,
      admit: identify(socket),
      backUp,
      bytesMax: limits.inFlightBytesMax,
      all: this.#all,
      face,
      establish: () => this.#establish(socket),
      evict: () => {
        this.#counters.add("closed-slow-clients");
        socket.destroy();
      },
    });
    socket.on("close", () => connection.closed());
    return connection;
  }

  #establish(socket: Socket): void {
    if (this.#established.has(socket) || socket.destroyed) return;
    const { connectionsMax, connectionsPerAddressMax } = this.#options.limits;
    const address = toCountedAddress(socket);
    if (this.#established.size >= connectionsMax || this.#addresses.getCount(address) >= connectionsPerAddressMax) {
      this.#counters.add("refused-too-many");
      throw ownError(
        "resourceExhausted",
        `a node takes ${connectionsMax} connections (its limit connectionsMax), and ${connectionsPerAddressMax} from one address`,
      );
    }
    this.#admission.removeUpgraded(socket);
    this.#established.add(socket);
    this.#addresses.add(address);
    socket.on("close", () => {
      this.#established.delete(socket);
      this.#addresses.remove(address);
    });
  }
}
