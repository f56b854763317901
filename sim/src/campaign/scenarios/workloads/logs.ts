import { onAbort } from "@quorate/base";
import { pause } from "@quorate/client";
import { entryKey, LOG_KEYSPACES } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { KEYSPACE_MACHINE } from "@quorate/ranges";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun, Strike, Strikes } from "../scenario.ts";
import { CheckedLog, LOG_EVENTS } from "./checked-log.ts";
import { CheckedStores, type HashStore, type OpenStore, STORE_EVENTS } from "./checked-stores.ts";
import { type LogCopy, verifyLogCopy, verifyStoreCopy } from "./log-copies.ts";
import { WorkerPair } from "./worker-pair.ts";
import { keyTarget, type MoveTarget, succeeds, type Target, type Workload, type WorkloadKind } from "./workload.ts";

/** Clients append to a log, and read, follow and trim it. Two processes replicate a store through a second log. */
export const logs: WorkloadKind = {
  machines: [],
  loadMs: 1_200,
  steps: ["call", "call", "session settle", "reserve", "decide", "resolve"],
  always: ["workload"],
  events: [...LOG_EVENTS, ...STORE_EVENTS, "position of a lost entry refused", "store with lost entries halted"],
  create: (run, cluster, connect) => new Logs(run, cluster, connect),
};

class Logs implements Workload {
  readonly targets: readonly Target[];
  readonly strikes: Strikes;
  readonly #run: ScenarioRun;
  readonly #log: CheckedLog;
  readonly #stores: CheckedStores;
  readonly #hosts: WorkerPair;
  /** The latest replica of each host. */
  readonly #replicas: OpenStore[] = [];
  /** It appends only before and after the load. */
  #idleWriter!: VirtualClient;

