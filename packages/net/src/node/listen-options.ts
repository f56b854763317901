import type { IncomingMessage, ServerResponse } from "node:http";
import type { NetLimits } from "../limits.ts";
import type { PeerTransport } from "../peers/peer-transport.ts";
import type { ClientPort } from "../server/client-port.ts";
import type { Access } from "../server/access.ts";
import type { FileBudget, HttpConnection } from "./admission.ts";
import type { NodeTls } from "./tls.ts";

export type PortHandler = (request: IncomingMessage, response: ServerResponse, connection: HttpConnection) => void;

/** Options of `listen`. One port serves peers, clients and HTTP. */
export interface ListenOptions {
  /** The address or name to listen at, for example `127.0.0.1`. */
  readonly host: string;
  /** The port number; 0 lets the system choose one. */
  readonly port: number;
  /**
   * Whether the node may listen at any address without TLS. Everybody who can reach the port can
   * then read and change everything. By default, only loopback addresses are allowed without TLS.
   */
  readonly insecure?: boolean;
  /**
   * If set, the port serves `wss:` and `https:` instead of `ws:` and `http:`. Peers must then
   * present the certificate of a node, signed by `ca`. Clients may present one; `access` decides
   * whether they must.
   */
  readonly tls?: NodeTls;
  /**
   * Origins of web pages that may connect from a browser, for example `https://admin.example.org`.
   * The default is none.
   *
   * Some pages may connect even if their origin is not listed:
   * - pages that any node of the cluster serves, if the browser opened them at the address that
   *   `peers` has for that node
   * - pages that this node serves, if the browser opened them at `localhost` or at an IP address
   *
   * The origins of all other pages must be listed. Otherwise an attacker could make a host name of
   * their own resolve to this node, and connect from a page with that name (DNS rebinding).
   */
  readonly origins?: readonly string[];
  readonly peers?: PeerTransport;
  readonly clients?: ClientPort;
  /**
   * Decides which clients may connect, and what they may do. By default, all clients may do
   * everything.
   */
  readonly access?: Access;
  /** Replaces `access` for web pages, that is, for connections with the header `Origin`. */
  readonly pageAccess?: Access;
  /**
   * Handles every HTTP request that does not open a WebSocket. By default, the node replies
   * with 404.
   */
  readonly http?: PortHandler;
  /**
   * Returns whether the process has enough file descriptors for another connection. Called for each
   * accepted connection. While it returns false, the node closes expendable connections
   * (see `Admission`). By default, it always returns true.
   */
  readonly hasDescriptors?: () => boolean;
  readonly files?: FileBudget;
  readonly limits?: Partial<NetLimits>;
}
