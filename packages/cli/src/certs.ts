import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { QuorateError } from "@quorate/machine";
import { formatOwnerUri } from "@quorate/net/node";
import type { Command } from "commander";
import { parseHostAndPort } from "@quorate/sdk";
import { TLS_FILES } from "@quorate/server";
import { type CertificateWithKey, makeAuthority, makeCertificate } from "./make-certificates.ts";
import { wholeNumber } from "./options.ts";
import { print, printJson } from "./output.ts";
import { parsePeers } from "./serve.ts";

interface CertsOptions {
  readonly cluster: string;
  readonly peers: ReadonlyMap<number, string>;
  readonly client: string;
  readonly folder: string;
  readonly days: number;
  readonly renew: boolean;
  readonly json: boolean;
}

/**
 * Each node's certificate is also valid for these names, because commands on the same machine use
 * them.
 */
const LOCAL_HOSTS = ["localhost", "127.0.0.1", "::1"];

const HELP = `
Makes one folder for each node and one for a client, each with ca.crt, tls.crt and tls.key, and the
folder "ca" with the authority that signed them. Copy to each machine only its own folder. Do not
copy "ca" to the nodes, because everybody who has ca.key can make certificates that allow everything.

Run it again with further nodes in --peers to add theirs. Folders that exist are kept, unless you say
--renew. A running node uses a renewed certificate within a second after its files have changed.`;

/** Adds the command `quorate certs`, which makes the certificates of a cluster. */
export function addCerts(program: Command): void {
  program
    .command("certs")
    .requiredOption("--cluster <name>", "name of the cluster")
    .requiredOption("--peers <list>", "the nodes with their addresses: 1=host:port,2=host:port,…", parsePeers)
    .option("--client <name>", "name of the client; its certificate allows everything", "client")
    .option("--folder <folder>", "where to make the folders", "certs")
    .option("--days <number>", "days until the certificates expire", wholeNumber(1, 3_650), 825)
    .option("--renew", "replace existing certificates, but not the authority", false)
    .option("--json", "print JSON", false)
    .addHelpText("after", HELP)
    .action((options: CertsOptions) => makeCerts(options));
}

function makeCerts({ cluster, peers, client, folder, days, renew, json }: CertsOptions): void {
  const authority = readOrCreateAuthority(join(folder, "ca"), cluster);
  const subjects = [...peers].map(([node, peer]) => ({
    folder: join(folder, `node-${node}`),
    name: `node ${node} of ${cluster}`,
    uri: formatOwnerUri(cluster, { node }),
    hosts: [...new Set([parseHostAndPort(peer).host, ...LOCAL_HOSTS])],
  }));
  const operator = { folder: join(folder, client), name: client, uri: formatOwnerUri(cluster, { client }), hosts: [] };
  const newFolders: string[] = [];
  for (const subject of [...subjects, operator]) {
    if (!renew && existsSync(join(subject.folder, TLS_FILES.cert))) continue;
    const { cert, key } = makeCertificate(authority, { ...subject, days });
    mkdirSync(subject.folder, { recursive: true, mode: 0o700 });
    replaceFile(join(subject.folder, TLS_FILES.key), key);
    replaceFile(join(subject.folder, TLS_FILES.cert), cert);
    replaceFile(join(subject.folder, TLS_FILES.ca), authority.cert);
    newFolders.push(subject.folder);
  }
  if (json) return printJson({ made: newFolders });
  if (newFolders.length === 0) return print(`${folder} has all of these certificates already; --renew replaces them`);
  for (const each of newFolders) print(`made ${each}`);
  print(`Copy each folder to its machine, then: quorate serve … --tls ${subjects[0]!.folder}`);
  print(`Commands reach the cluster with: --tls ${operator.folder}`);
}

/** Returns the certificate authority in `folder`. Creates one if the folder has none. */
function readOrCreateAuthority(folder: string, cluster: string): CertificateWithKey {
  const [certFile, keyFile] = [join(folder, "ca.crt"), join(folder, "ca.key")];
  if (existsSync(certFile)) {
    try {
      return { cert: readFileSync(certFile, "utf8"), key: readFileSync(keyFile, "utf8") };
    } catch (cause) {
      const message = `no certificate was made: the authority's key cannot be read: ${(cause as Error).message}. Bring ca.key back, or choose another --folder for a new authority`;
      throw new QuorateError("BAD_OPTION", "not-applied", message, {}, null, cause);
    }
  }
  const newAuthority = makeAuthority(cluster);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  replaceFile(keyFile, newAuthority.key);
  replaceFile(certFile, newAuthority.cert);
  return newAuthority;
}

/** Writes a file that only its owner can read. A reader finds either the old or the new content. */
function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.new`, text, { mode: 0o600 });
  renameSync(`${path}.new`, path);
}
