import type { InvariantId } from "../world/facts/catalogue.ts";
import type { Plan, RunConfig } from "../world/facts/config.ts";
import { setKnobs } from "../world/facts/data-limits.ts";
import type { Fault, FaultKind } from "../world/facts/fault.ts";
import type { LowLimits } from "../world/facts/low-limits.ts";
import type { Observer } from "../world/facts/observer.ts";
import type { Step } from "../world/facts/steps.ts";
import { Injector, type OwnStrike } from "./injector.ts";
import { mergeOptions, type NodeOptionsSource } from "../world/node-options.ts";
import { STUCK_MS } from "../world/facts/patience.ts";
import { describeError, resultOf, type RunResult } from "../world/run-result.ts";
import { TimeLimitError } from "../world/running-time.ts";
import { nextTask } from "../world/task-end.ts";
import { guardOptionsOf, usesTokens } from "../world/tokens-file.ts";
import { setTraps } from "../world/traps.ts";
import { type ClusterOptions, VirtualCluster } from "../world/virtual-cluster.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { Random } from "../world/facts/random.ts";
import { readmit } from "../world/recovery.ts";

/** A run that has not ended after this much virtual time violates K1. */
const RUN_MS_MAX = 5 * STUCK_MS;

/** What a scenario or a workload says about the faults of its runs. */
export interface FaultWishes {
  /** The steps that it takes while faults strike. Faults aim at them. */
  readonly steps: readonly Step[];
  /** The kinds under which its checks do not hold. */
  readonly excludes?: readonly FaultKind[];
  /** The limits that its checks need at their defaults, by the start of their names. */
  readonly keeps?: readonly string[];
  /** Limits that it gets in each run with low limits, unless another part keeps them. */
  readonly lowers?: LowLimits;
  /** Kinds that every run gets, such as `workload` or `site`. */
  readonly always?: readonly FaultKind[];
  /** The least mean time between two faults. Their durations grow with it. */
  readonly gapMs?: number;
  /** The rare conditions that a long campaign must reach. */
  readonly events: readonly string[];
}

/** A layout of clusters, and the story of what happens to it. To add one, give it a folder and list it in `index.ts` and `draw.ts`. */
export interface Scenario extends FaultWishes {
  readonly name: string;
  /** Whether it needs the production transport between nodes. */
  readonly needsSockets?: boolean;
  /** May depend on nothing but `run`. An error is a violation of X1. */
  run(run: ScenarioRun): Promise<void>;
}

/** A fault that has begun. */
export interface Struck {
  /** Names what the fault hit, for the report. */
  readonly target: string;
  readonly end?: () => void;
}

/** Begins a fault. Returns null if it does not apply now. */
export type Strike = (random: Random, run: ScenarioRun) => Struck | null;

/** Faults by name. */
export type Strikes = Readonly<Record<string, Strike>>;

export interface Disturbance {
  readonly ms: number;
  /** Each fault hits one of them. */
  readonly clusters: readonly VirtualCluster[];
  /** The faults of the kinds `workload` and `site`. */
  readonly workload?: Strikes;
  readonly site?: Strikes;
}

/** What a scenario uses during one run. */
export class ScenarioRun {
  readonly seed: number;
  readonly config: RunConfig;
  readonly plan: Plan;
  readonly world: VirtualWorld;
  readonly #injector: Injector;
  /** They observe the first cluster. */
  readonly #observers: Observer[];

  constructor(config: RunConfig, seed: number, schedule: readonly Fault[], observers: readonly Observer[]) {
    this.seed = seed;
    this.config = config;
    this.plan = config.plan!;
    this.world = new VirtualWorld({ seed, limitMs: RUN_MS_MAX, patienceMs: STUCK_MS });
    this.world.lowLimits = config.lowLimits ?? {};
    this.world.areFaultsActive = false;
    this.world.time.onError = (error) => this.#failWith(error);
    this.#injector = new Injector(this.world, config, schedule);
    this.#observers = [...observers];
  }

  /** Returns a cluster whose log is checked. No fault destroys one of its disks, unless `lossesMax` is raised. */
  readonly createCluster = (options: ClusterOptions = {}): VirtualCluster => {
    const { wire, kinds: faultKinds } = this.config;
    const setup = { wire, faultKinds, isChecked: true, ...options.setup };
    const machines = (options.machines ?? []).map(({ name }) => name);
    const perNode: NodeOptionsSource = (process) =>
      mergeOptions(
        [options.perNode ?? {}, usesTokens(this.config) ? guardOptionsOf(cluster, process, machines) : {}],
        process,
      );
    const cluster: VirtualCluster = new VirtualCluster(this.world, { ...options, perNode, setup });
    cluster.dataLossGuard.lossesMax = 0;
    for (const node of cluster.nodes) node.supervisor.onRejoined = () => this.spawn(readmit(cluster, node));
    for (const observer of this.#observers.splice(0)) cluster.observe(observer);
    return cluster;
  };

  startCluster(options: ClusterOptions = {}): Promise<VirtualCluster> {
    return this.createCluster(options).start();
  }

  random(purpose: string): Random {
    return new Random(this.seed, purpose);
  }

  /** Whether the run has lowered a limit whose name starts with one of these. */
  hasLow(...starts: readonly string[]): boolean {
    return Object.keys(this.world.lowLimits).some((name) => starts.some((start) => name.startsWith(start)));
  }

  hit(event: string): void {
    this.world.coverage.note(event);
  }

  /** Counts a call of a workload, or of a scenario's own clients, if it has succeeded. */
  countCall(name: string, hasSucceeded: boolean): void {
    if (hasSucceeded) this.world.coverage.countCall(name, this.world.areFaultsActive);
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
  async disturb({ ms, clusters, ...own }: Disturbance): Promise<void> {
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

  /** Runs the scenario. Use {@link runScenario}. */
  async complete(scenario: Pick<Scenario, "run">): Promise<RunResult> {
    const { world } = this;
    await new Promise<void>((resolve) => {
      world.onViolation = () => (world.time.freeze(), resolve());
      // Time reaches its limit even if nothing else is due.
      world.time.at(RUN_MS_MAX + 1, () => undefined);
      this.spawn(scenario.run(this).then(resolve));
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
    return { ...resultOf(world), faultLines: this.#injector.lines };
  }

  #failWith(error: unknown): void {
    this.fail(error instanceof TimeLimitError ? "K1" : "X1", describeError(error));
  }
}

/** Simulates one run. The result depends only on the arguments. Only one run at a time may be active in a process. */
export async function runScenario(
  scenario: Pick<Scenario, "run">,
  config: RunConfig,
  seed: number,
  schedule: readonly Fault[],
  observers: readonly Observer[] = [],
): Promise<RunResult> {
  const restore = setTraps();
  const resetKnobs = setKnobs(config.lowLimits ?? {});
  try {
    return await new ScenarioRun(config, seed, schedule, observers).complete(scenario);
  } finally {
    restore();
    await nextTask();
    resetKnobs();
  }
}
