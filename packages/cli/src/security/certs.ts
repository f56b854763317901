import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { PRIVATE_FOLDER_MODE, QuorateError } from "@quorate/base";
import { replaceFile, shellWord } from "@quorate/io";
import { formatOwnerUri } from "@quorate/net/node";
import type { Command } from "commander";
import { parseHostAndPort } from "@quorate/sdk";
import { TLS_FILES } from "@quorate/server";
import { LOCAL_HOSTS, NAMES_FILE, parseNames, planNames, storeNames } from "./certificate-names.ts";
import type { CertificateWithKey } from "./make-certificates.ts";
import { ignoreInGit } from "../shared/git-ignore.ts";
import { wholeNumber } from "../shared/options.ts";
import { print, printJson, printMessage } from "../shared/output.ts";
import { parsePeers } from "../start/serve/serve.ts";

interface CertsOptions {
  readonly cluster: string;
  readonly peers: ReadonlyMap<number, string>;
  readonly names?: readonly string[];
  readonly client: string;
  readonly folder: string;
  readonly days: number;
  readonly renew: boolean;
  readonly json: boolean;
}

const HELP = `
Makes one folder for each node and one for a client, each with ca.crt, tls.crt and tls.key, and the
folder "ca" with the authority that signed them. Copy to each machine only its own folder. Do not
copy "ca" to the nodes, because everybody who has ca.key can make certificates that allow everything.

Run it again with further nodes in --peers to add theirs. Folders that exist are kept, unless you say
--renew. A running node uses a renewed certificate within a second after its files have changed.
No certificate is valid for longer than the authority, which lasts ten years.

Clients that connect through a load balancer need its name or address in --names. The file ca/${NAMES_FILE}
keeps these names for later runs. To drop one, delete its line, and run the command with --renew.`;

const REPLACE_AUTHORITY =
  'Make a new one in another --folder, as "Replace the authority" in docs/operating/security.md explains';

/** Adds the command `quorate certs`, which makes the certificates of a cluster. */
export function addCerts(program: Command): void {
  program
    .command("certs")
    .requiredOption("--cluster <name>", "name of the cluster")
    .requiredOption("--peers <list>", "the nodes with their addresses: 1=host:port,2=host:port,…", parsePeers)
    .option("--names <list>", "further DNS names and IP addresses for every node's certificate", parseNames)
    .option("--client <name>", "name of the client; its certificate allows everything", "client")
    .option("--folder <folder>", "where to make the folders", "certs")
    .option("--days <number>", "days until the certificates expire", wholeNumber(1, 3_650), 825)
    .option("--renew", "replace existing certificates, but not the authority", false)
    .option("--json", "print JSON", false)
    .addHelpText("after", HELP)
    .action((options: CertsOptions) => makeCerts(options));
}

/** Loaded late, because the help and the completion script load this file too. */
const loadX509 = () => import("./make-certificates.ts");

async function makeCerts(options: CertsOptions): Promise<void> {
  const { cluster, peers, client, folder, days, renew, json } = options;
  const hosts = new Map([...peers].map(([node, peer]) => [node, parseHostAndPort(peer).host]));
  const { names, outdated } = planNames({ folder, hosts, given: options.names ?? [], renew });
  const { makeCertificate } = await loadX509();
  const authority = await readOrCreateAuthority(join(folder, "ca"), cluster, days);
  if (options.names !== undefined) await storeNames(folder, names);
  for (const warning of outdated) printMessage(warning);
  const subjects = [...hosts].map(([node, host]) => ({
    folder: join(folder, `node-${node}`),
    name: `node ${node} of ${cluster}`,
    uri: formatOwnerUri(cluster, { node }),
    hosts: [...new Set([host, ...LOCAL_HOSTS, ...names])],
  }));
  const operator = { folder: join(folder, client), name: client, uri: formatOwnerUri(cluster, { client }), hosts: [] };
  const newFolders: string[] = [];
  for (const subject of [...subjects, operator]) {
    if (!renew && existsSync(join(subject.folder, TLS_FILES.cert))) continue;
    const { cert, key } = await makeCertificate(authority, { ...subject, days });
    await writeKey(folder, join(subject.folder, TLS_FILES.key), key);
    await replaceFile(join(subject.folder, TLS_FILES.cert), cert);
    await replaceFile(join(subject.folder, TLS_FILES.ca), authority.cert);
    newFolders.push(subject.folder);
  }
  if (json) return printJson({ made: newFolders });
  if (newFolders.length === 0) return print(`${folder} has all of these certificates already; --renew replaces them`);
  for (const each of newFolders) print(`made ${each}`);
  print(`Copy each folder to its machine, then: quorate serve … --tls ${shellWord(subjects[0]!.folder)}`);
  print(`Commands reach the cluster with: --tls ${shellWord(operator.folder)}`);
}

/** @param root - the folder of all certificates. */
async function writeKey(root: string, file: string, key: string): Promise<void> {
  mkdirSync(dirname(file), { recursive: true, mode: PRIVATE_FOLDER_MODE });
  await ignoreInGit(root, ["ca.key*", `${TLS_FILES.key}*`]);
  await replaceFile(file, key);
}

/** Returns the authority in `folder`, or else a new one. Warns if it will not serve for `days`. */
async function readOrCreateAuthority(folder: string, cluster: string, days: number): Promise<CertificateWithKey> {
  const { inspectAuthority, makeAuthority } = await loadX509();
  const [certFile, keyFile] = [join(folder, "ca.crt"), join(folder, "ca.key")];
  if (!existsSync(certFile)) {
    const created = await makeAuthority(cluster);
    await writeKey(dirname(folder), keyFile, created.key);
    await replaceFile(certFile, created.cert);
    return created;
  }
  const refuse = (why: string, cause?: unknown): QuorateError =>
    new QuorateError("BAD_OPTION", `no certificate was made: the authority in ${folder} ${why}`, {
      outcome: "not-applied",
      cause,
    });
  let authority: CertificateWithKey & ReturnType<typeof inspectAuthority>;
  try {
    const files = { cert: readFileSync(certFile, "utf8"), key: readFileSync(keyFile, "utf8") };
    authority = { ...files, ...inspectAuthority(files) };
  } catch (cause) {
    const advice = "Bring ca.crt and ca.key back, or choose another --folder for a new authority";
    throw refuse(`cannot be used: ${(cause as Error).message}. ${advice}`, cause);
  }
  const end = new Date(authority.endsMs).toISOString();
  if (authority.endsMs <= Date.now()) throw refuse(`expired at ${end}. ${REPLACE_AUTHORITY}`);
  if (authority.endsMs < Date.now() + days * 86_400_000)
    printMessage(`the authority expires at ${end}, and all its certificates with it. ${REPLACE_AUTHORITY}`);
  if (authority.hasMalformedName)
    printMessage(
      `Go programs, such as kubelet and Prometheus, refuse the name of this authority. ${REPLACE_AUTHORITY}`,
    );
  return authority;
}
