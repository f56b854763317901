import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { type Command, InvalidArgumentError } from "commander";

import { QuorateError } from "@quorate/base";
import { EtcdError, Status, toKeyRange } from "@quorate/etcd";
import type { EtcdClient } from "@quorate/etcd/node";
import type { Caller } from "@quorate/machine";
import { explainEtcdSnapshot } from "@quorate/server";
import { mirrorToEtcd } from "./export/mirror.ts";
import { type CopyReport, EtcdCopy } from "./import/copy.ts";
import { nameKeys } from "./import/inventory.ts";
import { Source } from "./import/source.ts";
import { Target } from "./import/target.ts";
import { type CommonOptions, parsePath, readToken, timeoutOf, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage } from "../../shared/output.ts";

const RETRY_MS = 1_000;
/** etcd is away, has compacted what the import was about to read, or has let its token expire. */
const PASSING_STATUSES: readonly number[] = [Status.unavailable, Status.outOfRange, Status.unauthenticated];

interface EtcdOptions extends CommonOptions {
  readonly prefix: string;
  readonly follow: boolean;
  readonly overwrite: boolean;
  readonly etcdCacert?: string;
  readonly etcdCert?: string;
  readonly etcdKey?: string;
  readonly etcdUser?: string;
  readonly etcdPasswordFile?: string;
}

interface ImportOptions extends EtcdOptions {
  readonly deleteOthers: boolean;
}

/** Adds the commands `quorate etcd import` and `export`. */
export function addEtcd(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("etcd");
  const addCopy = (name: string, description: string): Command =>
    group
      .command(name)
      .description(description)
      .argument("<url>", "a member of etcd, such as http://127.0.0.1:2379", parseUrl)
      .option("--prefix <text>", "copy only the keys that begin with this", "");
  const withAccess = (command: Command): Command =>
    withCommon(
      command
        .option("--etcd-cacert <file>", "certificate of the authority of etcd", parsePath)
        .option("--etcd-cert <file>", "client certificate for etcd", parsePath)
        .option("--etcd-key <file>", "key of that certificate", parsePath)
        .option("--etcd-user <name>", "user of etcd")
        .option("--etcd-password-file <file>", "file with the password of that user", parsePath),
    );
  withAccess(
    addCopy(
      "import",
      "copy the keys and leases of a running etcd, and compare them; a repetition also deletes what etcd has deleted",
    )
      .option("--follow", "go on copying etcd's changes until Ctrl-C or SIGTERM", false)
      .option("--overwrite", "also replace the keys that other clients have written", false)
      .option("--delete-others", "also delete the keys that etcd lacks and no import has written", false),
  ).action(importFrom);
  withAccess(
    addCopy("export", "copy the keys into an empty etcd, without their leases, and compare them")
      .option("--follow", "go on copying changes until Ctrl-C or SIGTERM", false)
      .option("--overwrite", "accept an etcd that has keys: replace them, and delete those that Quorate lacks", false),
  ).action(exportTo);
}

