import { FaultedRun, type Strike as StrikeOf } from "../../faults/faulted-run.ts";
import type { Fault, FaultKind } from "../../world/facts/fault.ts";
import type { LowLimits } from "../../world/facts/low-limits.ts";
import type { Observer } from "../../world/facts/observer.ts";
import type { Step } from "../../world/facts/steps.ts";
import { mergeOptions, type NodeOptionsSource } from "../../world/node-options.ts";
import type { RunResult } from "../../world/run-result.ts";
import { guardOptionsOf, usesTokens } from "../../world/tokens-file.ts";
import type { ClusterOptions, VirtualCluster } from "../../world/virtual-cluster.ts";
import type { Plan, RunConfig } from "../facts/config.ts";
import { createLogChecker } from "../invariants/log-checker.ts";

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

export type { Struck } from "../../faults/faulted-run.ts";
export type Strike = StrikeOf<ScenarioRun>;

/** Faults by name. */
export type Strikes = Readonly<Record<string, Strike>>;

/** What a scenario uses during one run. */
export class ScenarioRun extends FaultedRun {
  declare readonly config: RunConfig;
  readonly plan: Plan;

  constructor(config: RunConfig, seed: number, schedule: readonly Fault[], observers: readonly Observer[]) {
    super(config, seed, schedule, observers);
    this.plan = config.plan!;
  }

  /** Returns a cluster whose log is checked. No fault destroys one of its disks, unless `lossesMax` is raised. */
  readonly createCluster = (options: ClusterOptions = {}): VirtualCluster => {
    const setup = { createChecker: createLogChecker, ...options.setup };
    const machines = (options.machines ?? []).map(({ name }) => name);
    const perNode: NodeOptionsSource = (process) =>
      mergeOptions(
        [options.perNode ?? {}, usesTokens(this.config) ? guardOptionsOf(cluster, process, machines) : {}],
        process,
      );
    const cluster: VirtualCluster = this.addCluster({ ...options, perNode, setup });
    return cluster;
  };

  startCluster(options: ClusterOptions = {}): Promise<VirtualCluster> {
    return this.createCluster(options).start();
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
}

/** Simulates one run. The result depends only on the arguments. Only one run at a time may be active in a process. */
export function runScenario(
  scenario: Pick<Scenario, "run">,
  config: RunConfig,
  seed: number,
  schedule: readonly Fault[],
  observers: readonly Observer[] = [],
): Promise<RunResult> {
  const run = new ScenarioRun(config, seed, schedule, observers);
  return run.complete(() => scenario.run(run));
}
