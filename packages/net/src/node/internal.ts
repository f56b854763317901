/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export { isNodeHost, isNodeOrigin } from "./origins.ts";
export { type LinkShapes, shapeLinks } from "./shaped-links.ts";
export { readCertificateOwner, readOwner, formatOwnerUri } from "./tls.ts";
