import type { VirtualCluster } from "../../virtual/virtual-cluster.ts";
import type { VirtualClient } from "../../virtual/virtual-world.ts";
import type { ScenarioRun, Strikes } from "../scenario.ts";
import type { Workload } from "./workload.ts";

const CLIENTS = 3;
/** More than one, so that a reserved key does not stop a client. */
const WORKERS_PER_CLIENT = 2;
/** Each worker pauses for up to this time. */
const PAUSE_MS = 120;

/** Clients that run the steps of workloads. */
export class Load {
  /** The living clients. */
  readonly clients: VirtualClient[] = [];
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #workloads: readonly Pick<Workload, "step">[];
  readonly #endMs: number;
  readonly #work = new Map<VirtualClient, Promise<unknown>>();

  constructor(run: ScenarioRun, cluster: VirtualCluster, workloads: readonly Pick<Workload, "step">[], endMs: number) {
    this.#run = run;
    this.#cluster = cluster;
    this.#workloads = workloads;
    this.#endMs = endMs;
    for (let index = 0; index < CLIENTS; index++) this.#startClient(index);
  }

  readonly strikes: Strikes = {
    "client-death": (random) => {
      const index = random.below(CLIENTS);
      const { owner, process } = this.clients[index]!;
      process.end();
      this.#startClient(index);
      return { target: owner };
    },
    "client-reset": (random, { world }) => {
      const client = random.pick(this.clients);
      world.resetConnections(client);
      return { target: client.owner };
    },
  };

  /** Waits for the last operations, and closes the clients. */
  async end(): Promise<void> {
    await Promise.all(this.clients.map((client) => this.#work.get(client)!.then(() => client.close())));
  }

  #startClient(index: number): void {
    const client = this.#cluster.connect({ staysAtOneNode: index === 0, sessionTtlMs: index === 1 ? 1_000 : 4_000 });
    const workers = Array.from({ length: WORKERS_PER_CLIENT }, (_, worker) => this.#runWorker(client, worker));
    this.clients[index] = client;
    this.#work.set(client, Promise.all(workers));
    this.#run.spawn(this.#work.get(client)!);
  }

  async #runWorker(client: VirtualClient, worker: number): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random(`${client.owner} ${worker}`);
    for (; world.nowMs < this.#endMs && client.process.isAlive; await world.sleep(random.below(PAUSE_MS))) {
      const timeoutMs = random.pick(worker === 0 ? [300, 300, 300, 3_000] : [70, 150]);
      await random.pick(this.#workloads).step(client, random, { timeoutMs });
    }
  }
}
