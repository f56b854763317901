/**
 * Messages and connections.
 *
 * - `codec/`: the bytes of all frames.
 * - `server/`: the port for clients, which passes requests on to leaders.
 * - `node/`: the sockets of Node.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export { dialInProcess, type DialInProcessOptions } from "./dial-in-process.ts";
export { NO_MACHINE, probeRead } from "./server/leader-check.ts";
export { guardClient } from "./server/client-guard.ts";
export type { Access, CertificateOwner, Rights } from "./server/access.ts";
export { AddressCounts } from "./address-counts.ts";
export { createCounters } from "./counters.ts";
export { dialWithoutStatus } from "./dial-websocket.ts";
export { decodeStatus, encodeStatus } from "./codec/status.ts";
export { createInProcessOpener } from "./in-process-sockets.ts";
