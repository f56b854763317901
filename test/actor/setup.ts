import { actor, ACTORS_MACHINE, actorsMachine, serveActors } from "@quorate/sdk";
import { WorkerNetwork } from "../../sim/src/campaign/scenarios/workloads/worker-network.ts";
import { startCluster } from "../cluster/virtual-cluster.ts";

export const SESSION_MS = 2000;

/** Adds `by`, and returns the sum. */
export const COUNTER = { name: "counters", initial: 0, handle: (sum: number, by: number) => [sum + by, sum + by] };

/** A cluster of one node that stores actors, with functions that start workers and callers. */
export async function setUp(t, functions = {}, options = {}) {
  const machine = actorsMachine();
  const cluster = await startCluster(t, { nodes: 1, groups: 1, machines: [machine], ...options });
  const { world } = cluster;
  const network = new WorkerNetwork(world.time);
  const definition = actor({ ...COUNTER, ...functions });
  const errors = [];
  const startWorker = async (name: string, options = {}) => {
    const url = `https://${name}/`;
    const client = cluster.connect({ sessionTtlMs: SESSION_MS });
    const worker = await serveActors(client, [definition], { url, onError: (error) => errors.push(error), ...options });
    network.listen(url, client.process, worker);
    return { url, client, worker };
  };
  const startCaller = () => {
    const client = cluster.connect();
    const actors = client.actor(definition, { send: network.sendFrom(client.process) });
    return { client, call: (message, options?, key = "k") => actors.at(key).call(message, options) };
  };
  /** Gives the next requests these fates. */
  const nextFates = (...fates) => {
    const { fateOf } = network;
    network.fateOf = (url) => fates.shift() ?? fateOf(url);
  };
  const stored = cluster.connect().keyed(machine);
  const isCommandOf = (client) => (packet) =>
    packet.kind === "request" && packet.from === client && packet.frame.machine?.startsWith(ACTORS_MACHINE);
  return { cluster, world, network, definition, errors, startWorker, startCaller, nextFates, stored, isCommandOf };
}
