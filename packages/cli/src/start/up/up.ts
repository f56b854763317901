import { existsSync } from "node:fs";
import { join } from "node:path";

import { type Command, Option } from "commander";

import { QuorateError } from "@quorate/base";
import { shellWord } from "@quorate/io";
import { promiseOf } from "@quorate/cluster";
import { type LoadedIdentity, loadIdentity } from "@quorate/log";
import { createReadOnlyNodeDisk } from "@quorate/log/node";
import { connect } from "@quorate/server/connect";
import { CONTROL_URL_VARIABLE, originOf } from "@quorate/server";
import { actorsOption, allowDeployOption, groupsOption, machineOption } from "../../shared/load-machines.ts";
import { parseBytes, parsePath, splitList, wholeNumber } from "../../shared/options.ts";
import { print, printJson, printMessage } from "../../shared/output.ts";
import { planBudget } from "./up-budget.ts";
import { LOCAL_CLUSTER, UpCluster } from "./up-cluster.ts";
import { serveControl } from "./up-control.ts";
import { ARBITER_SITE, type LayoutOptions, layoutOf, UP_NODES_MAX, type UpLayout } from "./up-layout.ts";
import { findNeeds, flagsOf, rememberNeeds } from "./up-needs.ts";
import { commandHere, STALL_TIMEOUT_MS, untilAllReady } from "./up-ready.ts";
import type { UpReplica } from "./up-replica.ts";
import {
  addSiteOptions,
  checkSiteOptions,
  folderOfSites,
  setUpSites,
  SITE_ARGUMENTS,
  type UpSiteOptions,
} from "./up-sites.ts";

interface UpOptions extends LayoutOptions, UpSiteOptions {
  readonly data?: string;
  readonly diskBudget?: number;
  readonly without?: number;
  readonly machine: readonly string[];
  readonly actors: boolean;
  readonly app?: string;
  readonly allowDeploy: boolean;
  readonly groups?: number;
  readonly origins?: readonly string[];
  readonly json: boolean;
}

const DATA_FOLDER = ".quorate";

const HELP = `
The data folder remembers --machine, --actors and --allow-deploy (which --app includes) in up.json, and later starts
add them. A file in --machine replaces the one that had the same machine. To start anew, move the data folder aside.`;

/** Adds the command `quorate up`, which runs replicas as processes on this machine until Ctrl-C. */
export function addUp(program: Command): void {
  const command = program
    .command("up")
    .option("--ports <list>", "one port for each node (default: from 7401 on)", (text) => parsePorts("--ports", text))
    .option("--etcd [ports]", "serve etcd's API, too, at one port for each node (default: from 2379 on)", (text) =>
      parsePorts("--etcd", text),
    )
    .option("--data <folder>", `create one folder per node in this folder (default: in ${DATA_FOLDER})`, parsePath)
    .option("--disk-budget <size>", "disk space for each node, such as 20GiB (default: an equal share)", parseBytes)
    .option(
      "--without <id>",
      "do not start this node, for example because its folder is lost",
      wholeNumber(1, UP_NODES_MAX),
    )
    .option("--app <file>", "deploy this application, and again whenever it is saved", parseApp)
    .addOption(allowDeployOption())
    .addOption(machineOption())
    .addOption(actorsOption())
    .addOption(groupsOption())
    .addOption(
      new Option("--origins <list>", "web origins that may connect, such as http://localhost:5173")
        .argParser((text) => splitList(text).map(originOf))
        .env("QUORATE_ORIGINS"),
    )
    .addOption(
      new Option("--zones <list>", "zones of the three nodes, such as a,b,c (see quorate serve --help)")
        .argParser(parseZones)
        .conflicts("sites"),
    );
  addSiteOptions(command)
    .option("--json", "print JSON", false)
    .addHelpText("after", HELP)
    .action((options: UpOptions) => up(options));
}

function parseApp(text: string): string {
  if (existsSync(parsePath(text))) return parsePath(text);
  throw new QuorateError("BAD_OPTION", `--app ${text} does not exist. To write one, run: quorate init`, {
    outcome: "not-applied",
  });
}

