import { limitedRights } from "../../../world/tokens-file.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun, Strike } from "../scenario.ts";

/** Two worker processes of a queue. Faults hit them like other clients, and one that is killed is replaced. */
export class WorkerPair {
  readonly clients: VirtualClient[] = [];
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #connect: () => VirtualClient;
  readonly #work: (client: VirtualClient) => Promise<void>;

  constructor(
    run: ScenarioRun,
    cluster: VirtualCluster,
    connect: VirtualCluster["connect"],
    work: (client: VirtualClient) => Promise<void>,
  ) {
    this.#run = run;
    this.#cluster = cluster;
    // A worker stops if a renewal takes a third of this time, and between sites one takes up to 450 ms.
    const sessionTtlMs = run.plan.scenario === "one-site" ? 1_000 : 2_000;
    this.#connect = () => connect({ sessionTtlMs, ...limitedRights(cluster) });
    this.#work = work;
  }

  start(): void {
    for (const place of [0, 1]) this.#startAt(place);
  }

  readonly kill: Strike = (random) => {
    const place = random.below(2);
    const { process } = this.clients[place]!;
    if (!process.isAlive) return null;
    process.end();
    this.#startAt(place);
    return { target: `worker ${place}` };
  };

  #startAt(place: number): void {
    const { clients } = this.#cluster;
    const index = clients.indexOf(this.clients[place]!);
    const client = this.#connect();
    clients[index < 0 ? clients.length : index] = this.clients[place] = client;
    this.#run.spawn(this.#work(client));
  }
}
