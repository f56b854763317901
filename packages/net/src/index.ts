/**
 * `quorate/net`: the protocols of clients and peers, over any WebSocket implementation (docs/low-level/wire-protocol.md).
 * The parts that need Node are in `quorate/net/node`.
 *
 * @example
 * ```ts
 * import { type Client, type ClientOptions, createClient } from "quorate/client";
 * import { browserSocket, dialOver } from "quorate/net";
 *
 * function createBrowserClient(options: Omit<ClientOptions, "dial">): Client {
 *   return createClient({ ...options, dial: dialOver({ clock: options.clock, openSocket: browserSocket() }) });
 * }
 * ```
 * @packageDocumentation
 */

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
export * from "./legacy-exports.ts";
