import { type Command, Option } from "commander";

import { describeThrown, QuorateError } from "@quorate/base";
import { isRejoinStep } from "@quorate/log";
import { type LinkShapes, shapeLinks } from "@quorate/net/node";
import {
  createEventLog,
  createNode,
  LOG_LEVELS,
  type LogLevel,
  type NodeEvent,
  type NodeOptions,
  type EmbeddedNode,
} from "@quorate/server";
import {
  actorsOption,
  allowDeployOption,
  groupsOption,
  loadMachines,
  machineOption,
} from "../../shared/load-machines.ts";
import {
  durationWithUnitBelow,
  parseBytes,
  parseDurationMs,
  parsePath,
  readToken,
  splitList,
  wholeNumber,
} from "../../shared/options.ts";
import { print, printError, printJson } from "../../shared/output.ts";
import { type ServeNotice, STOPPED_BY_PARENT_VARIABLE } from "./parent-channel.ts";
import { completeOptions, SETTINGS_HELP } from "./settings.ts";
import { parseSite } from "../../shared/site-options.ts";
import { type SkippedSteps, skipStepOption } from "../../shared/skip-steps.ts";

interface ServeOptions {
  readonly cluster: string;
  readonly id: number;
  readonly data: string;
  readonly diskBudget?: number;
  readonly listen?: string;
  readonly etcd?: string;
  readonly etcdUrl?: string;
  readonly etcdCa?: string;
  readonly etcdCert?: string;
  readonly etcdKey?: string;
  readonly peers: ReadonlyMap<number, string>;
  readonly lease?: number;
  readonly electionTimeout?: number;
  readonly repairAfter?: number;
  readonly join: boolean;
  readonly autoRejoin: boolean;
  readonly tls?: string;
  readonly tokens?: string;
  readonly arbiterTls?: string;
  readonly arbiterTokenFile?: string;
  readonly insecure: boolean;
  readonly manualUpgrades: boolean;
  readonly origins?: readonly string[];
  readonly logLevel: LogLevel;
  readonly limit: Readonly<Record<string, number>>;
  readonly machine: readonly string[];
  readonly actors: boolean;
  readonly allowDeploy: boolean;
  readonly groups?: number;
  readonly zone?: string;
  readonly site?: string;
  readonly skipStep?: SkippedSteps;
  readonly trustState?: readonly number[];
  readonly json: boolean;
}

/** Environment variable in which `quorate up` passes the first `LinkShapes` of a replica, as JSON. */
export const LINKS_VARIABLE = "QUORATE_UP_LINKS";

/**
 * Whether a parent process prints the errors of this replica and stops it. An IPC channel alone
 * does not prove that: supervisors such as pm2 open one too, but leave errors and signals to the
 * replica.
 */
const isStoppedByParent = process.env[STOPPED_BY_PARENT_VARIABLE] !== undefined && process.send !== undefined;

/** Parses addresses by node id, for instance `1=127.0.0.1:7401,2=127.0.0.1:7402`. */
export function parsePeers(text: string): ReadonlyMap<number, string> {
  const peers = new Map<number, string>();
  for (const part of splitList(text)) {
    const match = /^(\d+)\s*=\s*(\S+)$/.exec(part);
    if (match === null)
      throw new QuorateError("BAD_OPTION", `"${part}" is not id=host:port, as in 1=127.0.0.1:7401`, {
        outcome: "not-applied",
      });
    if (peers.has(Number(match[1])))
      throw new QuorateError("BAD_OPTION", `node ${match[1]} is twice in the peers: give each node its own id`, {
        outcome: "not-applied",
      });
    peers.set(Number(match[1]), match[2]!);
  }
  if (peers.size === 0) throw new QuorateError("BAD_OPTION", "the list of peers is empty", { outcome: "not-applied" });
  return peers;
}

/**
 * Parses limits such as `checkpointEntries=1000`, separated by commas, and adds them to the limits
 * of earlier `--limit` options.
 */
