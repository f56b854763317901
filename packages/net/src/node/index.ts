/**
 * `quorate/net/node`: WebSockets and TLS on Node. `listen` opens the port of a node, `createPeerTransport` connects it to
 * its peers, and `dialWebSocket` connects a client.
 *
 * @example
 * ```ts
 * import { createNodeClock } from "quorate/log/node";
 * import { dialWebSocket } from "quorate/net/node";
 *
 * // For createClient of quorate/client. It accepts only nodes of the cluster "prod".
 * export const dial = dialWebSocket({ clock: createNodeClock(), cluster: "prod" });
 * ```
 * @packageDocumentation
 */

export type { Access, Rights } from "../server/access.ts";
export { type DialNodeOptions, dialWebSocket } from "./dial.ts";
export { listen, type Listener } from "./listen.ts";
export type { ListenOptions } from "./listen-options.ts";
export { createPeerTransport, type NodePeerTransport, type NodePeerTransportOptions } from "./peer-transport.ts";
export { type CertificateOwner, type NodeTls } from "./tls.ts";

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  isNodeHost,
  /** @deprecated Internal. */
  isNodeOrigin,
} from "./origins.ts";
export {
  /** @deprecated Internal. */
  readCertificateOwner,
  /** @deprecated Internal. */
  readOwner,
  /** @deprecated Internal. */
  formatOwnerUri,
} from "./tls.ts";