function parseZones(text: string): string[] {
  // A zone may be empty, so only a fourth, empty one counts as a trailing comma.
  const zones = text
    .replace(/^((?:[^,]*,){2}[^,]*),\s*$/, "$1")
    .split(",")
    .map((zone) => zone.trim());
  if (zones.length === 3) return zones;
  throw new QuorateError("BAD_OPTION", `--zones ${text} is not a list of three names such as a,b,c`, {
    outcome: "not-applied",
  });
}

function parsePorts(flag: string, text: string): number[] {
  const ports = splitList(text).map(Number);
  const isInvalid =
    new Set(ports).size !== ports.length || ports.some((port) => !Number.isInteger(port) || port < 1 || port > 65_535);
  if (isInvalid)
    throw new QuorateError("BAD_OPTION", `${flag} ${text} is not a list of different ports such as 7401,7402,7403`, {
      outcome: "not-applied",
    });
  return ports;
}

/**
 * Throws if one of the folders belongs to another cluster. `up` calls this function before it
 * starts any replica. Each replica also checks its own folder. But by then, other replicas may
 * already have created new folders next to those of the other cluster.
 */
async function refuseForeignFolders(data: string, { nodes }: UpLayout): Promise<void> {
  for (const { id, site } of nodes) {
    const folder = join(data, String(id));
    if (!existsSync(join(folder, "identity"))) continue;
    const { identity } = await promiseOf<LoadedIdentity>((done) => loadIdentity(createReadOnlyNodeDisk(folder), done));
    const { cluster, node, members } = identity;
    const hasOtherSize =
      members.length > nodes.length || (site !== undefined && ![0, nodes.length].includes(members.length));
    if (cluster === LOCAL_CLUSTER && !hasOtherSize) continue;
    const owner = cluster === LOCAL_CLUSTER ? `a cluster of ${members.length} nodes` : `cluster ${cluster}`;
    const message = `${folder} belongs to node ${node} of ${owner}. Choose another folder with --data`;
    throw new QuorateError("WRONG_CLUSTER", message, { outcome: "not-applied" });
  }
}

async function up(options: UpOptions): Promise<void> {
  const startedMs = performance.now();
  const { sites, without, data = join(DATA_FOLDER, folderOfSites(options)) } = options;
  checkSiteOptions(options);
  const layout = layoutOf(options);
  if (without !== undefined && (without > layout.nodes.length || layout.nodes.length === 1))
    throw new QuorateError("BAD_OPTION", `--without ${without} must name one of several nodes`, {
      outcome: "not-applied",
    });
  await refuseForeignFolders(data, layout);
  const needs = await findNeeds(data, options);
  const budget = await planBudget(data, layout, options.diskBudget);
  const endpoints = layout.nodes.map(({ address }) => `ws://${address}`);
  const controlUrl = await serveControl({ endpoints, cluster: () => cluster });
  let stopping = false;
  const stop = async (exitCode: number): Promise<void> => {
    if (stopping) return;
    stopping = true;
    await cluster.stop();
    process.exit(exitCode);
  };
  process.on("SIGINT", () => void stop(0));
  process.on("SIGTERM", () => void stop(0));
  process.on("SIGHUP", () => void stop(0));
  const cluster: UpCluster = new UpCluster({
    layout,
    data,
    without,
    args: [
      ...flagsOf(data, needs),
      ...budget.args,
      ...(options.groups === undefined ? [] : ["--groups", `${options.groups}`]),
      ...(sites === undefined ? [] : SITE_ARGUMENTS),
      ...originArguments(options, layout),
    ],
    env: { [CONTROL_URL_VARIABLE]: controlUrl },
    onEnded(member, code, signal) {
      if (stopping || member.isKilled) return;
      printMessage(describeEnd(member, code, signal));
      if (cluster.replicas.every(({ state, isKilled }) => state === "ended" && (sites === undefined || !isKilled)))
        void stop(1);
    },
  });
  try {
    await untilAllReady(cluster.processes, data);
    await rememberNeeds(data, needs);
    await budget.remember();
    await announce(cluster, options, startedMs);
    if (options.app !== undefined)
      await (await import("./up-app.ts")).deployOnSave(options.app, cluster.endpoints, options.json);
  } catch (error) {
    if (!stopping) printMessage(error instanceof Error ? error.message : String(error));
    await stop(1);
  }
}