function parseLimits(text: string, earlierLimits: Readonly<Record<string, number>>): Readonly<Record<string, number>> {
  const limits = { ...earlierLimits };
  for (const part of splitList(text)) {
    const match = /^(\w+)\s*=\s*(-?\d+(?:\.\d+)?(?:e[+-]?\d+)?|Infinity)$/.exec(part);
    if (match === null)
      throw new QuorateError("BAD_OPTION", `"${part}" is not name=number, as in memoryBytesMax=2e9`, {
        outcome: "not-applied",
      });
    limits[match[1]!] = Number(match[2]);
  }
  return limits;
}

function parseGroups(text: string, earlierGroups: readonly number[] = []): readonly number[] {
  return [...earlierGroups, ...splitList(text).map((part) => wholeNumber(1, 2 ** 31)(part))];
}

/** Adds the command `quorate serve`, which runs one replica until it is stopped. */
export function addServe(program: Command): void {
  program
    .command("serve")
    .option("--config <file>", "JSON file with settings, see below", parsePath)
    .option("--cluster <name>", "name of the cluster; required")
    .option("--id <node>", "id of this node, from 1 to 1023; required", wholeNumber(1, 1023))
    .option("--data <folder>", "data folder, for this node alone; required", parsePath)
    .option(
      "--disk-budget <size>",
      "disk space that this node may use, such as 20GiB (default: all that is free)",
      parseBytes,
    )
    .option("--peers <list>", "addresses of all nodes: 1=host:port,2=host:port,…; required", parsePeers)
    .option("--join", "join the running cluster in --peers; then run quorate node add, or quorate member add", false)
    .option("--auto-rejoin", "after a failover that has lost nothing, set the old data aside and join again", false)
    .option("--listen <address>", "host:port to listen on (default: this node's address in --peers)")
    .option("--etcd <address>", "host:port at which to serve etcd's API, such as 127.0.0.1:2379")
    .option("--etcd-url <url>", "URL of that port in etcd's list of members, if it differs")
    .option("--etcd-ca <file>", "on that port, also accept the client certificates of this authority", parsePath)
    .option("--etcd-cert <file>", "on that port, present this certificate instead of the one in --tls", parsePath)
    .option("--etcd-key <file>", "key of that certificate", parsePath)
    .option("--lease <duration>", "length of the leader's lease for fast reads; 0 turns it off", parseDurationMs)
    .option(
      "--election-timeout <duration>",
      "replace a leader that is silent for this time (default: 300ms)",
      parseDurationMs,
    )
    .option(
      "--repair-after <duration>",
      "copy the data of a node to other nodes after it has been silent for this time (default: 5m)",
      durationWithUnitBelow(10_000),
    )
    .option("--manual-upgrades", "use new versions of state machines only after: quorate upgrade activate", false)
    .option("--tls <folder>", "certificates of this node: ca.crt, tls.crt and tls.key (quorate certs)", parsePath)
    .option("--tokens <file>", "tokens of clients and what they allow (quorate token)", parsePath)
    .option("--arbiter-tls <folder>", "certificates for the arbiter of a standby site, if it uses TLS", parsePath)
    .option("--arbiter-token-file <file>", "file with a token for the arbiter of a standby site", parsePath)
    .option("--insecure", "allow access from other machines without TLS; everybody there can then do everything", false)
    .option("--origins <list>", "web origins that may connect, such as https://admin.example.org", splitList)
    .option("--limit <name=number>", "change a limit, for example memoryBytesMax=2e9", parseLimits, {})
    .addOption(machineOption())
    .addOption(actorsOption())
    .addOption(allowDeployOption())
    .addOption(groupsOption())
    .addOption(skipStepOption("give up this step of a state machine, at which a group is halted or blocked"))
    .option(
      "--trust-state <groups>",
      "if these groups are halted with DIVERGED, the state of this node counts",
      parseGroups,
    )
    .option("--site <name>", "name of the data centre of this node; copies are spread over sites first", parseSite)
    .option("--zone <name>", "name of the rack of this node; copies of data are put into different zones")
    .addOption(
      new Option("--log-level <level>", "write events of this level and above to stderr")
        .choices(LOG_LEVELS)
        .default(isStoppedByParent ? "error" : "info"),
    )
    .option("--json", "print JSON", false)
    .addHelpText("after", SETTINGS_HELP)
    .action(async (options: ServeOptions, command: Command) => {
      // `completeOptions` reads missing options from environment variables and a file. A parent
      // process passes all options as flags, so its replicas must not read any others.
      if (!isStoppedByParent) await completeOptions(command, ["cluster", "id", "data", "peers"]);
      return serve({ ...options, ...command.opts<ServeOptions>() });
    });
}

