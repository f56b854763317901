import { QuorateError } from "@quorate/machine";
import { actor, type ActorDefinition, actorsMachine, type ActorWorker, serveActors } from "@quorate/sdk";
import type { VirtualCluster } from "../../virtual/virtual-cluster.ts";
import type { VirtualClient } from "../../virtual/virtual-world.ts";
import { clientFaults, nodeFaults } from "../faults.ts";
import { CallHistory } from "../history.ts";
import type { Random } from "../random.ts";
import type { Scenario, ScenarioRun, Strike, Strikes } from "../scenario.ts";
import { type CounterMessage, counterModel, nextCount } from "./counter.ts";
import { type Fate, PROMPT, WorkerNetwork } from "./worker-network.ts";

const LOAD_MS = 10_000;
const SESSION_MS = 1_000;
const KEYS = ["a", "b", "c"];
const HEALED_MS = 40_000;

type Counters = ActorDefinition<number, CounterMessage, number>;

/** Three callers use counters that are actors, while their workers die, pause and lose the cluster. */
export const actors: Scenario = {
  name: "actors",
  invariants: {
    Y9: "The calls of each actor are linearizable, and their outcomes are true.",
    Y11: "A worker never runs two messages under one token at a time, and no two workers have the same token.",
  },
  events: ["call answered", "call with an unknown outcome", "actor taken over", "message handled again"],
  async run(run) {
    const sizes = run.random("sizes");
    const cluster = await run.startCluster({ nodes: sizes.pick([1, 3]), groups: 1, machines: [actorsMachine()] });
    const workers = new Workers(run, cluster, sizes.pick([150, 60_000]));
    await Promise.all([0, 1].map((place) => workers.start(place)));
    const history = new CallHistory();
    const callers = [cluster.connect(), cluster.connect(), cluster.connect()];
    const call = (client: VirtualClient, key: string, message: CounterMessage, timeoutMs: number) =>
      history.record(message, key, null, () => workers.clientOf(client).at(key).call(message, { timeoutMs }));
    // The first caller keeps its list of workers, as one that has lost the cluster does.
    await call(callers[0]!, "a", "read", HEALED_MS);
    const reconnect = run.world.cut(callers[0]!, cluster.nodes);
    const endMs = run.world.nowMs + LOAD_MS;
    const faults = { ...nodeFaults(cluster.nodes), ...clientFaults(callers) };
    await Promise.all([
      run.disturb({ ms: LOAD_MS, faults, always: workers.faults(), gapMs: 600 }),
      ...callers.map(async (client) => {
        const random = run.random(client.owner);
        client.process.clocks.jumpWallClock(random.pick([0, 0, -3_600_000, 3_600_000]));
        const reads: CounterMessage[] = client === callers[0] ? ["read", "read", "read", "read"] : ["read"];
        while (run.world.nowMs < endMs) {
          const message = random.pick<CounterMessage>([...reads, "add", "add-to-even"]);
          const error = await call(client, random.pick(KEYS), message, random.pick([300, 1500]));
          if (error?.outcome !== "not-applied")
            run.hit(error === null ? "call answered" : "call with an unknown outcome");
          await new Promise<void>((resolve) => client.process.clock.after(random.below(120), resolve));
        }
      }),
    ]);
    reconnect();
    for (const key of KEYS) {
      const error = await call(callers[1]!, key, "read", HEALED_MS);
      if (error !== null) run.fail("K1", `after healing: ${error.message}`);
    }
    history.judge(run, "Y9", counterModel);
  },
};

/** Two places for workers, each with its own URL. */
class Workers {
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #idleMs: number;
  readonly #network: WorkerNetwork;
  readonly #running: ({ readonly client: VirtualClient; readonly worker: ActorWorker } | null)[] = [null, null];
  /** By key and token. */
  readonly #holders = new Map<string, { readonly client: VirtualClient; isBusy: boolean }>();
  readonly #lastHolders = new Map<string, VirtualClient>();
  readonly #handled = new Set<string>();

