import type { Socket } from "node:net";
import { ALL_KEYS, type KeyRights, type Sender } from "@quorate/etcd";
import type { Presented } from "./etcd-certificates.ts";
import type { NodeSecurity } from "./node-security.ts";

/** Clients repeat their attempts, and strangers may make many. */
const REPORT_INTERVAL_MS = 10_000;
/** The alerts with which a client refuses the certificate of a server. */
const DISTRUST = /ALERT_(?:UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_UNKNOWN|CERTIFICATE_EXPIRED)$/;

/** Admits the clients of etcd's API, and logs why a certificate was refused: etcd's errors have no place for that. */
export class EtcdAdmission {
  readonly #security: NodeSecurity;
  readonly #hasTokens: boolean;
  readonly #warn: (what: string) => void;
  #reportedMs = -Infinity;

  constructor(security: NodeSecurity, hasTokens: boolean, warn: (what: string) => void) {
    this.#security = security;
    this.#hasTokens = hasTokens;
    this.#warn = warn;
  }

  identify(socket: Socket): Sender["admit"] {
    const { access, etcdCertificates } = this.#security;
    if (access === undefined) return undefined;
    const presented = etcdCertificates?.examine(socket) ?? { kind: "none" };
    return (token) => {
      if (token !== "") return access.admitToKeys(token, null);
      const rights = this.#admit(presented);
      if (rights === null && presented.kind !== "none")
        this.#report(
          `refused the certificate ${JSON.stringify(presented.name)} from ${socket.remoteAddress}: ${explain(presented)}`,
        );
      return rights;
    };
  }

  noteFailedHandshake({ code = "" }: NodeJS.ErrnoException): void {
    if (DISTRUST.test(code))
      this.#report(
        `a client does not trust this node (${code}). Give it ca.crt of --tls, or start the node with --etcd-cert and --etcd-key`,
      );
  }

  /** As in an etcd without users, a certificate of its authority allows everything unless there are tokens. */
  #admit(presented: Presented): KeyRights | null {
    const access = this.#security.access!;
    if (presented.kind === "own") return access.admitToKeys("", presented.owner);
    if (presented.kind !== "foreign") return null;
    return this.#hasTokens ? access.admitNameToKeys(presented.name) : ALL_KEYS;
  }

  #report(what: string): void {
    if (performance.now() - this.#reportedMs < REPORT_INTERVAL_MS) return;
    this.#reportedMs = performance.now();
    this.#warn(`on the port for etcd's clients, ${what}`);
  }
}

function explain(presented: Exclude<Presented, { readonly kind: "none" }>): string {
  if (presented.kind === "own") return "it names no client of this cluster. Make one with: quorate certs";
  if (presented.kind === "foreign") return "no token has its common name. Give it rights with: quorate token add NAME";
  const isUnknown = /UNABLE_TO|SELF_SIGNED/.test(presented.why);
  return isUnknown
    ? `its authority is not known here (${presented.why}). To accept it, add --etcd-ca FILE`
    : presented.why;
}
