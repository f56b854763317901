/**
 * Messages and connections.
 *
 * - `codec/`: the bytes of all frames.
 * - `server/`: the port for clients, which passes requests on to leaders.
 * - `node/`: the sockets of Node.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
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
export { dialInProcess, type DialInProcessOptions } from "./dial-in-process.ts";
export { NO_MACHINE, probeRead } from "./server/leader-check.ts";
export { guardClient } from "./server/client-guard.ts";
export type { Access, CertificateOwner, Rights } from "./server/access.ts";
export { AddressCounts } from "./address-counts.ts";
export { createCounters } from "./counters.ts";
export { dialWithoutStatus } from "./dial-websocket.ts";
export { decodeStatus, encodeStatus } from "./codec/status.ts";
export { createInProcessOpener } from "./in-process-sockets.ts";