async function serve(options: ServeOptions): Promise<void> {
  const log = await createEventLog({
    cluster: options.cluster,
    node: options.id,
    level: options.logLevel,
    // `quorate up` and test clusters show only errors, but a developer waits for this output.
    showsRoomLog: isStoppedByParent,
    isReadable: process.stderr.isTTY,
  });
  let stopping = false;
  let node: EmbeddedNode | null = null;
  // A parent prints why a start has failed, but neither a later failure nor the stack of a machine.
  const isLeftToParent = (error: QuorateError): boolean =>
    isStoppedByParent && error.code !== "MACHINE_FAULT" && (node === null || isRejoinStep(error));
  const logEvent = (event: NodeEvent): void => {
    if (event.kind !== "failed" || !isLeftToParent(event.error)) log(event);
  };

  const stop = async (exitCode: number): Promise<void> => {
    if (stopping) return;
    stopping = true;
    await node?.close();
    process.exit(exitCode);
  };
  const fail = (error: unknown): void => {
    notifyParent({
      kind: "failed",
      code: error instanceof QuorateError ? error.code : "",
      message: error instanceof Error ? error.message : String(error),
    });
    void stop(1);
  };

  const start = async (): Promise<void> => {
    try {
      await node?.close();
      node = null;
      node = await createNode({
        ...nodeOptions(options),
        machines: await loadMachines(options.machine),
        onFailed: (error) => (isRejoinStep(error) && !stopping ? void start() : fail(error)),
        onError: () => undefined, // `onEvent` also gets these errors, and logs them.
        ...reportingWaits(logEvent),
      });
    } catch (error) {
      if (error instanceof QuorateError) logEvent({ kind: "failed", error });
      else if (!isStoppedByParent) printError(error, options.json);
      return fail(error);
    }
    reportReady(node, options);
  };

  obeySignals(stop, (isCutOff) => node?.cutOff(isCutOff));
  if (options.machine.length > 0) surviveRejections(logEvent);
  await start();
}

/** Handles signals, and the messages of a parent process. */
function obeySignals(stop: (exitCode: number) => Promise<void>, cutOff: (isCutOff: boolean) => void): void {
  if (isStoppedByParent) {
    // Ignore Ctrl-C: at a terminal, the parent gets it too, and then stops its replicas.
    process.on("SIGINT", () => {});
    shapeLinks(JSON.parse(process.env[LINKS_VARIABLE] ?? "{}") as LinkShapes);
    process.on("message", (message) => {
      if (typeof message === "object") shapeLinks(message as LinkShapes);
      if (message === "stop") void stop(0);
      if (message === "cut-off" || message === "reconnect") cutOff(message === "cut-off");
    });
    process.on("disconnect", () => void stop(0));
  } else process.on("SIGINT", () => void stop(0));
  process.on("SIGTERM", () => void stop(0));
  // logrotate and operators send SIGHUP to mean "reload". The node watches its files anyway.
  process.on("SIGHUP", () => {});
}

function reportReady(node: EmbeddedNode, options: ServeOptions): void {
  notifyParent({ kind: "ready", endpoint: node.endpoint });
  // Standard output may be a file on a full disk, and the node must keep running then.
  process.stdout.removeAllListeners("error").on("error", () => undefined);
  const { id, data } = options;
  if (options.json) printJson({ node: id, endpoint: node.endpoint, data });
  else print(`node ${id} serves at ${node.endpoint}, data in ${data}`);
}

