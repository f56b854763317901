import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";
import { SUB_PROTOCOL } from "../codec/index.ts";
import type { Counters } from "../counters.ts";
import { CLIENT_PATH } from "../dial-websocket.ts";
import type { NetLimits } from "../limits.ts";
import { PARTS_PROTOCOL, sendInParts } from "../message-parts.ts";
import { PEER_PATH } from "../peers/peer-transport.ts";
import type { Socket, SocketEvents } from "../socket.ts";
import type { Admission } from "./admission.ts";
import { requireNodeCertificate } from "./certified-peer.ts";
import { toCountedAddress } from "./client-address.ts";
import { guardClient } from "../server/client-guard.ts";
import type { ListenOptions } from "./listen-options.ts";
import { isWelcomeOrigin } from "./origins.ts";
import { wrapNodeSocket } from "./socket.ts";
import { readCertificateOwner, type CertificateOwner } from "./tls.ts";

const WEBSOCKET_OPTIONS = {
  noServer: true,
  perMessageDeflate: false,
  skipUTF8Validation: true,
  allowSynchronousEvents: true,
  clientTracking: false,
  handleProtocols: (offered: Set<string>): string | false => (offered.has(SUB_PROTOCOL) ? SUB_PROTOCOL : false),
} as const;

/**
 * Why a connection must not become a WebSocket. `counter` is the name under which the refusal is
 * counted.
 */
interface UpgradeRefusal {
  readonly status: string;
  readonly counter: string;
  readonly reason: string;
}

function offers(headers: IncomingMessage["headers"], protocol: string): boolean {
  return (headers["sec-websocket-protocol"] ?? "").split(",").some((name) => name.trim() === protocol);
}

/**
 * Turns connections into WebSockets, and passes them to the transport between nodes or to the
 * client port. Connections that are not allowed get an HTTP error instead.
 */
export class WebSocketUpgrades {
  readonly #options: ListenOptions;
  readonly #limits: NetLimits;
  readonly #counters: Counters;
  readonly #admission: Admission;
  readonly #peerSocketServer: WebSocketServer;
  readonly #clientSocketServer: WebSocketServer;
  /**
   * Connections that have become WebSockets. When the HTTP server closes, it waits for them but
   * does not close them itself.
   */
  readonly #upgraded = new Set<Duplex>();

  constructor(options: ListenOptions, limits: NetLimits, counters: Counters, admission: Admission) {
    this.#admission = admission;
    this.#options = options;
    this.#limits = limits;
    this.#counters = counters;
    // The peer transport or the client port may close a connection right after the upgrade. Such a
    // connection counts toward no limit. So end it soon if the other side does not answer the close
    // frame.
    const webSocketOptions = { ...WEBSOCKET_OPTIONS, closeTimeout: limits.helloMs };
    this.#peerSocketServer = new WebSocketServer({ ...webSocketOptions, maxPayload: limits.peerFrameBytesMax });
    this.#clientSocketServer = new WebSocketServer({ ...webSocketOptions, maxPayload: limits.clientFrameBytesMax });
  }

  /** Handles the event `upgrade` of the HTTP server. */
  upgrade(request: IncomingMessage, stream: Duplex, head: Buffer): void {
    stream.on("error", () => this.#counters.add("broken-connections"));
    stream.on("close", () => this.#upgraded.delete(stream));
    this.#upgraded.add(stream);
    const owner = this.#options.tls === undefined ? undefined : readCertificateOwner(stream);
    const path = (request.url ?? "").split("?")[0];
    const refusal = this.#findRefusal(path, request, owner);
    if (refusal !== null) {
      const { status, counter, reason } = refusal;
      this.#counters.add(counter);
      // `end` closes only one direction. The caller could keep the other direction open, and with
      // it our file descriptor.
      stream.once("finish", () => stream.destroy());
      stream.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain\r\n\r\n${reason}\n`);
    } else if (path === PEER_PATH) {
      this.#peerSocketServer.handleUpgrade(request, stream, head, (socket) => {
        const open = (events: SocketEvents): Socket => wrapNodeSocket(socket, events, stream);
        this.#options.peers!.accept(owner === undefined ? open : requireNodeCertificate(open, () => owner));
      });
    } else {
      this.#clientSocketServer.handleUpgrade(request, stream, head, (socket) => {
        const open = (events: SocketEvents): Socket => {
          const whole = wrapNodeSocket(socket, events, stream);
          return offers(request.headers, PARTS_PROTOCOL) ? sendInParts(whole) : whole;
        };
        this.#options.clients!.accept(
          this.#guard(open, request.headers.origin, owner ?? null),
          toCountedAddress(request.socket),
          this.#admission.addClient(stream),
        );
      });
    }
  }

  /** See `Listener.acceptInProcess`. */
  acceptInProcess(open: (events: SocketEvents) => Socket, owner: CertificateOwner | null): void {
    this.#options.clients!.accept(this.#guard(open, undefined, owner), "localhost");
  }

  /** Closes all WebSockets without a close handshake. */
  terminate(): void {
    for (const stream of this.#upgraded) stream.destroy();
  }

  /**
   * Returns why the connection must not become a WebSocket, or null if it may.
   *
   * @param owner - the owner of the caller's certificate; null if it presented no valid one, and
   * undefined without TLS.
   */
  #findRefusal(
    path: string | undefined,
    { headers }: IncomingMessage,
    owner: CertificateOwner | null | undefined,
  ): UpgradeRefusal | null {
    const { peers, clients, origins = [] } = this.#options;
    const { origin, host } = headers;
    if (!offers(headers, SUB_PROTOCOL)) {
      return {
        status: "400 Bad Request",
        counter: "refused-wrong-protocol",
        reason: `the sub-protocol is ${SUB_PROTOCOL}`,
      };
    }
    const forbidden = (counter: string, reason: string): UpgradeRefusal => ({
      status: "403 Forbidden",
      counter,
      reason,
    });
    if (path === PEER_PATH && peers !== undefined) {
      // Refuse a caller without a node certificate now, before its WebSocket opens. The WebSocket
      // of a peer accepts much larger frames than the WebSocket of a client.
      if (owner !== undefined && !(owner !== null && owner.node > 0)) {
        return forbidden("refused-certificates", "peers present the certificate of a node");
      }
      return origin === undefined ? null : forbidden("refused-origin", "peers are not web pages");
    }
    if (path === CLIENT_PATH && clients !== undefined) {
      const isWelcome = origin === undefined || isWelcomeOrigin(origin, host, origins, peers?.endpoints.values() ?? []);
      return isWelcome
        ? null
        : forbidden("refused-origin", `pages of ${origin} may not connect: add this origin to \`origins\``);
    }
    const reason = `WebSockets are accepted only at ${PEER_PATH} and ${CLIENT_PATH}`;
    return { status: "404 Not Found", counter: "refused-path", reason };
  }

  #guard(
    open: (events: SocketEvents) => Socket,
    origin: string | undefined,
    owner: CertificateOwner | null,
  ): (events: SocketEvents) => Socket {
    const access = (origin === undefined ? undefined : this.#options.pageAccess) ?? this.#options.access;
    if (access === undefined) return open;
    return guardClient(open, {
      access,
      owner,
      counters: this.#counters,
      limits: this.#limits,
      endOfTurn: setImmediate,
    });
  }
}
