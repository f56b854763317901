import type { Fault } from "../../world/facts/fault.ts";
import type { InvariantId, Violation } from "../../world/facts/catalogue.ts";
import type { RunConfig } from "../facts/config.ts";
import { runOnce, type RunResult } from "../run/run.ts";

/** A run that violates an invariant. */
export interface FailingCase {
  readonly config: RunConfig;
  readonly seed: number;
  readonly schedule: readonly Fault[];
}

/** The smallest failing case so far. */
export interface BestCase extends FailingCase {
  /**
   * The calls that clients make before the final checks, in order. For example, `3:7` is the
   * seventh call of client 3.
   */
  readonly calls: readonly string[];
  /** In a scenario: the numbers of the faults that have struck, from 1. */
  readonly struck: readonly number[];
}

/** Limits and options for shrinking a failing case. */
export interface ShrinkBudget {
  /** Maximum number of runs. 0 means that the case is not shrunk. */
  readonly runsMax: number;
  /**
   * Called before each run. If it returns true, for example because time is up, the search ends. By
   * default, only `runsMax` limits the search.
   */
  readonly isOver?: () => boolean;
  /**
   * Whether to also reduce the load, simplify the faults and remove calls, once each remaining
   * fault is known to be necessary. The default is true.
   */
  readonly simplify?: boolean;
  /**
   * Called before each run with the number of runs, including this one, and the number of faults in
   * the smallest case so far.
   */
  readonly progress?: (runs: number, faults: number) => void;
}

/**
 * The search for the smallest failing case. It counts its runs, and accepts a smaller case only if
 * that case violates the same invariant.
 */
export class Attempts {
  best: BestCase;
  runs = 0;
  readonly invariant: InvariantId;
  readonly #budget: ShrinkBudget;

  constructor(failing: FailingCase, invariant: InvariantId, budget: ShrinkBudget) {
    this.best = { ...failing, calls: [], struck: [] };
    this.invariant = invariant;
    this.#budget = budget;
  }

  get isOver(): boolean {
    return this.runs >= this.#budget.runsMax || this.#budget.isOver?.() === true;
  }

  get runsLeft(): number {
    return this.#budget.runsMax - this.runs;
  }

  run({ config, seed, schedule }: FailingCase): Promise<RunResult> {
    this.runs += 1;
    this.#budget.progress?.(this.runs, this.best.schedule.length);
    return runOnce(config, seed, schedule);
  }

  /**
   * Runs a candidate for the best case. Returns whether it violates the same invariant. If so, it
   * becomes the best case. Returns false without a run if the search is over.
   */
  async try(candidate: FailingCase): Promise<boolean> {
    return !this.isOver && (await this.runCandidate(candidate)) === "alike";
  }

  /**
   * Runs a candidate for the best case. If it violates the same invariant, it becomes the best
   * case, and the result is "alike". Otherwise the result is the id of the violated invariant, or
   * null if there was no violation.
   */
  async runCandidate(candidate: FailingCase): Promise<"alike" | InvariantId | null> {
    return this.#compareFailure(candidate, await this.run(candidate));
  }

  /**
   * Runs the best case without `calls`. The new run becomes the best case if it violates the same
   * invariant and has fewer calls in total. Returns whether it became the best case.
   */
  async omit(calls: readonly string[]): Promise<boolean> {
    if (this.isOver || calls.length === 0) return false;
    const { config, calls: made } = this.best;
    // If the last call of a client is omitted, the client continues with new calls. The suffix "+"
    // omits all these later calls too.
    const isLast = (call: string): boolean => made.findLast((other) => clientOf(other) === clientOf(call)) === call;
    const omitted = calls.map((call) => (isLast(call) ? `${call}+` : call));
    const candidate = { ...this.best, config: { ...config, omittedCalls: [...config.omittedCalls, ...omitted] } };
    const result = await this.run(candidate);
    // A client may repeat an omitted call or make other calls instead. The run may then have as
    // many calls as before, so this is checked.
    return result.calls.length < this.best.calls.length && this.#compareFailure(candidate, result) === "alike";
  }

  #compareFailure(candidate: FailingCase, { violation, calls, faultLines }: RunResult): "alike" | InvariantId | null {
    if (violation?.invariant !== this.invariant) return violation?.invariant ?? null;
    const struck = [...(faultLines?.keys() ?? [])].map((index) => index + 1);
    // In a scenario, the time of the schedule is not that of the run.
    this.best = {
      ...(candidate.config.plan === undefined ? cutAtViolation(violation, candidate) : candidate),
      calls,
      struck,
    };
    return "alike";
  }
}

/**
 * Removes the load and the faults that come after a violation, because they cannot have caused it.
 * The run is the same up to the violation, so it need not be repeated.
 *
 * If a violation was found after healing, all faults remain, because it is unknown when the
 * violation happened.
 */
function cutAtViolation({ atMs }: Violation, failing: FailingCase): FailingCase {
  const seconds = Math.min(failing.config.seconds, Math.ceil(atMs / 1000));
  const lastMs = Math.min(seconds * 1000, atMs);
  let strikesMs = 0;
  const schedule = failing.schedule.filter((fault) => (strikesMs += fault.gapMs) <= lastMs);
  return { ...failing, config: { ...failing.config, seconds }, schedule };
}

/** Returns the client of a call such as `1:4`. */
export function clientOf(call: string): string {
  return call.slice(0, call.indexOf(":"));
}
