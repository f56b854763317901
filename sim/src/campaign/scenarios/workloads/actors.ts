import { LEASED_RUNS, LeasedRuns, QuorateError } from "@quorate/base";
import { actor, type ActorDefinition, actorsMachine, type ActorWorker, serveActors } from "@quorate/sdk";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { STUCK_MS } from "../../../world/facts/patience.ts";
import { limitedRights } from "../../../world/tokens-file.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { CallHistory } from "../history.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun, Strike, Strikes } from "../scenario.ts";
import { type CounterMessage, counterModel, nextCount } from "./actor-counter.ts";
import { roomTarget, type Target, type Workload, type WorkloadKind } from "./workload.ts";
import { type Fate, PROMPT, WorkerNetwork } from "./worker-network.ts";

const SESSION_MS = 1_000;
const KEYS = ["a", "b"];

/** A counter is the list of the calls that have raised it. */
type Counters = ActorDefinition<readonly number[], Message, number>;
type Message = readonly [kind: CounterMessage, call: number];

/** Three callers use counters that are actors, while their workers die, pause and lose the cluster. */
export const actors: WorkloadKind = {
  machines: [actorsMachine()],
  loadMs: 6_000,
  steps: [...STEPS_BY_PROTOCOL.sessions, "actor call", "actor call", "actor call", "kv call"],
  // A worker relies on its lease to answer a read.
  excludes: ["clock-drift"],
  always: ["workload"],
  gapMs: 400,
  events: ["actor call with an unknown outcome", "actor taken over", "message handled again"],
  create: (run, cluster, connect) => new Actors(run, cluster, connect),
};

class Actors implements Workload {
  readonly targets: readonly Target[] = KEYS.map((key) => roomTarget(actorsMachine().name, `counters/${key}`));
  readonly worksAlone = true;
  readonly strikes: Strikes;
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #workers: Workers;
  readonly #callers: readonly VirtualClient[];
  readonly #history = new CallHistory();
  /** How often each call may have raised its counter. */
  readonly #effects: (readonly number[])[] = [];