  constructor(run: ScenarioRun, cluster: VirtualCluster, idleMs: number) {
    this.#run = run;
    this.#cluster = cluster;
    this.#idleMs = idleMs;
    this.#network = new WorkerNetwork(run.world.time);
  }

  clientOf(client: VirtualClient): ReturnType<typeof client.actor<number, CounterMessage, number, undefined>> {
    return client.actor(this.#define(client), { send: this.#network.sendFrom(client.process) });
  }

  async start(place: number): Promise<void> {
    const url = `http://worker-${place}/`;
    const client = this.#cluster.connect({ sessionTtlMs: SESSION_MS });
    const onError = (error: QuorateError): void => {
      if (error.code === "ASSERTION") this.#run.fail("X1", error.message);
    };
    for (;;) {
      try {
        const worker = await serveActors(client, [this.#define(client)], { url, idleMs: this.#idleMs, onError });
        this.#running[place] = { client, worker };
        return this.#network.listen(url, client.process, worker);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        await this.#run.world.sleep(100);
      }
    }
  }

  faults(): Strikes {
    const { world } = this.#run;
    const { nodes } = this.#cluster;
    const onWorker =
      (begin: (client: VirtualClient, worker: ActorWorker, random: Random) => (() => void) | "replace"): Strike =>
      (random, run) => {
        const place = random.below(this.#running.length);
        const running = this.#running[place];
        if (running === null || running === undefined) return null;
        const end = begin(running.client, running.worker, random);
        if (end === "replace") this.#running[place] = null;
        return { target: `worker ${place}`, end: end === "replace" ? () => run.spawn(this.start(place)) : end };
      };
    return {
      "worker-kill": onWorker(({ process }) => (process.end(), "replace")),
      "worker-close": onWorker((_, worker) => (this.#run.spawn(worker.close()), "replace")),
      // Ends the sessions at once, as a move of the keys does, while the worker still answers.
      "worker-disconnect": onWorker((client) => (this.#run.spawn(client.close()), "replace")),
      "worker-pause": onWorker(({ process }) => (process.stop(), () => process.resume())),
      "worker-cut": onWorker((client) => world.cut(client, nodes)),
      "worker-deaf": onWorker((client) => world.cut(nodes, client, { isOneWay: true })),
      "bad-http": (random) => {
        this.#network.fateOf = () => (random.fraction() < 0.6 ? PROMPT : badFate(random));
        return { target: "all callers", end: () => void (this.#network.fateOf = () => PROMPT) };
      },
    };
  }

  #define(client: VirtualClient): Counters {
    const run = this.#run;
    const random = run.random(`handler of ${client.owner}`);
    return actor({
      name: "counters",
      initial: 0,
      timeoutMs: 400,
      handle: async (count: number, message: CounterMessage, { key, token, callId, signal }) => {
        const holder = this.#holders.get(`${key} ${token}`) ?? { client, isBusy: false };
        this.#holders.set(`${key} ${token}`, holder);
        if (holder.client !== client || holder.isBusy) run.fail("Y11", `the token ${token} of ${key} is used twice`);
        if ((this.#lastHolders.get(key) ?? client) !== client) run.hit("actor taken over");
        this.#lastHolders.set(key, client);
        if (this.#handled.has(callId)) run.hit("message handled again");
        this.#handled.add(callId);
        holder.isBusy = true;
        const fate = run.world.nowMs < LOAD_MS ? random.below(100) : 99;
        await new Promise<void>((resolve) => client.process.clock.after(fate === 0 ? 700 : fate % 10, resolve));
        holder.isBusy = false;
        if (fate === 1 || signal.aborted) throw new Error("on purpose");
        return [nextCount(count, message), count];
      },
    });
  }
}

function badFate(random: Random): Fate {
  return random.pick<Fate>([
    { requestMs: 1, replyMs: Infinity, resetMs: 30 },
    { requestMs: random.below(1500), replyMs: 1, resetMs: 2 },
    { requestMs: random.below(300), replyMs: 1, resetMs: 2 },
    { requestMs: Infinity, replyMs: 1 },
  ]);
}
