/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export { isNodeHost, isNodeOrigin } from "./origins.ts";
export { type LinkShapes, shapeLinks } from "./shaped-links.ts";
export { readCertificateOwner, readOwner, formatOwnerUri } from "./tls.ts";
export { isLoopback } from "./loopback.ts";
export { Admission } from "./admission.ts";
export { toCountedAddress } from "./client-address.ts";
export { KEEP_ALIVE_MS, limitOpenResponses, openPort, TLS_OPTIONS } from "./listen.ts";
