/**
 * Shares the seeds and the time of a search among its jobs, and gathers what they find.
 *
 * A job runs the user's file from top to bottom, which is a pass. Each call of `simulate` is a turn:
 * 1. Nobody knows at first how many calls the file makes. So one pass, the scout, gives each of them only one seed.
 * 2. Any other turn gets an equal share of the time that is left for the rest of its pass, but at most `TURN_MS_MAX`.
 * 3. A job begins another pass while there is time.
 *
 * Invariants:
 * - No seed of a simulation runs twice, and the seeds have no gaps.
 * - Only one job shrinks and saves each distinct failure.
 * - Unless the search is stopped, each turn gets a seed even if the time is up, so that no simulation is left out.
 */
import { join } from "node:path";
import type { JobRequests } from "@quorate/sim/job-protocol";
import { type Failure, Simulation, type Turn } from "./simulation.ts";

/** No longer than an ordinary simulation, so that the time limit of the user's test holds. */
const TURN_MS_MAX = 30_000;

export interface SearchPlan {
  /** From the first call of `simulate`. */
  readonly timeMs: number;
  /** For each simulation. */
  readonly seedsMax: number;
  /** Replaces the option `seed` of each simulation. */
  readonly firstSeed: number | undefined;
  /** For the saved runs. */
  readonly folder: string;
}

/** What the user should hear of at once. */
export interface SearchListener {
  found(simulation: Simulation, failure: Failure): void;
  print(text: string): void;
}

/** Ends a search early. */
export interface Problem {
  readonly message: string;
  /** Whether the command line or the file is wrong, so that nothing can be simulated. */
  readonly isOfInput: boolean;
}

export class Coordinator {
  readonly plan: SearchPlan;
  readonly listener: SearchListener;
  readonly nowMs: () => number;
  /** By name, in the order of the file. */
  readonly simulations: Map<string, Simulation> = new Map();
  /** Set once a replay has run. `text` is its report, or null if it has passed. */
  replayed: { readonly text: string | null } | null = null;
  /** The first one. */
  problem: Problem | null = null;
  isStopped = false;
  #startMs: number | null = null;

  constructor(plan: SearchPlan, listener: SearchListener, nowMs: () => number = () => performance.now()) {
    this.plan = plan;
    this.listener = listener;
    this.nowMs = nowMs;
  }

  get passedMs(): number {
    return this.#startMs === null ? 0 : this.nowMs() - this.#startMs;
  }

  /** Whether a job should begin another pass. */
  get hasWork(): boolean {
    return this.passedMs < this.plan.timeMs && this.simulations.values().some((each) => this.wantsSeeds(each));
  }

  wantsSeeds(simulation: Simulation): boolean {
    return !this.isStopped && simulation.seeds < this.plan.seedsMax && !simulation.isFutile;
  }

  stop(problem?: Problem): void {
    if (!this.isStopped) this.problem = problem ?? null;
    this.isStopped = true;
  }

  simulationOf(name: string, seed: number): Simulation {
    this.#startMs ??= this.nowMs();
    return this.simulations.getOrInsertComputed(name, () => new Simulation(name, this.plan.firstSeed ?? seed));
  }
}

interface OpenTurn {
  readonly simulation: Simulation;
  readonly turn: Turn;
  /** Since the start of the search. */
  readonly beganMs: number;
  seed: number | null;
  /** The one that the job is shrinking. */
  failure: Failure | null;
}

/** Answers the requests of one job, during one pass. */
export class Pass implements JobRequests {
  readonly isScout: boolean;
  endedTurns = 0;
  readonly #coordinator: Coordinator;
  #open: OpenTurn | null = null;

  constructor(coordinator: Coordinator, isScout: boolean) {
    this.#coordinator = coordinator;
    this.isScout = isScout;
  }

  /** Such as `seed 7 of shop.test.ts:12`; null outside of a run. */
  get runningSeed(): string | null {
    const open = this.#open;
    return open === null || open.seed === null ? null : `seed ${open.seed} of ${open.simulation.name}`;
  }

  begin: JobRequests["begin"] = ({ name, seed }) => {
    const simulation = this.#coordinator.simulationOf(name, seed);
    const beganMs = this.#coordinator.passedMs;
    this.#open = { simulation, turn: simulation.beginTurn(), beganMs, seed: null, failure: null };
    return null;
  };

  next: JobRequests["next"] = (figures) => {
    const open = this.#open!;
    const { simulation, turn } = open;
    turn.figures = figures;
    const goesOn = this.#coordinator.wantsSeeds(simulation) && (turn.seeds === 0 || this.#hasTime(open));
    open.seed = goesOn ? simulation.takeSeed(turn) : null;
    return open.seed === null ? { seed: null, totals: simulation.totals } : { seed: open.seed };
  };

  claim: JobRequests["claim"] = (sighting) => {
    const open = this.#open!;
    const added = open.simulation.note(sighting);
    if (added === null) return null;
    open.failure = added.failure;
    this.#coordinator.listener.found(open.simulation, added.failure);
    return join(this.#coordinator.plan.folder, added.folderName);
  };

  mayShrink: JobRequests["mayShrink"] = () => !this.#coordinator.isStopped;

  saved: JobRequests["saved"] = ({ text, file }) => {
    Object.assign(this.#open!.failure!, { text, file });
    return null;
  };

  end: JobRequests["end"] = ({ summary, totalRuns, miss }) => {
    const { simulation, turn } = this.#open!;
    turn.verdict = { miss };
    // Two jobs may end in another order than they got their totals.
    if (totalRuns >= simulation.summary.runs) simulation.summary = { text: summary, runs: totalRuns };
    this.#open = null;
    this.endedTurns += 1;
    return null;
  };

  replayed: JobRequests["replayed"] = (text) => {
    this.#coordinator.replayed = { text };
    this.#coordinator.stop();
    return null;
  };

  print: JobRequests["print"] = (text) => {
    this.#coordinator.listener.print(text);
    return null;
  };

  abort: JobRequests["abort"] = ({ message, isOfInput }) => {
    const { runningSeed } = this;
    this.#coordinator.stop({ message: runningSeed === null ? message : `in ${runningSeed}: ${message}`, isOfInput });
    return null;
  };

  #hasTime({ beganMs }: OpenTurn): boolean {
    const { plan, simulations, passedMs } = this.#coordinator;
    const turnsLeft = Math.max(1, simulations.size - this.endedTurns);
    return !this.isScout && passedMs - beganMs < Math.min(TURN_MS_MAX, (plan.timeMs - beganMs) / turnsLeft);
  }
}
