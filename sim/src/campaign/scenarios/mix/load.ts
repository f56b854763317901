import { limitedRights } from "../../../world/tokens-file.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { NamedStep } from "../workloads/workload.ts";

const CLIENTS = 3;
/** More than one, so that a reserved key does not stop a client. */
const WORKERS_PER_CLIENT = 2;
/** Each worker pauses for up to this time, or longer in a long load, so that it costs no more than a short one. Several workloads halve the pause. */
const PAUSE_MS = 120;
const PAUSES_MAX = 12;
/** Each time limit grows by so many round trips. Otherwise nearly no call between distant sites would succeed. */
const CALL_ROUND_TRIPS = 4;
/** A caller of a crowd pauses for up to this time after a success, and for up to `PAUSE_MS` otherwise. */
const CROWD_PAUSE_MS = 10;
/** Most calls of a crowd outlast an election. The other workers are the ones that give up early. */
const CROWD_TIMEOUTS_MS = [300, 3_000, 3_000];

/** Further callers, which hardly pause. Their commands share batches, and so cost less CPU time than single ones. */
export interface Crowd {
  /** One for each caller. */
  readonly steps: readonly NamedStep[];
  readonly mayCall: () => boolean;
}

export interface LoadOptions {
  /** For about how long the load will run. */
  readonly ms: number;
  /** The round trip between the sites. */
  readonly rttMs?: number;
  readonly crowd?: Crowd;
}

/** Clients that run the steps of workloads. Faults hit them. */
export class Load {
  /** The living clients. */
  readonly clients: VirtualClient[] = [];
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #steps: readonly NamedStep[];
  readonly #pauseMs: number;
  readonly #rttMs: number;
  readonly #crowd: Crowd;
  readonly #work = new Map<VirtualClient, Promise<unknown>>();
  #isOver = false;

  constructor(run: ScenarioRun, cluster: VirtualCluster, steps: readonly NamedStep[], options: LoadOptions) {
    const { ms, rttMs = 0, crowd = { steps: [], mayCall: () => false } } = options;
    this.#crowd = crowd;
    this.#run = run;
    this.#cluster = cluster;
    this.#steps = steps;
    this.#rttMs = rttMs;
    this.#pauseMs = Math.max(PAUSE_MS, ms / PAUSES_MAX) / Math.min(steps.length, 2);
    for (let index = 0; index < CLIENTS; index++) cluster.clients.push(this.#startClient(index));
  }

  /** Waits for the last operations, and closes the clients. */
  async end(): Promise<void> {
    this.#isOver = true;
    this.keepClients();
    await Promise.all(this.clients.map((client) => this.#work.get(client)!.then(() => client.close())));
    // Faults of a later round must not be wasted on them.
    const { clients } = this.#cluster;
    for (const client of this.clients) clients.splice(clients.indexOf(client), 1);
  }

  /** From now on, no fault replaces a client. */
  keepClients(): void {
    for (const client of this.clients) {
      delete client.replace;
      delete client.giveUp;
    }
  }

  #startClient(index: number): VirtualClient {
    const { clients } = this.#cluster;
    const client = this.#cluster.connect({
      staysAtOneNode: index === 0,
      sessionTtlMs: index === 1 ? 1_000 : 4_000,
      ...limitedRights(this.#cluster),
    });
    let calls = new AbortController();
    const startNext = (): void => void (clients[clients.indexOf(client)] = this.#startClient(index));
    client.replace = () => (client.process.end(), startNext());
    client.giveUp = (how) => {
      const aborted = calls;
      calls = new AbortController();
      client.process.enter(() => (how === "abort" ? aborted.abort() : this.#run.spawn(client.close())));
      if (how === "close") startNext();
    };
    this.clients[index] = client;
    const workers = Array.from({ length: WORKERS_PER_CLIENT }, (_, worker) =>
      this.#runWorker(client, worker, () => calls.signal),
    );
    const callers = this.#crowd.steps.flatMap((step, caller) =>
      caller % CLIENTS === index ? this.#runInCrowd(client, caller, step, () => calls.signal) : [],
    );
    this.#work.set(client, Promise.all([...workers, ...callers]));
    this.#run.spawn(this.#work.get(client)!);
    return client;
  }

  async #runWorker(client: VirtualClient, worker: number, signal: () => AbortSignal): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random(`${client.owner} ${worker}`);
    for (; this.#isInUse(client); await world.sleep(random.below(this.#pauseMs))) {
      // The longest limit outlasts a failover.
      const timeoutMs =
        random.pick(worker === 0 ? [300, 300, 300, 3_000, 15_000] : [70, 150]) + CALL_ROUND_TRIPS * this.#rttMs;
      const [name, step] = random.pick(this.#steps);
      this.#run.countCall(name, await step(client, random, { timeoutMs, signal: signal() }));
    }
  }

  async #runInCrowd(
    client: VirtualClient,
    caller: number,
    [name, step]: NamedStep,
    signal: () => AbortSignal,
  ): Promise<void> {
    const random = this.#run.random(`${client.owner} in crowd ${caller}`);
    while (this.#isInUse(client)) {
      let hasSucceeded = false;
      if (this.#crowd.mayCall()) {
        const timeoutMs = random.pick(CROWD_TIMEOUTS_MS) + CALL_ROUND_TRIPS * this.#rttMs;
        hasSucceeded = await step(client, random, { timeoutMs, signal: signal() });
        this.#run.countCall(name, hasSucceeded);
      }
      await this.#run.world.sleep(1 + random.below(hasSucceeded ? CROWD_PAUSE_MS : PAUSE_MS));
    }
  }

  #isInUse(client: VirtualClient): boolean {
    return !this.#isOver && client.process.isAlive && this.clients.includes(client);
  }
}
