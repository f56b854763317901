import { existsSync } from "node:fs";
import { join } from "node:path";

import type { Command } from "commander";

import { shellWord } from "@quorate/io";
import { QuorateError } from "@quorate/machine";
import { type LoadedIdentity, loadIdentity } from "@quorate/log";
import { createReadOnlyNodeDisk } from "@quorate/log/node";
import { connect } from "@quorate/server/connect";
import { CONTROL_URL_VARIABLE, promiseOf } from "@quorate/server";
import { groupsOption, machineOption } from "./load-machines.ts";
import { parsePath, splitList, wholeNumber } from "./options.ts";
import { print, printJson, printMessage } from "./output.ts";
import type { FailedNotice, ServeNotice } from "./serve.ts";
import { serveControl } from "./up-control.ts";
import { UpReplica } from "./up-replica.ts";

interface UpOptions {
  readonly ports: readonly number[];
  readonly data: string;
  readonly without?: number;
  readonly machine: readonly string[];
  readonly groups?: number;
  readonly zones: readonly string[];
  readonly json: boolean;
}

const LOCAL_CLUSTER = "quorate-local";
/**
 * `quorate up` gives up if no node has made progress for this many milliseconds. On a busy machine,
 * the start of one process may already take most of this time.
 */
const STALL_TIMEOUT_MS = 60_000;

/**
 * Adds the command `quorate up`, which runs three replicas as processes on this machine until
 * Ctrl-C.
 */
export function addUp(program: Command): void {
  program
    .command("up")
    .option("--ports <list>", "ports of the three nodes", parsePorts, [7401, 7402, 7403])
    .option("--data <folder>", "create one folder per node in this folder", parsePath, ".quorate")
    .option("--without <id>", "do not start this node, for example because its folder is lost", wholeNumber(1, 3))
    .addOption(machineOption())
    .addOption(groupsOption())
    .option("--zones <list>", "zones of the three nodes, such as a,b,c (see quorate serve --help)", parseZones, [])
    .option("--json", "print JSON", false)
    .action((options: UpOptions) => up(options));
}

function parseZones(text: string): string[] {
  // A zone may be empty, so only a fourth, empty one counts as a trailing comma.
  const zones = text
    .replace(/^((?:[^,]*,){2}[^,]*),\s*$/, "$1")
    .split(",")
    .map((zone) => zone.trim());
  if (zones.length === 3) return zones;
  throw new QuorateError("BAD_OPTION", "not-applied", `--zones ${text} is not a list of three names such as a,b,c`);
}

function parsePorts(text: string): number[] {
  const ports = splitList(text).map(Number);
  const isInvalid =
    ports.length !== 3 ||
    new Set(ports).size !== 3 ||
    ports.some((port) => !Number.isInteger(port) || port < 1 || port > 65_535);
  if (isInvalid)
    throw new QuorateError(
      "BAD_OPTION",
      "not-applied",
      `--ports ${text} is not a list of three different ports such as 7401,7402,7403`,
    );
  return ports;
}

/**
 * Throws if one of the folders belongs to another cluster. `up` calls this function before it
 * starts any replica. Each replica also checks its own folder. But by then, other replicas may
 * already have created new folders next to those of the other cluster.
 */
async function refuseForeignFolders(folders: readonly string[]): Promise<void> {
  for (const folder of folders) {
    if (!existsSync(join(folder, "identity"))) continue;
    const { identity } = await promiseOf<LoadedIdentity>((done) => loadIdentity(createReadOnlyNodeDisk(folder), done));
    if (identity.cluster === LOCAL_CLUSTER) continue;
    throw new QuorateError(
      "WRONG_CLUSTER",
      "not-applied",
      `${folder} belongs to node ${identity.node} of cluster ${identity.cluster}. Choose another folder with --data`,
    );
  }
}