  constructor(run: ScenarioRun, cluster: VirtualCluster, connect: VirtualCluster["connect"]) {
    this.#run = run;
    this.#log = new CheckedLog(run, "events");
    this.#stores = new CheckedStores(run, "store", run.random("digests").below(2) === 0);
    this.#hosts = new WorkerPair(run, cluster, connect, (client) => this.#host(client));
    this.targets = [
      ...[this.#log, this.#stores.log].flatMap((log) => [-1, 1, 4].map((offset) => targetNearEnd(log, offset))),
      keyTarget("manifest", `${LOG_KEYSPACES}store`, "snapshots"),
    ];
    this.strikes = {
      "store-kill": this.#hosts.kill,
      "store-slow": this.#strikeStore({ delayMs: 400 }, { delayMs: 1 }),
      "store-full": this.#strikeStore({ isFull: true }, { isFull: false }),
    };
  }

  async prepare(client: VirtualClient): Promise<void> {
    const random = this.#run.random("followers");
    this.#idleWriter = client;
    this.#hosts.start();
    await succeeds(() => this.#log.append(client, PATIENT));
    for (const pausesMs of [[1], [1, 30, 300]])
      this.#run.spawn(this.#log.follow(client, () => pause(client.process.clock, random.pick(pausesMs))));
  }

  /** The dense phase then appends across two bounds. */
  async stageMoves(_client: VirtualClient, move: MoveTarget): Promise<void> {
    const random = this.#run.random("split of the log");
    if (random.below(3) > 0) await move(keyTarget(entryKey(2 + random.below(8)), LOG_KEYSPACES + this.#log.name));
  }

  step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    this.#useReplica(random);
    const log = this.#log;
    if (random.below(5) < 2) return this.#appendMany(client, random, options);
    return succeeds(
      random.pick([
        () => random.pick([log, log, this.#stores.log]).appendPair(client, options),
        () => log.appendPairAtCommit(client, random.pick(["a", "b", "c"]), options),
        () => log.appendOnce(client, random.below(2) === 0, options),
        () => log.appendIfLast(client, options),
        () => log.read(client, random.pick([null, 0, 2, 8]), random.pick([2, 100]), options),
        () => log.end(client, options),
        () => log.trim(client, random.pick([0, 3, 10]), options),
      ]),
    );
  }

  async verify(client: VirtualClient): Promise<void> {
    const { world } = this.#run;
    // The session of a client may have expired during the faults.
    const retry = (what: string, call: () => Promise<void>): Promise<void> =>
      eventually(world, "K1", async () => ((await succeeds(call)) ? "" : `${what} fails`));
    await retry("an append of the idle writer", () => this.#log.append(this.#idleWriter, PATIENT));
    await eventually(world, "Q14", () => this.#log.describeLag());
    this.#log.verify();
    for (const place of this.#replicas.keys())
      await retry("a call of a replica", () => this.#stores.call(this.#replicas[place]!, PATIENT));
    await this.#stores.verify(client);
  }

  async verifyCopy(client: VirtualClient, { wholeAtMs }: Pick<LogCopy, "wholeAtMs">): Promise<void> {
    await verifyLogCopy(this.#run, this.#log, { client, wholeAtMs });
    await verifyStoreCopy(this.#run, this.#stores, { client, wholeAtMs });
  }

  verifyLoss(client: VirtualClient): Promise<void> {
    return this.verifyCopy(client, { wholeAtMs: null });
  }

  /** Appends without waiting. Some appends give up while their batch is under way. */
  async #appendMany(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const appends: Promise<boolean>[] = [];
    for (let left = random.pick([1, 2, 4]); left > 0; left--) {
      const limit = random.below(3) === 0 ? { timeoutMs: random.pick([1, 3, 20]) } : options;
      appends.push(succeeds(() => this.#log.append(client, limit)));
      this.#run.spawn(appends.at(-1)!);
      if (random.below(2) === 0) await pause(client.process.clock, 2);
    }
    return (await Promise.all(appends)).includes(true);
  }

  /** A step must not wait for this, because the host may die. */
  #useReplica(random: Random): void {
    const open = random.pick(this.#replicas);
    const options = { timeoutMs: random.pick([20, 3_000, 3_000]) };
    const last = this.#stores.hasDigests ? "compare" : "barrier";
    const kind = random.pick(["call", "call", "call", "call", "barrier", "barrier", last] as const);
    const use = (): Promise<unknown> =>
      kind === "compare" ? open.replica.compare(options) : this.#stores[kind](open, options);
    open.client.process.enter(() => this.#run.spawn(succeeds(use)));
  }

  /** Reopens its replica whenever that halts. At each start, the store is whole, has lost its last writes, or is wiped. */
  async #host(client: VirtualClient): Promise<never> {
    const place = this.#hosts.clients.indexOf(client);
    const random = this.#run.random(`store of ${client.owner}`);
    for (; ; await pause(client.process.clock, 100)) {
      const count = this.#replicas[place]?.store.state.count ?? 0;
      const open = await this.#stores.open(client, count - random.pick([0, 0, 2, 10, Infinity]));
      if (client.process.isAlive) this.#replicas[place] = open;
      // While it is slow to load, the other replica may save further snapshots.
      open.store.loadMs = random.pick([1, 500]);
      await new Promise<void>((resolve) => onAbort(open.replica.ended, resolve));
      await open.replica.close();
    }
  }

  #strikeStore(during: Partial<HashStore>, after: Partial<HashStore>): Strike {
    return (random) => {
      const { client, store } = random.pick(this.#replicas);
      Object.assign(store, during);
      return { target: client.owner, end: () => void Object.assign(store, after) };
    };
  }
}

/** Returns a target that advances with the end of the log. */
function targetNearEnd(log: CheckedLog, offset: number): Target {
  return {
    machine: KEYSPACE_MACHINE,
    get key() {
      return keyTarget(entryKey(Math.max(1, log.last + offset)), LOG_KEYSPACES + log.name).key;
    },
  };
}
