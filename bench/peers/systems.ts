/** Starts three nodes of each system that the benchmark compares. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as quorate from "quorate";
import { pause } from "../../packages/cli/src/tools/bench/load.ts";
import { loadCheckout } from "../checkout.ts";
import { buildGo } from "./build-go.ts";
import { countSnapshots } from "./snapshot-count.ts";

/** The operations of shop-app.mjs. */
const SHOP_OPERATIONS = ["change", "transfer"] as const;

export interface Load {
  readonly operation:
    | "put"
    | "get"
    | "lock"
    | "http-lock"
    | "call"
    | "watch"
    | "insert"
    | "update"
    | (typeof SHOP_OPERATIONS)[number];
  readonly connections: number;
  /** The number of keyed groups. The default is that of three nodes, 1. With more, each transfer uses two. */
  readonly groups?: number;
  readonly keys: number;
  /** The number of tenants, for `insert` and `update`. */
  readonly tenants?: number;
  readonly valueBytes: number;
  /** The entry point whose `connect` Quorate's callers use. The default is `quorate`. */
  readonly entry?: "quorate/lite";
}

export interface Step {
  /** Each caller makes one call after the other. With a `rate`, only Postgres uses this, as its number of connections. */
  readonly callers: number;
  readonly seconds: number;
  /** Calls a second in an open loop. Arrivals are a Poisson process, and latency counts from the scheduled time. */
  readonly rate?: number;
  /** A caller's pause after each call. Only `node-load.mjs` knows this and the next field. */
  readonly pauseMs?: number;
  /** Whether all callers want the same lock. */
  readonly isContended?: boolean;
}

/** The argument of a load process, as JSON. See `LoadReplies` for its requests. */
export interface Plan extends Load {
  readonly endpoints: readonly string[];
  /** The built checkout of Quorate whose client is used. */
  readonly checkout?: string;
  readonly lockClient?: System["lockClient"];
}

export interface Nodes {
  readonly endpoints: readonly string[];
  readonly pids: readonly number[];
  /** Returns a counter of the checkpoints of one node. Only differences are meaningful. */
  countCheckpoints?(): number;
  stop(): Promise<unknown>;
}

export interface System {
  readonly loadCommand: readonly [string, ...string[]];
  readonly checkout?: string;
  /** Selects a client of `lock-clients.mjs`, or a way of `http-locks.mjs`. */
  readonly lockClient?: "Redlock" | "etcd" | "etcd txn" | undefined;
  /** For the search of its best rate, if it cannot take any number of callers. */
  readonly callersMax?: number;
  /** If it is warm sooner than V8. */
  readonly warmUpSeconds?: number;
  /** Resolves when the nodes serve, with their data in the empty `folder`. */
  start(folder: string, load: Load): Promise<Nodes>;
}

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
export const NODE_LOAD: System["loadCommand"] = [process.execPath, here("node-load.mjs")];
const ETCD_START_MS = 30_000;

export function quorateOf(checkout: string): System {
  const { startTestCluster, connect } = loadCheckout(checkout);
  return {
    loadCommand: NODE_LOAD,
    checkout,
    async start(folder, { operation, groups }) {
      const machines = [join(checkout, "bench/values-machine.mjs")];
      const keyed = groups === undefined ? {} : { machines };
      const shop = SHOP_OPERATIONS.some((each) => each === operation) ? { app: here("shop-app.mjs") } : {};
      const cluster = await startTestCluster({ folder, groups: groups ?? 1, ...keyed, ...shop });
      await using client = connect(cluster.endpoints);
      await client.kv.put("ready", "");
      const pids = cluster.nodes.map((node) => cluster.pid(node));
      const countCheckpoints = countSnapshots(join(cluster.folder, "1/snapshot"));
      return { endpoints: cluster.endpoints, pids, countCheckpoints, stop: () => cluster.stop() };
    },
  };
}

export const bare: System = {
  loadCommand: NODE_LOAD,
  async start(folder) {
    const ports = (await quorate.freePorts(3)).map(String);
    const children: ChildProcess[] = [];
    for (const index of [2, 1, 0]) {
      const args = [here("bare-node.mjs"), join(folder, `log-${index}`), ...(index === 0 ? ports : [ports[index]!])];
      const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
      children.push(child);
      await once(child.stdout, "readable");
    }
    return nodesOf(children, [`127.0.0.1:${ports[0]}`]);
  },
};

