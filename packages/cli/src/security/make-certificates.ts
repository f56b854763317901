// `@peculiar/x509` needs this polyfill to be loaded first.
import "reflect-metadata";

import {
  createPrivateKey,
  generateKeyPair,
  type KeyObject,
  randomBytes,
  webcrypto,
  X509Certificate,
} from "node:crypto";
import { isIP } from "node:net";
import { domainToASCII } from "node:url";
import { promisify } from "node:util";

import * as x509 from "@peculiar/x509";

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
  /** Days until the certificate expires, unless its authority expires earlier. */
  readonly days: number;
}

const DAY_MS = 86_400_000;
/**
 * The validity of a certificate begins this many milliseconds before its creation, because the
 * clocks of other machines may lag behind.
 */
const CLOCK_SKEW_MS = 3_600_000;
const AUTHORITY_DAYS = 3_650;
/** RFC 5280, `ub-common-name`. */
const NAME_CHARACTERS_MAX = 64;

/** By the curve of the authority's key, or else by its type. */
const SIGNATURES: Readonly<Record<string, { name: string; hash?: string; namedCurve?: string }>> = {
  rsa: { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" },
  prime256v1: { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" },
  secp384r1: { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" },
  secp521r1: { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" },
};

const { keyCertSign, cRLSign, digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;

/**
 * Creates the authority of a cluster, which signs the certificates of its nodes and clients.
 *
 * While an authority is replaced, nodes and clients trust both the old and the new one. OpenSSL
 * finds the authority of a certificate by its name, so each authority needs a name of its own. The
 * random part comes before the name of the cluster, because long names are cut.
 */
export function makeAuthority(cluster: string, days: number = AUTHORITY_DAYS): Promise<CertificateWithKey> {
  return issue(null, `Quorate authority ${randomBytes(8).toString("hex")} of ${cluster}`, days, [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
  ]);
}

/** Creates a key and a certificate for it, signed by `authority`. */
export function makeCertificate(
  authority: CertificateWithKey,
  { name, uri, hosts, days }: Subject,
): Promise<CertificateWithKey> {
  return issue(authority, name, days, [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(digitalSignature | keyEncipherment, true),
    // The owner of a client's certificate must not be able to pose as a server.
    new x509.ExtendedKeyUsageExtension(hosts.length > 0 ? [serverAuth, clientAuth] : [clientAuth]),
    new x509.SubjectAlternativeNameExtension([{ type: "url", value: uri }, ...hosts.map(hostName)]),
  ]);
}

/**
 * Checks that an authority can sign.
 *
 * @returns when it expires, and whether its name is malformed. Release 0.1.0 stored every name as a
 *   PrintableString, and Go refuses one with a character such as `_`.
 */
export function inspectAuthority({ cert, key }: CertificateWithKey): { endsMs: number; hasMalformedName: boolean } {
  const privateKey = createPrivateKey(key);
  const certificate = new X509Certificate(cert);
  if (!certificate.checkPrivateKey(privateKey)) throw new Error("the key does not belong to the certificate");
  if (!certificate.ca) throw new Error("the certificate may not sign others");
  signatureOf(privateKey);
  const { subjectName, notAfter } = new x509.X509Certificate(certificate.raw);
  const [name = ""] = subjectName.getField("CN");
  const asPrintable = Buffer.concat([Buffer.of(0x13, name.length), Buffer.from(name, "latin1")]);
  const hasMalformedName = !x509.Name.isPrintableString(name) && certificate.raw.includes(asPrintable);
  return { endsMs: notAfter.getTime(), hasMalformedName };
}

/** @param authority - null for a certificate that signs itself. */
async function issue(
  authority: CertificateWithKey | null,
  name: string,
  days: number,
  extensions: readonly x509.Extension[],
): Promise<CertificateWithKey> {
  const keys = await promisify(generateKeyPair)("rsa", { modulusLength: 2048 });
  const publicKey = new x509.PublicKey(keys.publicKey.export({ type: "spki", format: "der" }));
  const subject = new x509.Name([{ CN: [{ utf8String: Array.from(name).slice(0, NAME_CHARACTERS_MAX).join("") }] }]);
  const issuer = authority === null ? null : new x509.X509Certificate(new X509Certificate(authority.cert).raw);
  const signer = authority === null ? keys.privateKey : createPrivateKey(authority.key);
  const signingAlgorithm = signatureOf(signer);
  const signerDer = signer.export({ type: "pkcs8", format: "der" });
  const keyId = await x509.SubjectKeyIdentifierExtension.create(publicKey);
  // Other tools compute this identifier in other ways, so it is copied if the authority has one.
  const issuerKeyId =
    issuer?.getExtension(x509.SubjectKeyIdentifierExtension) ??
    (await x509.SubjectKeyIdentifierExtension.create(issuer?.publicKey ?? publicKey));
  const certificate = await x509.X509CertificateGenerator.create({
    // A serial number must be positive, so its first byte must be below 0x80.
    serialNumber: `01${randomBytes(15).toString("hex")}`,
    subject,
    issuer: issuer?.subjectName ?? subject,
    notBefore: new Date(Date.now() - CLOCK_SKEW_MS),
    notAfter: new Date(Math.min(Date.now() + days * DAY_MS, issuer?.notAfter.getTime() ?? Infinity)),
    publicKey,
    signingAlgorithm,
    signingKey: await webcrypto.subtle.importKey("pkcs8", signerDer, signingAlgorithm, false, ["sign"]),
    extensions: [...extensions, keyId, new x509.AuthorityKeyIdentifierExtension(issuerKeyId.keyId)],
  });
  const key = keys.privateKey.export({ type: "pkcs8", format: "pem" }) as string;
  return { cert: `${certificate.toString("pem")}\n`, key };
}

function signatureOf({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): (typeof SIGNATURES)[string] {
  const kind = asymmetricKeyDetails?.namedCurve ?? asymmetricKeyType!;
  const signature = SIGNATURES[kind];
  if (signature === undefined) throw new Error(`the key is of type ${kind}, and only RSA and ECDSA can sign here`);
  return signature;
}

function hostName(host: string): x509.JsonGeneralName {
  if (isIP(host) === 0) return { type: "dns", value: domainToASCII(host) || host };
  // The URL parser rewrites `::ffff:10.0.0.1` in hexadecimal, the only form that the library reads.
  return { type: "ip", value: isIP(host) === 4 ? host : new URL(`ws://[${host}]`).hostname.slice(1, -1) };
}
