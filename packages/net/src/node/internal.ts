/** What the other packages of the workspace use. Users cannot import this file. */
export type { Access, Rights } from "../server/access.ts";
export { type DialNodeOptions, dialWebSocket } from "./dial.ts";
export { listen, type Listener } from "./listen.ts";
export type { ListenOptions, PortHandler } from "./listen-options.ts";
export { createPeerTransport, type NodePeerTransport, type NodePeerTransportOptions } from "./peer-transport.ts";
export { type CertificateOwner, type NodeTls } from "./tls.ts";
export { isNodeHost, isNodeOrigin, isWelcomeOrigin } from "./origins.ts";
export { type LinkShapes, shapeLinks } from "./shaped-links.ts";
export { readCertificateOwner, readOwner, formatOwnerUri } from "./tls.ts";
export { isLoopback } from "./loopback.ts";
export { Admission, type FileBudget, type HttpConnection } from "./admission.ts";
export { reduceTargetToPath } from "./request-target.ts";
export { toCountedAddress } from "./client-address.ts";
export { KEEP_ALIVE_MS, limitOpenResponses, openPort, TLS_OPTIONS } from "./listen.ts";