/** Compiles the load into `folder`. Returns the reason instead if etcd or its client is missing. */
export function findEtcd(folder: string): System | string {
  const packages = "install Debian's etcd-server, golang-go and golang-etcd-server-dev";
  if (spawnSync("etcd", ["--version"]).status !== 0) return `etcd does not start: ${packages}`;
  const program = join(folder, "etcd-load");
  const problem = buildGo(here("etcd-load"), program);
  if (problem !== null) return `its client does not compile (${problem}): ${packages}`;
  return { loadCommand: [program], warmUpSeconds: 2, start: startEtcd };
}

/** Quorate behind etcd's API, under the load of `etcd`. */
export function faceOf(checkout: string, etcd: System): System {
  return { loadCommand: etcd.loadCommand, start: (folder) => startFace(checkout, folder) };
}

/** One process that answers the load of `etcd` with constants. */
export function bareGrpcOf(etcd: System): System {
  return {
    loadCommand: etcd.loadCommand,
    async start(_folder, { valueBytes }) {
      const [port] = await quorate.freePorts(1);
      const args = [here("bare-grpc.mjs"), String(port), String(valueBytes)];
      const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
      await once(child.stdout, "readable");
      return nodesOf([child], [`127.0.0.1:${port}`]);
    },
  };
}

/** The endpoints are the ports of etcd's API. */
export async function startFace(checkout: string, folder: string): Promise<Nodes> {
  const addresses = (await quorate.freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const peers = addresses.splice(3).map((address, index) => `${index + 1}=${address}`);
  const children = addresses.map((address, index) => {
    const flags = {
      cluster: "bench",
      id: index + 1,
      data: join(folder, `${index}`),
      peers,
      etcd: address,
      "log-level": "error",
    };
    return startServer(process.execPath, [join(checkout, "bin/quorate.js"), "serve"], flags);
  });
  return untilHealthy(
    children,
    addresses.map((address) => `http://${address}`),
  );
}

export function startServer(program: string, args: readonly string[], flags: object): ChildProcess {
  const all = [...args, ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)];
  return spawn(program, all, { stdio: ["ignore", "ignore", "inherit"] });
}

export async function startEtcd(folder: string): Promise<Nodes> {
  const urls = (await quorate.freePorts(6)).map((port) => `http://127.0.0.1:${port}`);
  const [clients, peers] = [urls.slice(0, 3), urls.slice(3)];
  const children = clients.map((client, index) => {
    const flags = {
      name: index,
      "data-dir": join(folder, String(index)),
      "listen-client-urls": client,
      "advertise-client-urls": client,
      "listen-peer-urls": peers[index],
      "initial-advertise-peer-urls": peers[index],
      "initial-cluster": peers.map((peer, name) => `${name}=${peer}`).join(","),
      logger: "zap",
      "log-level": "fatal",
    };
    return startServer("etcd", [], flags);
  });
  return {
    ...(await untilHealthy(children, clients)),
    countCheckpoints: countSnapshots(join(folder, "0/member/snap")),
  };
}

async function untilHealthy(children: readonly ChildProcess[], clients: readonly string[]): Promise<Nodes> {
  const nodes = nodesOf(
    children,
    clients.map((url) => new URL(url).host),
  );
  const signal = AbortSignal.timeout(ETCD_START_MS);
  for (const client of clients) {
    for (;;) {
      const answer = await fetch(`${client}/health`, { signal }).catch((error: unknown) => error);
      if (answer instanceof Response && answer.ok) break;
      if (signal.aborted) {
        await nodes.stop();
        throw new Error(`etcd at ${client} did not become healthy`, { cause: answer });
      }
      await pause(50);
    }
  }
  return nodes;
}

export function nodesOf(children: readonly ChildProcess[], endpoints: readonly string[]): Nodes {
  return { endpoints, pids: children.map(({ pid }) => pid!), stop: () => Promise.all(children.map(kill)) };
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode === null && child.signalCode === null && child.kill("SIGKILL")) await once(child, "exit");
}
