import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { argument, type AsyncClosable } from "@quorate/base";
import { bundleApp, deployBundle } from "@quorate/server";
import { connect, refuseNodeInSimulation } from "@quorate/server/connect";
import { freePorts } from "./free-ports.ts";
import { NodeProcess } from "./node-process.ts";
import { DEPLOY_ARGUMENTS, START_TEST_CLUSTER_ARGUMENTS, type TestClusterOptions } from "./test-cluster-options.ts";

/**
 * A cluster on this machine for tests and benchmarks, with one process per node. `await using`
 * stops it at the end of the block.
 */
export interface TestCluster extends AsyncClosable {
  /** Addresses of all nodes, for `connect`. */
  readonly endpoints: readonly string[];
  /** The data folder, with one subfolder for each node. */
  readonly folder: string;
  /** The ids of all nodes. */
  readonly nodes: readonly number[];
  /** Deploys the file of an application, as `quorate deploy` does, for instance to test a migration. */
  deploy(app: string | URL, options?: { readonly force?: boolean }): Promise<void>;
  /** Kills a node with SIGKILL, as in a crash. Resolves when the process has ended. */
  kill(node: number): Promise<void>;
  /** Restarts a killed node. Resolves once it serves. */
  start(node: number): Promise<void>;
  /** Returns the process id of a running node; 0 if it does not run. */
  pid(node: number): number;
  /** Stops all nodes cleanly. Then removes the data folder, unless the option `data` named it. */
  stop(): Promise<void>;
}

/**
 * Starts a cluster on free ports of the loopback interface, with one process per node. Resolves
 * once all nodes serve.
 *
 * @example
 * ```ts
 * import { connect, startTestCluster } from "quorate";
 *
 * await using cluster = await startTestCluster({ app: "app.ts" });
 * await using q = connect(cluster.endpoints);
 * await cluster.kill(1);
 * await q.kv.put("greeting", "two nodes are enough");
 * ```
 */
export async function startTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  refuseNodeInSimulation("startTestCluster");
  argument.checkArguments("startTestCluster", START_TEST_CLUSTER_ARGUMENTS, arguments);
  const nodes = Array.from({ length: options.nodes ?? 3 }, (_, index) => index + 1);
  const { data, cluster: name = "test", limits = {}, machines = [], groups = 4 } = options;
  const folder = data ?? (await mkdtemp(join(options.folder ?? tmpdir(), "quorate-test-")));
  const removeTemporaryFolder = (): Promise<void> =>
    data === undefined ? rm(folder, { recursive: true, force: true }) : Promise.resolve();
  const ports = await freePorts(nodes.length);
  const peers = new Map(nodes.map((node, index) => [node, `127.0.0.1:${ports[index]}`]));
  const serveArguments = [
    ...Object.entries(limits).flatMap(([limit, value]) => ["--limit", `${limit}=${value}`]),
    ...["--groups", String(groups)],
    ...(options.actors === true ? ["--actors"] : []),
    ...((options.allowDeploy ?? options.app !== undefined) ? ["--allow-deploy"] : []),
  ];
  const processes = new Map<number, NodeProcess>();

  const start = async (node: number): Promise<void> => {
    const started = new NodeProcess({ cluster: name, node, folder, peers, machines, arguments: serveArguments });
    processes.set(node, started);
    await started.untilServing();
  };
  const end = async (node: number, endProcess: (ended: NodeProcess) => Promise<void>): Promise<void> => {
    const ended = processes.get(node);
    processes.delete(node);
    if (ended !== undefined) await endProcess(ended);
  };

  const stop = async (): Promise<void> => {
    for (const node of nodes) await end(node, (running) => running.stop());
    await removeTemporaryFolder();
  };

  const cluster: TestCluster = {
    endpoints: ports.map((port) => `ws://127.0.0.1:${port}`),
    folder,
    nodes,
    start,
    deploy: (app, deployOptions) => deploy(cluster.endpoints, app, deployOptions),
    kill: (node) => end(node, (running) => running.kill()),
    pid: (node) => processes.get(node)?.pid ?? 0,
    stop,
    [Symbol.asyncDispose]: stop,
  };
  try {
    await Promise.all(nodes.map(start));
    if (options.app !== undefined) await cluster.deploy(options.app);
  } catch (error) {
    for (const node of nodes) await cluster.kill(node);
    await removeTemporaryFolder();
    throw error;
  }
  return cluster;
}

/** A busy test machine may need long to create the groups. */
const DEPLOY_MS_MAX = 60_000;

async function deploy(
  endpoints: readonly string[],
  app: string | URL,
  options: { readonly force?: boolean } = {},
): Promise<void> {
  argument.checkArguments("deploy", DEPLOY_ARGUMENTS, [app, options]);
  const bundle = await bundleApp(app instanceof URL ? fileURLToPath(app) : app);
  const quorate = connect(endpoints);
  try {
    await deployBundle(quorate, bundle, { force: options.force ?? false, timeoutMs: DEPLOY_MS_MAX });
  } finally {
    await quorate.close();
  }
}
