import { QuorateError } from "@quorate/base";
import type { EtcdPort } from "@quorate/etcd/node";
import { isWildcard, parseHostAndPort } from "@quorate/sdk";
import type { NodeOptions } from "./node-options.ts";
import { checkAddresses } from "./security/node-security.ts";

/** @throws QuorateError `BAD_OPTION`. */
export function checkEtcdOptions(options: NodeOptions): void {
  const { etcd, etcdUrl, etcdCa, etcdCert, etcdKey, tls } = options;
  if ((etcdCert === undefined) !== (etcdKey === undefined))
    throw badOption("--etcd-cert (etcdCert) and --etcd-key (etcdKey) need each other");
  if ((etcdCa ?? etcdCert) !== undefined && (etcd === undefined || tls === undefined))
    throw badOption(
      "--etcd-ca (etcdCa) and --etcd-cert (etcdCert) need --etcd and --tls. For --tls, run: quorate certs",
    );
  if (etcd !== undefined && etcd.includes("/"))
    throw badOption(`--etcd (etcd) takes host:port, as in 127.0.0.1:2379, not ${etcd}. --tls decides about https`);
  // No code can be deployed through this port.
  if (etcd !== undefined) checkAddresses({ ...options, allowDeploy: false }, [etcd]);
  if (etcdUrl === undefined) return;
  if (etcd === undefined) throw badOption("--etcd-url (etcdUrl) needs --etcd (etcd), the address to listen on");
  if (!/^https?:\/\/[^/?#@\s]+$/.test(etcdUrl) || !URL.canParse(etcdUrl))
    throw badOption(`--etcd-url (etcdUrl) must be like https://host:2379, not ${etcdUrl}`);
}

/** The open port for etcd's clients, and the URL by which they reach it. */
export interface EtcdListener {
  readonly port: EtcdPort;
  readonly url: string;
}

/** @param endpoint - where the other nodes reach this one. */
export async function listenForEtcd(
  { etcd, etcdUrl }: NodeOptions,
  endpoint: string,
  options: ConstructorParameters<typeof EtcdPort>[0],
): Promise<EtcdListener | null> {
  if (etcd === undefined) return null;
  const address = parseHostAndPort(etcd);
  const port = new (await import("@quorate/etcd/node")).EtcdPort(options);
  const number = await port.listen(address.host, address.port);
  const { host } = isWildcard(etcd) ? parseHostAndPort(endpoint) : address;
  const scheme = options.tls === undefined ? "http" : "https";
  return { port, url: etcdUrl ?? `${scheme}://${host.includes(":") ? `[${host}]` : host}:${number}` };
}

function badOption(message: string): QuorateError {
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}