function parseUrl(text: string): string {
  if (/^https?:\/\/[^/?#@,]+\/?$/.test(text) && URL.canParse(text)) return text;
  const ofFile = existsSync(text) ? `. It may be a snapshot. ${explainEtcdSnapshot(text)}` : "";
  throw new InvalidArgumentError(`not one URL such as http://127.0.0.1:2379${ofFile}`);
}

async function importFrom(url: string, options: ImportOptions): Promise<void> {
  requireWholeLogin(options);
  const tls = readTls(url, options);
  const switched = awaitSwitch(options);
  const targets: Target[] = [];
  const copyOnce = async (client: Caller): Promise<CopyReport> => {
    const source = new Source(await connectToEtcd(url, tls, options), options.prefix);
    try {
      const range = toKeyRange(source.range.key, source.range.range_end);
      targets.push(new Target(client, timeoutOf(options), range, await source.readClusterId()));
      const followsUntil = options.follow ? switched.signal : undefined;
      return await new EtcdCopy(source, targets.at(-1)!, {
        overwrites: options.overwrite,
        deletesOthers: options.deleteOthers,
        followsUntil,
        say: printMessage,
      }).run();
    } finally {
      source.close();
    }
  };
  const copy = async (client: Caller): Promise<CopyReport> => {
    for (; ; await delay(RETRY_MS)) {
      try {
        return await copyOnce(client);
      } catch (error) {
        const mayPass = error instanceof EtcdError && PASSING_STATUSES.includes(error.status) && targets.length > 0;
        if (!mayPass || !options.follow || switched.signal.aborted) throw error;
        printMessage(`the import begins again, so do not switch over yet: ${error.message}`);
      }
    }
  };
  try {
    printReport(await withCluster(options, ({ client }) => copy(client)), targets.at(-1)!.isOld, options.json);
  } catch (error) {
    throw explain(
      error,
      url,
      targets.reduce((sum, { writtenCount }) => sum + writtenCount, 0),
      switched.signal.aborted,
    );
  }
}

async function exportTo(url: string, options: EtcdOptions): Promise<void> {
  const { prefix, overwrite: overwrites, follow, json } = options;
  requireWholeLogin(options);
  const tls = readTls(url, options);
  const switched = awaitSwitch(options);
  const settings = { prefix, overwrites, followsUntil: follow ? switched.signal : undefined };
  const { keys, written } = await withCluster(options, async ({ kv }) => {
    const etcd = await connectToEtcd(url, tls, options);
    const sides = { kv, etcd, reader: new Source(etcd, prefix) };
    return mirrorToEtcd(sides, { ...settings, limit: timeoutOf(options), say: printMessage }).finally(() =>
      etcd.close(),
    );
  }).catch((error: unknown) => {
    if (!(error instanceof EtcdError)) throw error;
    const message = `the export to ${url} has failed: ${error.message}. To continue it, run the command with --overwrite`;
    throw new QuorateError("ABORTED", message, { outcome: "unknown", cause: error });
  });
  if (written.length > 0) {
    process.exitCode = 1;
    printMessage(`${nameKeys(written)} still changed. Stop all writers, and run the command with --overwrite`);
  }
  if (json) printJson({ keys, isEqual: written.length === 0 });
  else if (written.length === 0) print(`${keys} keys copied and compared. Start the clients on etcd now`);
}

/** With `--follow`, it aborts at Ctrl-C. */
function awaitSwitch({ follow }: EtcdOptions): AbortController {
  const switched = new AbortController();
  if (follow) for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => switched.abort());
  return switched;
}

async function connectToEtcd(url: string, tls: ReturnType<typeof readTls>, options: EtcdOptions): Promise<EtcdClient> {
  const { etcdUser: name, etcdPasswordFile } = options;
  const password = name === undefined ? "" : readToken(etcdPasswordFile!, "--etcd-password-file");
  const { EtcdClient } = await import("@quorate/etcd/node");
  const client = new EtcdClient(url, tls, timeoutOf(options).timeoutMs);
  try {
    if (name !== undefined) client.metadata["token"] = (await client.call("Authenticate", { name, password })).token;
    return client;
  } catch (error) {
    client.close();
    throw error;
  }
}

function printReport(report: CopyReport, isOld: boolean, isJson: boolean): void {
  const { keys, revision, leases, leasedKeys, expiredKeys, deletedKeys, replacedKeys, hasChanged } = report;
  if (hasChanged) printMessage(`etcd has changed since revision ${revision}, and the copy lacks these changes`);
  if (replacedKeys > 0) printMessage(`${replacedKeys} keys that other clients had written have got the values of etcd`);
  if (isOld)
    printMessage(
      "the cluster is not fully upgraded, so its revisions may be below etcd's, and watches that resume may miss changes. Repeat the import after the upgrade",
    );
  if (isJson) return printJson(report);
  print(`${keys} keys copied and compared, as of revision ${revision} of etcd`);
  if (leases > 0)
    print(`${leasedKeys} of them belong to ${leases} leases, which keep their ids and begin their TTL again`);
  if (expiredKeys > 0) print(`${expiredKeys} keys were left out, because their leases ended during the copy`);
  if (deletedKeys > 0) print(`${deletedKeys} keys were deleted, because etcd lacks them`);
  print("etcd's users and roles stay behind. Give each client a token instead, by: quorate token add");
}

function requireWholeLogin({ etcdUser, etcdPasswordFile }: EtcdOptions): void {
  if ((etcdUser === undefined) !== (etcdPasswordFile === undefined))
    throw badOption("--etcd-user and --etcd-password-file need each other");
}

function readTls(
  url: string,
  { etcdCacert, etcdCert, etcdKey }: EtcdOptions,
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

function explain(error: unknown, url: string, keys: number, mayHaveSwitched: boolean): unknown {
  const failure = error instanceof EtcdError ? badOption(`the keys of ${url} cannot be read: ${error.message}`) : error;
  if (!(failure instanceof QuorateError)) return error;
  const advice = mayHaveSwitched
    ? "If you run the command again with --overwrite, it undoes what clients have changed in etcd's keys on Quorate"
    : "It is safe to run the command again";
  const message = `${failure.message.replace(/\.$/, "")}. ${keys} keys were copied. ${advice}`;
  const outcome = failure.outcome === "not-applied" && keys > 0 ? "applied" : failure.outcome;
  return new QuorateError(failure.code, message, { outcome, detail: { keys }, cause: error });
}

function badOption(message: string): QuorateError {
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}