function originArguments({ origins = [], standby }: UpOptions, { nodes }: UpLayout): string[] {
  // A failover removes nodes from the cluster, but the page that one of them has served must go on.
  const livePages = nodes.flatMap(({ address }) => [`http://${address}`, `http://localhost:${address.split(":")[1]}`]);
  const all = standby === undefined ? origins : [...origins, ...livePages];
  return all.length === 0 ? [] : ["--origins", all.join(",")];
}

/** Waits until the cluster has a leader and its settings, and prints its nodes. */
async function announce(cluster: UpCluster, options: UpOptions, startedMs: number): Promise<void> {
  const quorate = connect(cluster.endpoints);
  await quorate.kv.read("quorate/ready", { timeoutMs: STALL_TIMEOUT_MS });
  if (options.sites !== undefined) await setUpSites(quorate, cluster, options);
  const rows = await Promise.all(
    cluster.replicas.map(async ({ id, endpoint, site, data, process: { pid } }) => {
      const { role, etcd } = await quorate.client.status(endpoint);
      return { node: id, endpoint, pid, data, role: role ?? "", site, etcd };
    }),
  );
  await quorate.close();
  const arbiter =
    cluster.arbiter === null ? undefined : { endpoint: cluster.arbiter.endpoint, pid: cluster.arbiter.process.pid };
  if (options.json) return printJson({ readyMs: Math.round(performance.now() - startedMs), replicas: rows, arbiter });
  for (const { node, endpoint, pid, data, role, site } of rows)
    print(`node ${node}  ${endpoint}  pid ${pid}  ${data}  ${site === undefined ? "" : `${site}  `}${role}`);
  if (arbiter !== undefined) print(`arbiter ${arbiter.endpoint}  pid ${arbiter.pid}`);
  if (options.etcd !== undefined) print(`etcd's API: ${rows.map(({ etcd }) => etcd).join(",")}`);
  for (const line of exampleCommands(cluster.replicas)) print(line);
}

function describeEnd({ id, site, args }: UpReplica, code: number | null, signal: string | null): string {
  const how = signal === null ? `exit code ${code}` : signal;
  const restartCommand = `${commandHere()} serve ${args.map((word) => shellWord(word)).join(" ")}`;
  if (site !== undefined)
    return `${site === ARBITER_SITE ? "the arbiter" : `node ${id}`} stopped (${how}). The live page can start it again`;
  return `node ${id} stopped (${how}). The cluster works as long as two nodes run. Start it again with: ${restartCommand}`;
}

function exampleCommands(members: readonly UpReplica[]): string[] {
  const endpoints = members.map(({ endpoint }) => endpoint.slice("ws://".length)).join(",");
  const isDefault = endpoints === "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403";
  const endpointsOption = isDefault ? "" : ` --endpoints ${endpoints}`;
  const command = commandHere();
  const hasSites = members[0]!.site !== undefined;
  return [
    "",
    `See it live: ${members[0]!.endpoint.replace("ws:", "http:")}/`,
    "",
    "Try this in another terminal:",
    `  ${command} kv put greeting hello${endpointsOption}`,
    `  ${command} kv get greeting${endpointsOption}`,
    `  ${command} ${hasSites ? "site " : ""}status${endpointsOption}`,
    `  ${command} lock run demo${endpointsOption} -- sh -c 'echo token $QUORATE_FENCING_TOKEN; sleep 30'`,
    `Press Ctrl-C to stop all ${hasSites ? "" : "three "}nodes.`,
  ];
}
