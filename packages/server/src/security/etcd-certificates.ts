/** The certificates of the etcd that a cluster replaces. They count only on the port for etcd's clients. */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type DetailedPeerCertificate, TLSSocket } from "node:tls";
import { type CertificateOwner, type NodeTls, readOwner } from "@quorate/net/node";
import { certificatesIn, chainEndsMs, matchesKey, readPem, TLS_FILES, tlsError } from "./tls-folder.ts";

/** Paths of PEM files. See `NodeOptions`. */
export interface EtcdCertificateFiles {
  readonly etcdCa?: string;
  readonly etcdCert?: string;
  readonly etcdKey?: string;
}

/** What the certificate of a connection proves. */
export type Presented =
  | { readonly kind: "none" }
  | { readonly kind: "own"; readonly owner: CertificateOwner | null; readonly name: string }
  | { readonly kind: "foreign"; readonly name: string }
  | { readonly kind: "invalid"; readonly name: string; readonly why: string };

const CHAIN_LENGTH_MAX = 8;

export class EtcdCertificates {
  /** What the port presents, and whom it trusts. */
  readonly tls: NodeTls;
  readonly #ownAuthorities: readonly X509Certificate[];
  readonly #foreignAuthorities: readonly X509Certificate[] = [];

  /**
   * @param own - the certificates of the node.
   * @throws QuorateError `BAD_OPTION` if the files cannot be used.
   */
  constructor(own: NodeTls, { etcdCa, etcdCert, etcdKey }: EtcdCertificateFiles) {
    this.tls = { ...own, ...(etcdCert !== undefined && readPair(etcdCert, etcdKey!)) };
    this.#ownAuthorities = certificatesIn(TLS_FILES.ca, Buffer.from(own.ca!));
    if (etcdCa === undefined) return;
    this.#foreignAuthorities = certificatesIn(etcdCa, readPem(etcdCa));
    this.tls = { ...this.tls, ca: [...this.#ownAuthorities, ...this.#foreignAuthorities].join("") };
  }

  /** TLS accepts both authorities alike. But the foreign one must not be able to name a member of the cluster. */
  examine(socket: Socket): Presented {
    const peer = socket instanceof TLSSocket ? socket.getPeerCertificate(true) : null;
    if (peer?.raw === undefined) return { kind: "none" };
    const name = typeof peer.subject?.CN === "string" ? peer.subject.CN : "";
    const { authorized, authorizationError } = socket as TLSSocket;
    if (!authorized) return { kind: "invalid", name, why: String(authorizationError) };
    const [certificate, ...issuers] = chainOf(peer);
    const isSignedBy = (authorities: readonly X509Certificate[]): boolean =>
      chainEndsMs(certificate!, issuers, authorities) > -Infinity;
    if (this.#foreignAuthorities.length === 0 || isSignedBy(this.#ownAuthorities))
      return { kind: "own", owner: readOwner(peer), name };
    return isSignedBy(this.#foreignAuthorities)
      ? { kind: "foreign", name }
      : { kind: "invalid", name, why: "its chain is too long" };
  }
}

function readPair(certPath: string, keyPath: string): NodeTls {
  const [cert, key] = [readPem(certPath), readPem(keyPath)];
  const [certificate] = certificatesIn(certPath, cert);
  if (!matchesKey(certificate, keyPath, key)) throw tlsError(`${keyPath} is not the key of ${certPath}`);
  if (Date.parse(certificate.validTo) < Date.now()) throw tlsError(`${certPath} expired on ${certificate.validTo}`);
  return { cert, key };
}

/** A root is its own issuer. */
function chainOf(peer: DetailedPeerCertificate): readonly X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  for (
    let next = peer;
    next !== undefined && !chain.has(next) && chain.size < CHAIN_LENGTH_MAX;
    next = next.issuerCertificate
  )
    chain.add(next);
  return Array.from(chain, ({ raw }) => new X509Certificate(raw));
}
