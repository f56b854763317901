import { type Command, InvalidArgumentError } from "commander";

import { QuorateError } from "@quorate/base";
import { EtcdError } from "@quorate/etcd";
import { EtcdCopy } from "./etcd-copy.ts";
import { type CommonOptions, parsePath, readToken, timeoutOf, withCluster } from "./options.ts";
import { print, printJson, printMessage } from "./output.ts";

interface ImportOptions extends CommonOptions {
  readonly prefix: string;
  readonly etcdCacert?: string;
  readonly etcdCert?: string;
  readonly etcdKey?: string;
  readonly etcdUser?: string;
  readonly etcdPasswordFile?: string;
}

/** Adds the command `quorate etcd import`. */
export function addEtcd(program: Command, withCommon: (command: Command) => Command): void {
  withCommon(
    program
      .command("etcd")
      .command("import")
      .description("copy the keys and leases of a running etcd; other keys stay as they are")
      .argument("<url>", "a member of etcd, such as http://127.0.0.1:2379", parseUrl)
      .option("--prefix <text>", "copy only the keys that begin with this", "")
      .option("--etcd-cacert <file>", "certificate of the authority of etcd", parsePath)
      .option("--etcd-cert <file>", "client certificate for etcd", parsePath)
      .option("--etcd-key <file>", "key of that certificate", parsePath)
      .option("--etcd-user <name>", "user of etcd")
      .option("--etcd-password-file <file>", "file with the password of that user", parsePath),
  ).action(importFrom);
}

function parseUrl(text: string): string {
  if (/^https?:\/\/[^/?#@,]+\/?$/.test(text) && URL.canParse(text)) return text;
  throw new InvalidArgumentError("not one URL such as http://127.0.0.1:2379");
}

async function importFrom(url: string, options: ImportOptions): Promise<void> {
  const { etcdUser: name, etcdPasswordFile } = options;
  if ((name === undefined) !== (etcdPasswordFile === undefined))
    throw badOption("--etcd-user and --etcd-password-file need each other");
  const { EtcdClient } = await import("@quorate/etcd/node");
  const source = new EtcdClient(url, readTls(url, options), timeoutOf(options).timeoutMs);
  const copy = new EtcdCopy(source, timeoutOf(options));
  try {
    if (name !== undefined) {
      const password = readToken(etcdPasswordFile!, "--etcd-password-file");
      source.metadata["token"] = (await source.call("Authenticate", { name, password })).token;
    }
    await withCluster(options, ({ client }) => copy.run(client, options.prefix));
  } catch (error) {
    throw explain(error, url, copy.report.keys);
  } finally {
    source.close();
  }
  const { keys, revision, leases, leasedKeys, expiredKeys, hasChanged } = copy.report;
  if (hasChanged) printMessage(`etcd has changed since revision ${revision}, and the copy lacks these changes`);
  if (options.json) return printJson(copy.report);
  print(`${keys} keys copied, as of revision ${revision} of etcd. They have new revisions, so restart their clients`);
  print(`${leasedKeys} of them belong to ${leases} leases, which keep their ids and begin their TTL again`);
  if (expiredKeys > 0) print(`${expiredKeys} keys were left out, because their leases ended during the copy`);
}

function readTls(
  url: string,
  { etcdCacert, etcdCert, etcdKey }: ImportOptions,
): { ca?: string; cert?: string; key?: string } {
  if ((etcdCert === undefined) !== (etcdKey === undefined))
    throw badOption("--etcd-cert and --etcd-key need each other");
  if ((etcdCacert ?? etcdCert) !== undefined && !url.startsWith("https:"))
    throw badOption("certificates need a URL with https");
  return {
    ...(etcdCacert !== undefined && { ca: readToken(etcdCacert, "--etcd-cacert") }),
    ...(etcdCert !== undefined && { cert: readToken(etcdCert, "--etcd-cert"), key: readToken(etcdKey!, "--etcd-key") }),
  };
}

function explain(error: unknown, url: string, keys: number): unknown {
  const failure = error instanceof EtcdError ? badOption(`the keys of ${url} cannot be read: ${error.message}`) : error;
  if (!(failure instanceof QuorateError)) return error;
  const message = `${failure.message.replace(/\.$/, "")}. ${keys} keys were copied. It is safe to run the command again`;
  const outcome = failure.outcome === "not-applied" && keys > 0 ? "applied" : failure.outcome;
  return new QuorateError(failure.code, outcome, message, { keys }, null, error);
}

function badOption(message: string): QuorateError {
  return new QuorateError("BAD_OPTION", "not-applied", message);
}
