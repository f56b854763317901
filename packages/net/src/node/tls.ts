import type { Duplex } from "node:stream";
import { type PeerCertificate, TLSSocket } from "node:tls";
import type { CertificateOwner } from "../server/access.ts";

export type { CertificateOwner };

/**
 * Certificates for a TLS connection, in PEM format: the authority to trust (`ca`), and the
 * certificate and key to present.
 */
export interface NodeTls {
  readonly ca?: string | Buffer;
  readonly cert?: string | Buffer;
  readonly key?: string | Buffer;
}

const OWNER_URI = /^URI:quorate:\/\/\/?(?<cluster>[^/?#\s]+)\/(?:node\/(?<node>[1-9]\d{0,3})|client\/[^/?#\s]+)$/;

/** Returns the URI by which a certificate names its owner. */
export function formatOwnerUri(
  cluster: string,
  owner: { readonly node: number } | { readonly client: string },
): string {
  const path = "node" in owner ? `node/${owner.node}` : `client/${encodeName(owner.client)}`;
  // Go refuses a certificate with a URI whose host is no domain name. Such a name goes in the path.
  const isDomain = /^[\w~!*()-]+(?:\.[\w~!*()-]+)*$/.test(cluster);
  return `quorate://${isDomain ? "" : "/"}${encodeName(cluster)}/${path}`;
}

function encodeName(name: string): string {
  // Node.js would quote a name with an apostrophe, and `readOwner` refuses quoted names.
  return encodeURIComponent(name).replaceAll("'", "%27");
}

/**
 * Returns the owner that a certificate names; null if it names none, or several. Check first that a
 * trusted authority signed the certificate.
 */
export function readOwner({ subjectaltname = "" }: Partial<PeerCertificate>): CertificateOwner | null {
  // Refuse quoted names. Node.js quotes a name that could be mistaken for several names, and
  // `formatOwnerUri` never creates such a name.
  if (subjectaltname.includes('"')) return null;
  const owners = subjectaltname.split(", ").filter((name) => name.startsWith("URI:quorate:"));
  const parts = owners.length === 1 ? OWNER_URI.exec(owners[0]!)?.groups : undefined;
  if (parts === undefined) return null;
  try {
    return { cluster: decodeURIComponent(parts["cluster"]!), node: Number(parts["node"] ?? 0) };
  } catch {
    // The name is not a valid URI component.
    return null;
  }
}

/**
 * Returns the owner of the certificate that the other side presented; null if there is no valid
 * one.
 */
export function readCertificateOwner(stream: Duplex): CertificateOwner | null {
  return stream instanceof TLSSocket && stream.authorized ? readOwner(stream.getPeerCertificate()) : null;
}
