/**
 * The further names of `quorate certs`, such as that of a load balancer. Every node's certificate has them.
 *
 * Invariants:
 * - A name stays until the user deletes it from its file, so a renewal or a new node cannot lose it.
 * - No certificate is valid for the address of another node, because clients know a node by its address.
 * - The first host in a node's certificate is the node's own address.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { join } from "node:path";
import { domainToASCII } from "node:url";

import { QuorateError } from "@quorate/base";
import { readTextFile, replaceFile } from "@quorate/io";
import { TLS_FILES } from "@quorate/server";
import { InvalidArgumentError } from "commander";
import { splitList } from "../shared/options.ts";

/** Each node's certificate is also valid for these names, because commands on the same machine use them. */
export const LOCAL_HOSTS: readonly string[] = ["localhost", "127.0.0.1", "::1"];

/** It lies beside the authority, which every later run needs too. */
export const NAMES_FILE = "names.txt";

const DNS_NAME = /^(?=.{1,253}$)[\w-]{1,63}(?:\.[\w-]{1,63})*$/;
const NAME_ADVICE = "Give DNS names or IP addresses, without a scheme, a port or a wildcard";

export interface NamesRequest {
  /** The folder of all certificates. */
  readonly folder: string;
  /** The host of each node in `--peers`. */
  readonly hosts: ReadonlyMap<number, string>;
  readonly given: readonly string[];
  readonly renew: boolean;
}

export interface NamesPlan {
  readonly names: readonly string[];
  /** A warning for each certificate that is kept, although it has other names. */
  readonly outdated: readonly string[];
}

/** The hosts for which a node's certificate is valid, without `LOCAL_HOSTS` among its further names. */
interface NodeNames {
  readonly node: number;
  readonly address: string;
  readonly names: readonly string[];
}

/** Parses the value of `--names`, which may be repeated. */
export function parseNames(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = splitList(text);
  if (names.length === 0) throw new InvalidArgumentError(`it is empty. ${NAME_ADVICE}`);
  const wrong = names.find((name) => !isName(name));
  if (wrong !== undefined) throw new InvalidArgumentError(`${JSON.stringify(wrong)} is not a name. ${NAME_ADVICE}`);
  return [...earlier, ...names];
}

/**
 * Returns the names for new certificates. Writes nothing.
 *
 * @throws QuorateError `BAD_OPTION` if a name is the address of a node, or if a given one would be ignored.
 */
export function planNames({ folder, hosts, given, renew }: NamesRequest): NamesPlan {
  const names = furtherNames([...readStoredNames(folder), ...given]);
  const kept = readNodes(folder).filter(({ node }) => !(renew && hosts.has(node)));
  const listed = [...hosts].map(([node, host]) => ({ node, address: normalize(host), names }));
  const nodes = [...listed, ...kept];
  for (const { node, address } of nodes) {
    if (names.includes(address)) {
      const file = namesFileOf(folder);
      throw refusal(
        `${address} is the address of node ${node}, so as a further name it would let every node pose as that one. Give the balancer a name or an address of its own, and leave this one out of --names and ${file}`,
      );
    }
    const other = kept.find((each) => each.node !== node && each.names.includes(address));
    if (other !== undefined) {
      throw refusal(
        `the certificate of node ${other.node} is valid for ${address}, the address of node ${node}. List both nodes in --peers, and add --renew`,
      );
    }
  }
  const outdated: string[] = [];
  for (const { node, names: present } of kept) {
    const ignored = furtherNames(given).find((name) => !present.includes(name));
    if (ignored !== undefined && hosts.has(node))
      throw refusal(`node ${node} has a certificate without the name ${ignored}. Add --renew to replace it`);
    const differences = new Set(names).symmetricDifference(new Set(present));
    if (differences.size > 0) {
      outdated.push(
        `the certificate of node ${node} differs from ${namesFileOf(folder)} in ${[...differences].join(", ")}. To replace it, list the node in --peers, and add --renew`,
      );
    }
  }
  return { names, outdated };
}

export async function storeNames(folder: string, names: readonly string[]): Promise<void> {
  await replaceFile(namesFileOf(folder), names.map((name) => `${name}\n`).join(""));
}

function namesFileOf(folder: string): string {
  return join(folder, "ca", NAMES_FILE);
}

function readStoredNames(folder: string): readonly string[] {
  const file = namesFileOf(folder);
  const names = existsSync(file) ? (readTextFile(file).match(/\S+/g) ?? []) : [];
  const wrong = names.find((name) => !isName(name));
  if (wrong !== undefined) throw refusal(`${JSON.stringify(wrong)} in ${file} is not a name. ${NAME_ADVICE}`);
  return names;
}

/** Leaves out a certificate that cannot be parsed: no node starts with it, and `--renew` must be able to replace it. */
function readNodes(folder: string): readonly NodeNames[] {
  return (existsSync(folder) ? readdirSync(folder) : []).flatMap((entry) => {
    const file = join(folder, entry, TLS_FILES.cert);
    if (!/^node-\d+$/.test(entry) || !existsSync(file)) return [];
    const [address, ...names] = readHosts(readFileSync(file));
    if (address === undefined) return [];
    return [{ node: Number(entry.slice("node-".length)), address: normalize(address), names: furtherNames(names) }];
  });
}

function readHosts(pem: Buffer): readonly string[] {
  try {
    const { subjectAltName = "" } = new X509Certificate(pem);
    return subjectAltName.match(/(?<=(?:^|, )(?:DNS|IP Address):)[^,]+/g) ?? [];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code?.startsWith("ERR_OSSL") === true) return [];
    throw error;
  }
}

function furtherNames(names: readonly string[]): readonly string[] {
  return [...new Set(names.map(normalize))].filter((name) => !LOCAL_HOSTS.includes(name));
}

function isName(text: string): boolean {
  if (isIP(text) !== 0) return !text.includes("%");
  // `domainToASCII` drops a path, decodes escapes, and turns `10.1` into an address.
  const name = domainToASCII(text);
  return !/[/\\?#%\s]/.test(text) && DNS_NAME.test(name) && isIP(name) === 0;
}

/** Returns the same text for all spellings of a host. */
function normalize(host: string): string {
  if (isIP(host) === 6) return new SocketAddress({ address: host, family: "ipv6" }).address;
  return (domainToASCII(host) || host).replace(/\.$/, "");
}

function refusal(why: string): QuorateError {
  return new QuorateError("BAD_OPTION", `no certificate was made: ${why}`, { outcome: "not-applied" });
}
