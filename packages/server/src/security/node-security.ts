import type { IncomingMessage } from "node:http";
import { join } from "node:path";

import { QuorateError, reasonOf } from "@quorate/base";
import { shellWord } from "@quorate/io";
import { readCertificateOwner, type Listener, type NodeTls } from "@quorate/net/node";
import { isLoopback } from "@quorate/sdk";
import { ClientAccess } from "./client-access.ts";
import { type EtcdCertificateFiles, EtcdCertificates } from "./etcd-certificates.ts";
import type { Permission } from "./permission.ts";
import { readBearerToken, type StoredToken } from "./tokens.ts";
import { type NodeCertificates, readNodeTls, TLS_FILES } from "./tls-folder.ts";
import { watchFiles } from "./watch-files.ts";

/** The options of a node that decide who may use it. */
export interface SecurityOptions extends EtcdCertificateFiles {
  readonly cluster: string;
  readonly id: number;
  readonly tls?: string;
  readonly tokens?: string;
  readonly insecure?: boolean;
  readonly allowDeploy?: boolean;
}

/**
 * Throws if other machines can reach one of the addresses, the node has no TLS, and `insecure` is
 * not set.
 *
 * @param addresses - where this node listens, and the addresses of all nodes.
 * @throws QuorateError `BAD_OPTION`. Its message explains how to create certificates.
 */
export function checkAddresses(
  { cluster, tls, insecure, allowDeploy }: SecurityOptions,
  addresses: readonly string[],
): void {
  const exposed = addresses.find((address) => !isLoopback(address));
  if (exposed === undefined || tls !== undefined || (insecure === true && allowDeploy !== true)) return;
  throw new QuorateError(
    "BAD_OPTION",
    `${exposed} can be reached from other machines, and without TLS everybody there could read and change everything. ` +
      `Make certificates with "quorate certs --cluster ${shellWord(cluster)} --peers ID=HOST:PORT,…", and start each node with --tls FOLDER (tls: "FOLDER"). ` +
      (allowDeploy === true
        ? "With --allow-deploy, they could also run code on this machine, so --insecure is not enough"
        : "If you trust everybody in that network, set --insecure (insecure: true)"),
    { outcome: "not-applied", detail: { address: exposed } },
  );
}

/** Reads the present content of the tokens file. */
export interface TokenSource {
  read(): readonly StoredToken[];
  /** For a file that `read` refuses: the entries that are valid on their own, or null if no entries can be found. */
  readValidEntries(): readonly StoredToken[] | null;
}

/** Loads the reader only for a node with tokens, so that its libraries slow no other start. */
export async function tokenSource(file: string | undefined): Promise<TokenSource> {
  if (file === undefined) return { read: () => [], readValidEntries: () => [] };
  const { readTokens, readValidEntries } = await import("./tokens-file.ts");
  return { read: () => readTokens(file), readValidEntries: () => readValidEntries(file) };
}

/** The certificates and tokens of one node, kept up to date with their files. */
export class NodeSecurity {
  /** Decides what clients may do; undefined if every client may do everything. */
  readonly access: ClientAccess | undefined;
  /** Returns the present certificates; undefined if the node does not use TLS. */
  readonly tls: (() => NodeTls) | undefined;
  /** The present ones; undefined if the node does not use TLS. */
  etcdCertificates: EtcdCertificates | undefined;
  readonly #options: SecurityOptions;
  readonly #tokenSource: TokenSource;
  readonly #report: (error: QuorateError) => void;
  #certificates: NodeCertificates | undefined;
  readonly #stopWatching: (() => void)[] = [];

  /**
   * @param report - called with an error if the files have changed and cannot be used. The node
   *   then keeps the previous certificates, and the tokens whose entries are unchanged.
   * @throws QuorateError `BAD_OPTION` if the files cannot be used.
   */
  constructor(
    options: SecurityOptions,
    source: TokenSource,
    report: (error: QuorateError) => void,
    countNodes?: () => number,
  ) {
    this.#options = options;
    this.#tokenSource = source;
    this.#report = report;
    const { tls, tokens, cluster } = options;
    if (tls !== undefined || tokens !== undefined) {
      this.access = new ClientAccess(cluster, source.read(), undefined, countNodes);
    }
    if (tls === undefined) return;
    this.#certificates = readNodeTls(tls, cluster, options.id);
    this.etcdCertificates = new EtcdCertificates(this.#certificates, options);
    this.tls = () => this.#certificates!;
  }

  /**
   * Returns the time at which the certificate of this node or its authority expires, in
   * milliseconds since 1970. Returns null if the node does not use TLS.
   */
  certificateEndsMs(): number | null {
    return this.#certificates?.endsMs ?? null;
  }

  /**
   * Returns whether the sender of an HTTP request may read a page that requires these permissions.
   * The sender identifies itself by a token in the header `Authorization`, or else by its
   * certificate.
   */
  mayRead(permissions: readonly Permission[], { headers, socket }: IncomingMessage): boolean {
    if (this.access === undefined) return true;
    return this.access.mayRead(permissions, readBearerToken(headers.authorization), readCertificateOwner(socket));
  }

  /**
   * Watches the files until `close` is called. After a change, uses the new certificates and tokens
   * without a restart.
   */
  reloadOnChange(listener: Pick<Listener, "renew">, etcdPort?: Pick<Listener, "renew">): void {
    const { tls, tokens, cluster, id, etcdCa, etcdCert, etcdKey } = this.#options;
    if (tokens !== undefined) this.#watch(tokens, [tokens], () => this.#reloadTokens());
    if (tls === undefined) return;
    const renewEtcd = (): void => {
      const certificates = new EtcdCertificates(this.#certificates!, this.#options);
      etcdPort?.renew(certificates.tls);
      this.etcdCertificates = certificates;
    };
    const paths = Object.values(TLS_FILES).map((name) => join(tls, name));
    this.#watch(tls, paths, () => {
      const certificates = readNodeTls(tls, cluster, id);
      listener.renew(certificates);
      this.#certificates = certificates;
      renewEtcd();
    });
    const etcdPaths = [etcdCa, etcdCert, etcdKey].filter((path) => path !== undefined);
    if (etcdPaths.length > 0) this.#watch(etcdPaths.join(", "), etcdPaths, renewEtcd);
  }

  close(): void {
    for (const stop of this.#stopWatching) stop();
  }

  /** A refused file grants nothing. But it still revokes, or a typo in one entry would keep a removed token valid. */
  #reloadTokens(): void {
    const access = this.access!;
    try {
      access.replaceTokens(this.#tokenSource.read());
    } catch (error) {
      const valid = this.#tokenSource.readValidEntries();
      const revoked = valid === null ? [] : access.keepOnly(valid);
      if (revoked.length === 0) throw error;
      const names = revoked.map((name) => JSON.stringify(name)).join(", ");
      const message = `${reasonOf(error)}. But the tokens whose entries have changed are refused until the file is corrected: ${names}`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause: error });
    }
  }

  #watch(what: string, paths: readonly string[], use: () => void): void {
    const tryToUse = (): void => {
      try {
        use();
      } catch (error) {
        // This error may be temporary: while somebody replaces the files, the certificate may not
        // match the key. After the next change, the node reads the files again.
        this.#report(unusableFilesError(what, error));
      }
    };
    this.#stopWatching.push(watchFiles(paths, tryToUse));
  }
}

function unusableFilesError(what: string, error: unknown): QuorateError {
  const message = `the changes in ${what} cannot be used, so the previous content stays in use: ${reasonOf(error)}`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause: error });
}
