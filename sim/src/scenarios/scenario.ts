import { nextTask } from "../run/task-end.ts";
import { setTraps } from "../run/traps.ts";
import { TimeLimitError } from "../virtual/running-time.ts";
import { type ClusterOptions, VirtualCluster } from "../virtual/virtual-cluster.ts";
import { VirtualWorld } from "../virtual/virtual-world.ts";
import { Random } from "./random.ts";

/** A run that has not ended after this much virtual time violates K1. */
const RUN_MS_MAX = 600_000;

/**
 * A workload with its own clusters, faults and checks. It suits what the default run cannot model, such as several
 * clusters, or groups that come and go. To add one, give it a folder and list it in `index.ts`.
 */
export interface Scenario {
  /** The value of `--scenario`. */
  readonly name: string;
  /** The sentence of each invariant that `run` checks, by id. X1, X2 and K1 apply to every scenario. */
  readonly invariants: Readonly<Record<string, string>>;
  /** Events that a long campaign must reach. */
  readonly events: readonly string[];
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

export interface ScenarioViolation {
  readonly invariant: string;
  readonly witness: string;
  readonly atMs: number;
}

export interface ScenarioFault {
  /** Identifies the fault among those that the seed draws, from 1. */
  readonly number: number;
  readonly kind: string;
  readonly description: string;
}

export interface ScenarioResult {
  /** Equal runs have equal hashes. */
  readonly hash: string;
  readonly events: number;
  readonly simulatedMs: number;
  readonly violation: ScenarioViolation | null;
  readonly coverage: Readonly<Record<string, number>>;
  /** The faults that have struck. */
  readonly faults: readonly ScenarioFault[];
}

export interface Disturbance {
  readonly ms: number;
  /** A run uses about half of these kinds. */
  readonly faults: Strikes;
  /** Kinds that it uses in any case. */
  readonly always?: Strikes;
  /** Mean time between two faults, and mean duration of one. By default, the seed picks 250 to 1,000. */
  readonly gapMs?: number;
}

/** What a scenario uses during one run. */
export class ScenarioRun {
  readonly seed: number;
  readonly world: VirtualWorld;
  readonly #scenario: Scenario;
  readonly #onlyFaults: readonly number[] | null;
  readonly #coverage: Record<string, number>;
  readonly #faults: ScenarioFault[] = [];
  #violation: ScenarioViolation | null = null;
  #faultCount = 0;
  #end: () => void = () => undefined;

  /** @param onlyFaults - the numbers of the faults that may strike; null for all. */
  constructor(scenario: Scenario, seed: number, onlyFaults: readonly number[] | null) {
    this.seed = seed;
    this.world = new VirtualWorld({ seed, limitMs: RUN_MS_MAX });
    this.world.time.onError = (error) => this.#failWith(error);
    this.#scenario = scenario;
    this.#onlyFaults = onlyFaults;
    this.#coverage = Object.fromEntries(scenario.events.map((event) => [event, 0]));
  }

  createCluster(options: ClusterOptions = {}): VirtualCluster {
    return new VirtualCluster(this.world, options);
  }

  startCluster(options: ClusterOptions = {}): Promise<VirtualCluster> {
    return this.createCluster(options).start();
  }

  random(purpose: string): Random {
    return new Random(this.seed, purpose);
  }

  hit(event: string): void {
    const count = this.#coverage[event];
    if (count === undefined) throw new Error(`"${event}" is not one of the events of ${this.#scenario.name}`);
    this.#coverage[event] = count + 1;
  }

  /** Ends the run with a violation. The caller continues until its next `await`. */
  fail(invariant: string, witness: string): void {
    this.#violation ??= { invariant, witness, atMs: this.world.nowMs };
    this.world.time.freeze();
    this.#end();
  }

  /** Lets `work` continue in the background. Its error is a violation. */
  spawn(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#failWith(error));
  }

  /** Injects random faults for `ms`, and then ends them all. Restarted nodes may not serve yet. */
  async disturb({ ms, faults, always = {}, gapMs }: Disturbance): Promise<void> {
    const { time } = this.world;
    const plan = this.random(`faults from ${this.#faultCount}`);
    const strikes = [...plan.some(Object.entries(faults)), ...Object.entries(always)];
    const meanMs = gapMs ?? plan.pick([250, 500, 1000]);
    for (let afterMs = plan.below(meanMs); afterMs < ms && strikes.length > 0; afterMs += 1 + plan.below(2 * meanMs)) {
      const number = ++this.#faultCount;
      const [kind, strike] = plan.pick(strikes);
      const forMs = Math.min(plan.below(plan.pick([300, 2 * meanMs, 6 * meanMs])), ms - afterMs - 1);
      if (this.#onlyFaults?.includes(number) === false) continue;
      time.after(afterMs, () => {
        const struck = strike(this.random(`fault ${number}`), this);
        if (struck === null) return;
        const description = `${(time.nowMs / 1000).toFixed(3)} s: ${kind} of ${struck.target} for ${forMs} ms`;
        this.#faults.push({ number, kind, description });
        if (struck.end !== undefined) time.after(forMs, struck.end);
      });
    }
    await this.world.sleep(ms);
  }

  /** Runs the scenario. Use {@link runScenario}. */
  async complete(): Promise<ScenarioResult> {
    await new Promise<void>((resolve) => {
      this.#end = resolve;
      // Time reaches its limit even if nothing else is due.
      this.world.time.at(RUN_MS_MAX + 1, () => undefined);
      this.spawn(this.#scenario.run(this).then(resolve));
    });
    const { hash, time } = this.world;
    try {
      this.world.close();
    } catch (error) {
      // The failure of a node explains why others wait.
      if (this.#violation?.invariant === "K1") this.#violation = null;
      this.fail("X2", String(error));
    }
    hash.add(time.nowMs);
    hash.add(time.eventsRun);
    return {
      hash: hash.toString(),
      events: time.eventsRun,
      simulatedMs: time.nowMs,
      violation: this.#violation,
      coverage: this.#coverage,
      faults: this.#faults,
    };
  }

  #failWith(error: unknown): void {
    const witness = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.fail(error instanceof TimeLimitError ? "K1" : "X1", witness);
  }
}

/** Simulates one run. The result depends only on the arguments. Only one run at a time may be active in a process. */
export async function runScenario(
  scenario: Scenario,
  seed: number,
  onlyFaults: readonly number[] | null = null,
): Promise<ScenarioResult> {
  const restore = setTraps();
  try {
    return await new ScenarioRun(scenario, seed, onlyFaults).complete();
  } finally {
    restore();
    await nextTask();
  }
}