  constructor(run: ScenarioRun, cluster: VirtualCluster, connect: VirtualCluster["connect"]) {
    const random = run.random("actors");
    this.#run = run;
    this.#cluster = cluster;
    this.#workers = new Workers(run, cluster, connect, random.pick([150, 60_000]));
    this.#callers = [this.#workers.hermit, connect(), connect(limitedRights(cluster))];
    this.strikes = this.#workers.faults();
    for (const { process } of this.#callers) process.clocks.jumpWallClock(random.pick([0, 0, -3_600_000, 3_600_000]));
    cluster.clients.push(...this.#callers);
  }

  async prepare(): Promise<void> {
    await Promise.all([0, 1].map((place) => this.#workers.start(place)));
    await this.#call(this.#workers.hermit, "a", "read", STUCK_MS);
  }

  async step(client: VirtualClient, random: Random): Promise<boolean> {
    const kind = random.pick<CounterMessage>(["read", "add", "add-to-even"]);
    return (await this.#call(client, random.pick(KEYS), kind, STUCK_MS)) === null;
  }

  async work(endMs: number): Promise<void> {
    const [run, { hermit }] = [this.#run, this.#workers];
    const reconnect = run.world.cut(hermit, this.#cluster.nodes);
    this.#workers.loadEndMs = endMs;
    const callUntilEnd = async (client: VirtualClient): Promise<void> => {
      const random = run.random(`${client.owner} until ${endMs}`);
      const isHermit = client === hermit;
      while (run.world.nowMs < endMs) {
        const kind = isHermit ? "read" : random.pick<CounterMessage>(["read", "add", "add-to-even"]);
        const error = await this.#call(client, random.pick(KEYS), kind, isHermit ? 50 : random.pick([300, 1500]));
        run.countCall("actors", error === null);
        if (error?.outcome === "unknown") run.hit("actor call with an unknown outcome");
        await new Promise<void>((resolve) => client.process.clock.after(random.below(isHermit ? 60 : 120), resolve));
      }
    };
    await Promise.all(this.#callers.map(callUntilEnd));
    reconnect();
  }

  async verify(): Promise<void> {
    const run = this.#run;
    const random = run.random("walls");
    // Until the last late copy has arrived.
    await run.world.sleep(2000);
    if (random.pick([false, true])) await this.#workers.wallOff(random.below(2));
    for (const key of KEYS) {
      await this.#callHealed(this.#callers[1]!, key, "add");
      // The hermit still reaches a worker that was walled off, which has not heard of its successor.
      await this.#callHealed(this.#workers.hermit, key, "read");
    }
    const raisers = [...this.#workers.lastStates.values()].flat();
    for (const [number, allowed] of this.#effects.entries()) {
      const times = raisers.filter((raiser) => raiser === number).length;
      if (!allowed.includes(times))
        run.fail("Y9", `call ${number} took effect ${times} times, not ${allowed.join(" or ")}`);
    }
    this.#history.judge(run, "Y9", counterModel);
  }

  async #callHealed(client: VirtualClient, key: string, kind: CounterMessage): Promise<void> {
    let error = await this.#call(client, key, kind, STUCK_MS);
    // Behind a wall, the first attempt has no reply. With a wrong clock, that costs one call (actor rule 2).
    if (error?.code === "RELEASED") error = await this.#call(client, key, kind, STUCK_MS);
    if (error !== null) this.#run.fail("K1", `after healing: ${error.message}`);
  }

  async #call(
    client: VirtualClient,
    key: string,
    kind: CounterMessage,
    timeoutMs: number,
  ): Promise<QuorateError | null> {
    const number = this.#effects.push([0, 1]) - 1;
    const error = await this.#history.record(kind, key, null, async () => {
      const count = await this.#workers.clientOf(client).at(key).call([kind, number], { timeoutMs });
      this.#effects[number] = [nextCount(count, kind) - count];
      return count;
    });
    if (error?.outcome === "not-applied") this.#effects[number] = [0];
    return error;
  }
}

/** Two places for workers, each with its own URL. */
class Workers {
  /** A caller that only reads. It has lost the cluster, so it keeps its first list of workers. */
  readonly hermit: VirtualClient;
  /** By key: the state that the latest run of `handle` got. */
  readonly lastStates = new Map<string, readonly number[]>();
  /** Until then, requests get lost or late, and handlers fail. */
  loadEndMs = 0;
  /** The URLs that only the hermit reaches. */
  readonly #hidden = new Set<string>();
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #connect: VirtualCluster["connect"];
  readonly #idleMs: number;
  readonly #network: WorkerNetwork;
  readonly #running: ({ readonly client: VirtualClient; readonly worker: ActorWorker } | null)[] = [null, null];
  /** By key and token. */
  readonly #holders = new Map<string, { readonly client: VirtualClient; isBusy: boolean }>();
  readonly #lastHolders = new Map<string, VirtualClient>();
  readonly #handled = new Set<string>();

  constructor(run: ScenarioRun, cluster: VirtualCluster, connect: VirtualCluster["connect"], idleMs: number) {
    this.#run = run;
    this.#cluster = cluster;
    this.#connect = connect;
    this.#idleMs = idleMs;
    this.#network = new WorkerNetwork(run.world.time);
    this.hermit = connect();
    const random = run.random("http");
    const share = random.pick([0, 0.1, 0.3]);
    this.#network.fateOf = () =>
      run.world.nowMs < this.loadEndMs && random.fraction() < share ? badFate(random) : PROMPT;
  }

  clientOf(client: VirtualClient): ReturnType<typeof client.actor<readonly number[], Message, number, undefined>> {
    const send = this.#network.sendFrom(client.process);
    return client.actor(this.#define(client), {
      send: (url, ...request) =>
        client !== this.hermit && this.#hidden.has(url) ? Promise.reject(new Error("no route")) : send(url, ...request),
    });
  }

  async start(place: number): Promise<void> {
    const url = urlOf(place);
    const client = this.#connect({ sessionTtlMs: SESSION_MS, ...limitedRights(this.#cluster) });
    const onError = (error: QuorateError): void => {
      if (error.code === "ASSERTION") this.#run.fail("X1", error.message);
    };
    for (;;) {
      try {
        // Hides `close` from the worker, so that "worker-disconnect" ends its sessions unnoticed.
        Object.assign(client.client, { [LEASED_RUNS]: new LeasedRuns() });
        const worker = await serveActors(client, [this.#define(client)], { url, idleMs: this.#idleMs, onError });
        this.#running[place] = { client, worker };
        return this.#network.listen(url, client.process, worker);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        await this.#run.world.sleep(100);
      }
    }
  }

  /** Hides a living worker from the callers for good. The other one must take its actors over. */
  async wallOff(place: number): Promise<void> {
    while (this.#running.includes(null)) await this.#run.world.sleep(100);
    this.#hidden.add(urlOf(place));
  }

  faults(): Strikes {
    const { world } = this.#run;
    const { nodes } = this.#cluster;
    const onWorker =
      (begin: (client: VirtualClient, worker: ActorWorker, url: string) => (() => void) | "replace"): Strike =>
      (random, run) => {
        const place = random.below(this.#running.length);
        const running = this.#running[place];
        if (running === null || running === undefined) return null;
        const end = begin(running.client, running.worker, urlOf(place));
        if (end === "replace") this.#running[place] = null;
        return { target: `worker ${place}`, end: end === "replace" ? () => run.spawn(this.start(place)) : end };
      };
    return {
      "worker-kill": onWorker(({ process }) => (process.end(), "replace")),
      "worker-close": onWorker((_, worker) => (this.#run.spawn(worker.close()), "replace")),
      // Ends the sessions at once, while the worker still answers.
      "worker-disconnect": onWorker((client) => (this.#run.spawn(client.close()), "replace")),
      "worker-pause": onWorker(({ process }) => (process.stop(), () => process.resume())),
      "worker-cut": onWorker((client) => world.cut(client, nodes)),
      "worker-deaf": onWorker((client) => world.cut(nodes, client, { isOneWay: true })),
      "worker-apart": onWorker((client, _, url) => {
        const reconnect = world.cut(client, nodes);
        this.#hidden.add(url);
        return () => (reconnect(), void this.#hidden.delete(url));
      }),
      "worker-walled": onWorker((_, __, url) => (this.#hidden.add(url), () => void this.#hidden.delete(url))),
    };
  }

  #define(client: VirtualClient): Counters {
    const run = this.#run;
    const random = run.random(`handler of ${client.owner}`);
    return actor({
      name: "counters",
      initial: [] as readonly number[],
      timeoutMs: 400,
      handle: async (calls: readonly number[], [kind, call]: Message, { key, token, callId, signal }) => {
        this.lastStates.set(key, calls);
        const holder = this.#holders.getOrInsert(`${key} ${token}`, { client, isBusy: false });
        if (holder.client !== client || holder.isBusy) run.fail("Y11", `the token ${token} of ${key} is used twice`);
        if ((this.#lastHolders.get(key) ?? client) !== client) run.hit("actor taken over");
        this.#lastHolders.set(key, client);
        if (this.#handled.has(callId)) run.hit("message handled again");
        this.#handled.add(callId);
        holder.isBusy = true;
        const fate = run.world.nowMs < this.loadEndMs ? random.below(100) : 99;
        await new Promise<void>((resolve) => client.process.clock.after(fate === 0 ? 700 : fate % 10, resolve));
        holder.isBusy = false;
        if (fate === 1 || signal.aborted) throw new Error("on purpose");
        return [nextCount(calls.length, kind) > calls.length ? [...calls, call] : calls, calls.length];
      },
    });
  }
}

function urlOf(place: number): string {
  return `https://worker-${place}/`;
}

function badFate(random: Random): Fate {
  return random.pick<Fate>([
    { requestMs: 1, replyMs: Infinity, resetMs: 30 },
    { requestMs: random.below(1500), replyMs: 1, resetMs: 2 },
    { requestMs: random.below(300), replyMs: 1, resetMs: 2 },
    { requestMs: Infinity, replyMs: 1 },
  ]);
}
