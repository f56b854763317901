export { browserSocket, type PlatformSocket, type PlatformSocketConstructor } from "./browser-socket.ts";
export { dialOver, type DialWebSocketOptions } from "./dial-websocket.ts";
export { CloseCode } from "./handshake.ts";
export { NET_LIMITS, type NetLimits, type PerClientLimits } from "./limits.ts";
export type { PeerStatus } from "./peers/peer-status.ts";
export { createPeerTransportOver, type PeerTransport, type PeerTransportOptions } from "./peers/peer-transport.ts";
export { type ClientPort, type ClientPortOptions, createClientPort } from "./server/client-port.ts";
export type { AnswerNodeRequest, ServedReplica, ServedWatcher } from "./server/port-context.ts";
export type { RelayCarrier, RelayObserver, RelaySocketsOptions } from "./server/relay-sockets.ts";
export type { OpenSocket, Socket, SocketEnd, SocketEvents } from "./socket.ts";

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  dialInProcess,
  /** @deprecated Internal. */
  type DialInProcessOptions,
} from "./dial-in-process.ts";
export {
  /** @deprecated Internal. */
  probeRead,
} from "./server/leader-check.ts";

// Names of the first release.
export {
  /** @deprecated Use `ServedReplica`. */
  type ServedReplica as Served,
} from "./server/port-context.ts";
export {
  /** @deprecated Use `PlatformSocketConstructor`. */
  type PlatformSocketConstructor as PlatformWebSocket,
} from "./browser-socket.ts";