/** Minimum time between two lines about unhandled rejections, in milliseconds. */
const REJECTION_LOG_INTERVAL_MS = 10_000;

/**
 * A state machine may call an async function and drop its promise. The rejection would end every
 * replica, and again at each replay of the log.
 */
function surviveRejections(log: (event: NodeEvent) => void): void {
  let loggedMs = -Infinity;
  process.on("unhandledRejection", (cause) => {
    if (performance.now() - loggedMs < REJECTION_LOG_INTERVAL_MS) return;
    loggedMs = performance.now();
    const message = `a promise was rejected and not handled: ${describeThrown(cause)}. A state machine must not call async functions`;
    log({ kind: "error", error: new QuorateError("MACHINE_FAULT", message, { outcome: "unknown", cause }) });
  });
}

/** Converts the options of the command line to those of `createNode`. */
function nodeOptions(options: ServeOptions): NodeOptions {
  const { cluster, id, data, peers, join, insecure, manualUpgrades, limit } = options;
  const { listen, lease, electionTimeout, repairAfter, origins, tls, tokens, groups, zone, site } = options;
  // With peers, such a node still votes. With `createNode`, the program can use its replica.
  if (limit["connectionsPerAddressMax"] === 0 && peers.size === 1 && !join) {
    const message = "limit connectionsPerAddressMax: with 0, nothing can reach a node without peers. Give 1 or more";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  return {
    cluster,
    id,
    data,
    peers,
    join,
    autoRejoin: options.autoRejoin,
    insecure,
    upgrades: manualUpgrades ? "manual" : "automatic",
    limits: limit,
    actors: options.actors,
    allowDeploy: options.allowDeploy,
    skippedSteps: options.skipStep ?? [],
    trustedGroups: options.trustState ?? [],
    ...(options.diskBudget === undefined ? {} : { diskBudgetBytes: options.diskBudget }),
    ...(listen === undefined ? {} : { listen }),
    ...(options.etcd === undefined ? {} : { etcd: options.etcd }),
    ...(options.etcdUrl === undefined ? {} : { etcdUrl: options.etcdUrl }),
    ...(options.etcdCa === undefined ? {} : { etcdCa: options.etcdCa }),
    ...(options.etcdCert === undefined ? {} : { etcdCert: options.etcdCert }),
    ...(options.etcdKey === undefined ? {} : { etcdKey: options.etcdKey }),
    ...(tls === undefined ? {} : { tls }),
    ...(tokens === undefined ? {} : { tokens }),
    ...(options.arbiterTls === undefined ? {} : { arbiterTls: options.arbiterTls }),
    ...(options.arbiterTokenFile === undefined
      ? {}
      : { arbiterToken: readToken(options.arbiterTokenFile, "--arbiter-token-file") }),
    ...(lease === undefined ? {} : { leaseMs: lease }),
    ...(origins === undefined ? {} : { origins }),
    ...(groups === undefined ? {} : { groups }),
    ...(zone === undefined ? {} : { zone }),
    ...(site === undefined ? {} : { site }),
    ...(electionTimeout === undefined ? {} : { electionTimeoutMs: electionTimeout }),
    ...(repairAfter === undefined ? {} : { repairAfterMs: repairAfter }),
  };
}

function notifyParent(notice: ServeNotice): void {
  // The message fails if the parent has just ended. The event `disconnect` follows then.
  if (process.connected) process.send?.(notice, () => undefined);
}

/** Logs all events, and tells the parent each second why the node does not serve yet. */
function reportingWaits(logEvent: (event: NodeEvent) => void): Pick<NodeOptions, "onEvent" | "onWaiting"> {
  let isBlocked = false;
  return {
    onEvent(event) {
      if (event.kind === "waiting") isBlocked = event.isBlocked === true;
      logEvent(event);
    },
    onWaiting: (what) => notifyParent({ kind: "waiting", what, isBlocked }),
  };
}
