import { generateKeyPairSync, randomBytes } from "node:crypto";
import { isIP } from "node:net";

import forge from "node-forge";

/** A certificate and its private key, in PEM format. */
export interface CertificateWithKey {
  readonly cert: string;
  readonly key: string;
}

/** The owner of a new certificate, and how long the certificate is valid. */
export interface Subject {
  /** The name that people see in the certificate. */
  readonly name: string;
  /** The URI that identifies a node or client of the cluster. */
  readonly uri: string;
  /** Host names and IP addresses at which the owner serves. Empty for a client. */
  readonly hosts: readonly string[];
  /** Days until the certificate expires. */
  readonly days: number;
}

const DAY_MS = 86_400_000;
/**
 * The validity of a certificate begins this many milliseconds before its creation, because the
 * clocks of other machines may lag behind.
 */
const CLOCK_SKEW_MS = 3_600_000;
const AUTHORITY_DAYS = 3_650;

/**
 * Creates the authority of a cluster, which signs the certificates of its nodes and clients.
 *
 * While an authority is replaced, nodes and clients trust both the old and the new one. OpenSSL
 * finds the authority of a certificate by its name, so each authority needs a name of its own. The
 * random part comes before the name of the cluster, because long names are cut.
 */
export function makeAuthority(cluster: string): CertificateWithKey {
  const id = randomBytes(8).toString("hex");
  const { certificate, key } = createUnsigned(`Quorate authority ${id} of ${cluster}`, AUTHORITY_DAYS);
  certificate.setIssuer(certificate.subject.attributes);
  certificate.setExtensions([
    { name: "basicConstraints", cA: true, critical: true },
    { name: "keyUsage", keyCertSign: true, cRLSign: true, critical: true },
    { name: "subjectKeyIdentifier" },
  ]);
  return sign(certificate, key, key);
}

/** Creates a key and a certificate for it, signed by `authority`. */
export function makeCertificate(
  authority: CertificateWithKey,
  { name, uri, hosts, days }: Subject,
): CertificateWithKey {
  const { certificate, key } = createUnsigned(name, days);
  certificate.setIssuer(forge.pki.certificateFromPem(authority.cert).subject.attributes);
  // Types of names: 2 host name, 6 URI, 7 IP address (RFC 5280, section 4.2.1.6).
  const names = hosts.map((host) => (isIP(host) === 0 ? { type: 2, value: host } : { type: 7, ip: host }));
  certificate.setExtensions([
    { name: "basicConstraints", cA: false, critical: true },
    { name: "keyUsage", digitalSignature: true, keyEncipherment: true, critical: true },
    // The owner of a client's certificate must not be able to pose as a server.
    { name: "extKeyUsage", clientAuth: true, serverAuth: hosts.length > 0 },
    { name: "subjectAltName", altNames: [{ type: 6, value: uri }, ...names] },
  ]);
  return sign(certificate, key, authority.key);
}

function createUnsigned(name: string, days: number): { certificate: forge.pki.Certificate; key: string } {
  // The library `node-forge` creates keys slowly, so `node:crypto` creates them.
  const { publicKey, privateKey } = generateKeyPairSync("rsa", {
    modulusLength: 2048,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  const certificate = forge.pki.createCertificate();
  certificate.publicKey = forge.pki.publicKeyFromPem(publicKey);
  // A serial number must be positive, so its first byte must be below 0x80.
  certificate.serialNumber = `01${randomBytes(15).toString("hex")}`;
  certificate.validity.notBefore = new Date(Date.now() - CLOCK_SKEW_MS);
  certificate.validity.notAfter = new Date(Date.now() + days * DAY_MS);
  certificate.setSubject([{ name: "commonName", value: name.slice(0, 64) }]);
  return { certificate, key: privateKey };
}

function sign(certificate: forge.pki.Certificate, key: string, signingKey: string): CertificateWithKey {
  certificate.sign(forge.pki.privateKeyFromPem(signingKey), forge.md.sha256.create());
  return { cert: forge.pki.certificateToPem(certificate), key };
}
