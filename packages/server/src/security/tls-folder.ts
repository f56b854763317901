import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { QuorateError } from "@quorate/base";
import { shellWord } from "@quorate/io";
import { type NodeTls, readOwner } from "@quorate/net/node";

/**
 * The files of a TLS folder, in PEM format. `quorate certs` makes such folders, and so do
 * cert-manager and other tools for Kubernetes.
 */
export const TLS_FILES = { ca: "ca.crt", cert: "tls.crt", key: "tls.key" } as const;

/**
 * Reads the certificates of a client. Without `tls.crt` and `tls.key`, the client presents no
 * certificate.
 *
 * @throws QuorateError `BAD_OPTION` if `ca.crt` is missing, if only one of the other two files
 * exists, or if a file cannot be read.
 */
export function readClientTls(folder: string): NodeTls {
  const ca = read(folder, TLS_FILES.ca);
  const [cert, key] = [TLS_FILES.cert, TLS_FILES.key].map((name) => readIfPresent(folder, name));
  if (cert === undefined && key === undefined) return { ca };
  return { ca, cert: cert ?? read(folder, TLS_FILES.cert), key: key ?? read(folder, TLS_FILES.key) };
}

export interface NodeCertificates extends NodeTls {
  /** When the certificate or one that vouches for it expires, in milliseconds since 1970. */
  readonly endsMs: number;
}

/**
 * Reads the certificates of node `node`, and checks that they belong to it.
 *
 * @throws QuorateError `BAD_OPTION` if a file cannot be read, if the files do not belong together,
 *   or if the certificate has expired or belongs to another node or cluster.
 */
export function readNodeTls(folder: string, cluster: string, node: number): NodeCertificates {
  const [ca, cert, key] = [TLS_FILES.ca, TLS_FILES.cert, TLS_FILES.key].map((name) => read(folder, name));
  const path = join(folder, TLS_FILES.cert);
  const [certificate, ...intermediates] = certificatesIn(path, cert!);
  const owner = readOwner({ subjectaltname: certificate.subjectAltName ?? "" });
  if (owner?.cluster !== cluster || owner.node !== node) {
    throw tlsError(
      `${path} does not belong to node ${node} of cluster "${cluster}". Make one: quorate certs --cluster ${shellWord(cluster)} --peers ${node}=HOST:PORT`,
    );
  }
  if (Date.parse(certificate.validTo) < Date.now()) {
    throw tlsError(
      `${path} expired on ${certificate.validTo}. Replace it: quorate certs --cluster ${shellWord(cluster)} --peers ${node}=HOST:PORT --renew`,
    );
  }
  const keyPath = join(folder, TLS_FILES.key);
  if (!matchesKey(certificate, keyPath, key!))
    throw tlsError(`${keyPath} is not the key of ${path}. Copy the whole folder again`);
  const caPath = join(folder, TLS_FILES.ca);
  // The other nodes trust the same authority. They would refuse a certificate that it did not sign.
  const endsMs = chainEndsMs(certificate, intermediates, certificatesIn(caPath, ca!));
  if (endsMs === -Infinity) {
    throw tlsError(`the authority in ${caPath} did not sign ${path}. Copy the whole folder again`);
  }
  if (endsMs < Date.now()) {
    throw tlsError(
      `the authority that signed ${path} expired at ${new Date(endsMs).toISOString()}. Make a new one: quorate certs with another --folder`,
    );
  }
  return { ca: ca!, cert: cert!, key: key!, endsMs };
}

/** Returns the certificates in a PEM file, at least one. */
export function certificatesIn(path: string, pem: Buffer): readonly [X509Certificate, ...X509Certificate[]] {
  const blocks = pem.toString("latin1").match(/-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----/gs) ?? [];
  try {
    const [first, ...others] = blocks.map((block) => new X509Certificate(block));
    if (first !== undefined) return [first, ...others];
  } catch (cause) {
    throw tlsError(`${path} is not a certificate in PEM format`, cause);
  }
  throw tlsError(`${path} is not a certificate in PEM format`);
}

export function matchesKey(certificate: X509Certificate, path: string, key: Buffer): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(key));
  } catch (cause) {
    throw tlsError(`${path} is not a private key in PEM format`, cause);
  }
}

/**
 * Returns until when a chain from the certificate to an authority is valid, directly or through
 * intermediate certificates; `-Infinity` if there is none.
 */
export function chainEndsMs(
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): number {
  const isIssuer = (issuer: X509Certificate): boolean =>
    certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
  const issuersEndMs = Math.max(
    ...authorities.filter(isIssuer).map(({ validTo }) => Date.parse(validTo)),
    ...intermediates.filter(isIssuer).map((issuer) => {
      const others = intermediates.filter((other) => other !== issuer);
      return chainEndsMs(issuer, others, authorities);
    }),
  );
  return Math.min(Date.parse(certificate.validTo), issuersEndMs);
}

function read(folder: string, name: string): Buffer {
  return readPem(join(folder, name));
}

export function readPem(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    throw tlsError(`${path} cannot be read: ${(cause as Error).message}`, cause);
  }
}

function readIfPresent(folder: string, name: string): Buffer | undefined {
  try {
    return readFileSync(join(folder, name));
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw tlsError(`${join(folder, name)} cannot be read: ${(cause as Error).message}`, cause);
  }
}

export function tlsError(why: string, cause?: unknown): QuorateError {
  return new QuorateError("BAD_OPTION", `TLS cannot be used: ${why}`, { outcome: "not-applied", cause });
}
