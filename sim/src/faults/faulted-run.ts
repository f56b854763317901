/** The frame of a run that `simulate()` and the campaign's scenarios share: a world, a schedule of faults, and a verdict. */
import type { InvariantId } from "../world/facts/catalogue.ts";
import type { WorldConfig } from "../world/facts/config.ts";
import { setKnobs } from "../world/facts/data-limits.ts";
import type { Fault } from "../world/facts/fault.ts";
import type { Observer } from "../world/facts/observer.ts";
import { STUCK_MS } from "../world/facts/patience.ts";
import { Random } from "../world/facts/random.ts";
import { readmit } from "../world/recovery.ts";
import { describeError, resultOf, type RunResult } from "../world/run-result.ts";
import { TimeLimitError } from "../world/running-time.ts";
import { nextTask } from "../world/task-end.ts";
import { setTraps } from "../world/traps.ts";
import { type ClusterOptions, VirtualCluster } from "../world/virtual-cluster.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { Injector, type OwnStrike } from "./injector.ts";
import type { Ledger } from "./ledger.ts";
import { showFaultLine } from "./strike.ts";
import { FAULTS } from "./table.ts";

/** A run that has not ended after this much virtual time violates K1. */
const RUN_MS_MAX = 5 * STUCK_MS;

/** A fault that has begun. */
export interface Struck {
  /** Names what the fault hit, for the report. */
  readonly target: string;
  readonly end?: () => void;
}

/** Begins a fault. Returns null if it does not apply now. */
export type Strike<Run = FaultedRun> = (random: Random, run: Run) => Struck | null;

export interface Disturbance<Run> {
  readonly ms: number;
  /** Each fault hits one of them. */
  readonly clusters: readonly VirtualCluster[];
  /** The faults of the kinds `workload` and `site`, by name. */
  readonly workload?: Readonly<Record<string, Strike<Run>>>;
  readonly site?: Readonly<Record<string, Strike<Run>>>;
}

export class FaultedRun {
  readonly seed: number;
  readonly config: WorldConfig;
  readonly world: VirtualWorld;
  readonly ledger: Ledger;
  readonly #injector: Injector<VirtualCluster>;
  /** They observe the first cluster. */
  readonly #observers: Observer[];

  constructor(config: WorldConfig, seed: number, schedule: readonly Fault[], observers: readonly Observer[]) {
    this.seed = seed;
    this.config = config;
    this.world = new VirtualWorld({ seed, limitMs: RUN_MS_MAX, patienceMs: STUCK_MS });
    this.world.lowLimits = config.lowLimits ?? {};
    this.world.areFaultsActive = false;
    this.world.time.onError = (error) => this.#failWith(error);
    this.#injector = new Injector(this.world, config, FAULTS, schedule);
    this.ledger = this.#injector.ledger;
    this.#observers = [...observers];
  }

  /** Returns a cluster that has not started. No fault destroys one of its disks, unless `lossesMax` is raised. */
  addCluster(options: ClusterOptions): VirtualCluster {
    const { wire, kinds: faultKinds } = this.config;
    const cluster = new VirtualCluster(this.world, { ...options, setup: { wire, faultKinds, ...options.setup } });
    cluster.dataLossGuard.lossesMax = 0;
    for (const node of cluster.nodes) node.supervisor.onRejoined = () => this.spawn(readmit(cluster, node));
    for (const observer of this.#observers.splice(0)) cluster.observe(observer);
    return cluster;
  }

  random(purpose: string): Random {
    return new Random(this.seed, purpose);
  }

  /** Ends the run with a violation. The caller continues until its next `await`. */
  fail(invariant: InvariantId, witness: string): void {
    this.world.report(invariant, witness);
  }

  /** Lets `work` continue in the background. Its error is a violation. */
  spawn(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#failWith(error));
  }

  /** Lets the next `ms` of the fault schedule pass, and then ends all faults. Restarted nodes may not serve yet. */
  async disturb({ ms, clusters, ...own }: Disturbance<this>): Promise<void> {
    // Some kinds hit a node or a client.
    for (const cluster of clusters) if (cluster.clients.length === 0) cluster.clients.push(cluster.connect());
    const strike: OwnStrike = ({ kind, randomBits }) => {
      const random = this.random(`fault ${randomBits}`);
      const strikes = Object.entries((kind === "site" ? own.site : own.workload) ?? {});
      const [name, begin] = strikes.length === 0 ? [] : random.pick(strikes);
      const struck = begin?.(random, this) ?? null;
      return struck && { ...struck, what: `${name} of ${struck.target}` };
    };
    this.#injector.begin(clusters, strike);
    await this.world.sleep(ms);
    this.#injector.end();
  }

  /** Simulates until `main` has returned, or an invariant is violated. Only one run at a time may be active in a process. */
  async complete(main: () => Promise<void>): Promise<RunResult> {
    const restore = setTraps();
    const resetKnobs = setKnobs(this.world.lowLimits);
    try {
      return await this.#simulate(main);
    } finally {
      restore();
      await nextTask();
      resetKnobs();
    }
  }

  async #simulate(main: () => Promise<void>): Promise<RunResult> {
    const { world } = this;
    await new Promise<void>((resolve) => {
      world.onViolation = () => (world.time.freeze(), resolve());
      // Time reaches its limit even if nothing else is due.
      world.time.at(RUN_MS_MAX + 1, () => undefined);
      this.spawn(main().then(resolve));
    });
    try {
      world.close();
    } catch (error) {
      // The failure of a node explains why others wait.
      if (world.violation?.invariant === "K1") world.violation = null;
      this.fail("X2", String(error));
    }
    world.hash.add(world.nowMs);
    world.hash.add(world.time.eventsRun);
    const scheduled = this.ledger.records.filter(({ index }) => index !== undefined);
    const faultLines = new Map(scheduled.map(({ index, atMs, text }) => [index!, showFaultLine(atMs, text)]));
    return { ...resultOf(world), faultLines };
  }

  #failWith(error: unknown): void {
    this.fail(error instanceof TimeLimitError ? "K1" : "X1", describeError(error));
  }
}