async function up(options: UpOptions): Promise<void> {
  const startedMs = performance.now();
  await refuseForeignFolders([1, 2, 3].map((id) => join(options.data, String(id))));
  const addresses = new Map(options.ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const peers = [...addresses].map(([id, address]) => `${id}=${address}`).join(",");
  const machineArguments = [
    ...options.machine.flatMap((file) => ["--machine", file]),
    ...(options.groups === undefined ? [] : ["--groups", `${options.groups}`]),
  ];
  const members: UpReplica[] = [];
  let stopping = false;

  const stop = async (exitCode: number): Promise<void> => {
    if (stopping) return;
    stopping = true;
    for (const member of members) await member.stop();
    process.exit(exitCode);
  };
  process.on("SIGINT", () => void stop(0));
  process.on("SIGTERM", () => void stop(0));
  process.on("SIGHUP", () => void stop(0));

  const controlUrl = await serveControl({
    endpoints: [...addresses.values()].map((address) => `ws://${address}`),
    states: () => Object.fromEntries(members.map(({ id, state }) => [id, state])),
    act: (action, id) => {
      const member = members.find((one) => one.id === id);
      return member === undefined ? `there is no node ${id}` : member.act(action);
    },
  });
  const onEnded = (member: UpReplica, code: number | null, signal: string | null): void => {
    if (stopping || member.isKilled) return;
    printMessage(describeEnd(member, code, signal));
    if (members.every(({ state }) => state === "ended")) void stop(1);
  };
  const readyPromises = [...addresses]
    .filter(([id]) => id !== options.without)
    .map(([id, address]) => {
      const data = join(options.data, String(id));
      const zone = options.zones[id - 1];
      const args = ["--cluster", LOCAL_CLUSTER, "--id", `${id}`, "--data", data, "--peers", peers, ...machineArguments];
      if (zone !== undefined) args.push("--zone", zone);
      const member = new UpReplica({ id, address, data, args, env: { [CONTROL_URL_VARIABLE]: controlUrl }, onEnded });
      members.push(member);
      return waitUntilReady(member, options.data);
    });

  try {
    await failIfStalled(members, Promise.all(readyPromises));
    const quorate = connect(members.map(({ endpoint }) => endpoint));
    await quorate.kv.read("quorate/ready", { timeoutMs: STALL_TIMEOUT_MS });
    const rows = await Promise.all(
      members.map(async ({ id, endpoint, data, process: { pid } }) => {
        const { role } = await quorate.client.status(endpoint);
        return { node: id, endpoint, pid, data, role: role ?? "" };
      }),
    );
    await quorate.close();
    if (options.json) printJson({ readyMs: Math.round(performance.now() - startedMs), replicas: rows });
    else {
      for (const { node, endpoint, pid, data, role } of rows)
        print(`node ${node}  ${endpoint}  pid ${pid}  ${data}  ${role}`);
      for (const line of exampleCommands(members)) print(line);
    }
  } catch (error) {
    if (!stopping) printMessage(error instanceof Error ? error.message : String(error));
    await stop(1);
  }
}

/** Resolves once the replica serves. Rejects with a message that says what to do. */
function waitUntilReady(member: UpReplica, folder: string): Promise<void> {
  return new Promise((resolve, reject) => {
    member.process.on("message", (message) => {
      const notice = message as ServeNotice;
      if (notice.kind === "failed") {
        return reject(new Error(`node ${member.id} cannot start. ${adviceFor(member, notice, folder)}`));
      }
      // While a node reads its log, each of its notices counts as progress. While a node waits for
      // something, only a change of the reason counts.
      const isWorking = notice.kind === "ready" || notice.what !== member.waitsFor || !notice.what.startsWith("waits");
      if (isWorking) member.lastProgressAtMs = performance.now();
      if (notice.kind === "waiting") member.waitsFor = notice.what;
      else {
        member.isReady = true;
        resolve();
      }
    });
    member.process.on("error", reject);
    member.process.on("exit", () => reject(new Error(`node ${member.id} ended before it was ready`)));
  });
}

function adviceFor(member: UpReplica, { code, message }: FailedNotice, folder: string): string {
  switch (code) {
    case "PORT_IN_USE":
      return `Another program uses ${member.endpoint}. Stop it, or choose other ports with --ports.`;
    case "WIPED":
    case "NOT_FORMED":
      return `Its folder ${member.data} was lost. Start the other nodes with: ${commandHere()} up --without ${member.id}`;
    case "WRONG_CLUSTER":
      return `${member.data} belongs to another cluster: choose another folder with --data.`;
    case "NOT_WRITABLE":
      return `Make ${folder} writable, or choose another folder with --data.`;
    case "FOLDER_IN_USE":
      return `${message} (FOLDER_IN_USE)`;
    default:
      return `In ${member.data}: ${message} (${code})`;
  }
}

/**
 * Settles when `ready` does. Rejects earlier if no node has made progress for `STALL_TIMEOUT_MS`.
 * The error then names each node that does not serve yet, with the latest reason.
 */
function failIfStalled<T>(members: readonly UpReplica[], ready: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setInterval(() => {
      const progressMs = Math.max(...members.map((member) => member.lastProgressAtMs));
      if (performance.now() - progressMs < STALL_TIMEOUT_MS) return;
      const unreadyMembers = members.filter((member) => !member.isReady);
      const waitReasons = unreadyMembers
        .map((member) => `node ${member.id} (pid ${member.process.pid}) ${member.waitsFor}`)
        .join("; ");
      reject(new Error(`no node has made progress for ${STALL_TIMEOUT_MS / 1_000} seconds: ${waitReasons}`));
    }, 1_000);
    ready.then(resolve, reject).finally(() => clearInterval(timer));
  });
}

function describeEnd({ id, args }: UpReplica, code: number | null, signal: string | null): string {
  const how = signal === null ? `exit code ${code}` : signal;
  const restartCommand = `${commandHere()} serve ${args.map((word) => shellWord(word)).join(" ")}`;
  return `node ${id} stopped (${how}). The cluster works as long as two nodes run. Start it again with: ${restartCommand}`;
}

/** Returns the command by which the user can run this program from the current folder. */
function commandHere(): string {
  return existsSync("node_modules/.bin/quorate") ? "npx quorate" : "quorate";
}

function exampleCommands(members: readonly UpReplica[]): string[] {
  const endpoints = members.map(({ endpoint }) => endpoint.slice("ws://".length)).join(",");
  const isDefault = endpoints === "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403";
  const endpointsOption = isDefault ? "" : ` --endpoints ${endpoints}`;
  const command = commandHere();
  return [
    "",
    `See it live: ${members[0]!.endpoint.replace("ws:", "http:")}/`,
    "",
    "Try this in another terminal:",
    `  ${command} kv put greeting hello${endpointsOption}`,
    `  ${command} kv get greeting${endpointsOption}`,
    `  ${command} status${endpointsOption}`,
    `  ${command} lock run demo${endpointsOption} -- sh -c 'echo token $QUORATE_FENCING_TOKEN; sleep 30'`,
    "Press Ctrl-C to stop all three nodes.",
  ];
}
