import { quorateUnderTest } from "../clients/quorate-under-test.ts";
import type { InvariantId } from "../../world/facts/catalogue.ts";
import { Attempts, type BestCase, type FailingCase, type ShrinkBudget } from "./attempts.ts";
import { simplifyFaults, reduceLoad } from "./simplify.ts";
import { type Minimality, makeOneMinimal } from "./one-minimal.ts";
import { removeCalls } from "./remove-calls.ts";
import { halveSeconds, reducePlan, removeFaults } from "./remove-faults.ts";

export type { FailingCase, ShrinkBudget } from "./attempts.ts";

/** The result of {@link shrink}. */
export interface Shrunk extends FailingCase, Minimality {
  /** Number of runs that shrinking took. */
  readonly runs: number;
  /**
   * One line for each number that was reduced (faults, simulated seconds, nodes, clients, keys,
   * calls), and one for the number of runs.
   */
  readonly shrinkLog: readonly string[];
}

/**
 * If more faults than this remain, the search is repeated in another order, which may find a
 * smaller minimal case.
 */
const FEW_FAULTS = 6;

/**
 * Shrinks a failing case while it still violates the same invariant:
 * - It removes groups of faults, then single ones, until each remaining fault is known to be
 *   necessary.
 * - It reduces the load, and simplifies each fault.
 * - It removes calls that are not necessary.
 *
 * After each of the last two steps, it checks again that each fault is necessary. If the budget
 * ends during this check, it undoes the step.
 *
 * Groups are removed by delta debugging. Fast-check's shrinking of arrays finds the same faults,
 * but takes five times as many runs.
 */
export async function shrink(failing: FailingCase, invariant: InvariantId, budget: ShrinkBudget): Promise<Shrunk> {
  const attempts = new Attempts(failing, invariant, budget);
  let minimality: Minimality = { minimal: false, whyNecessary: [] };
  let callsBefore = 0;
  if (budget.runsMax > 0 && (await attempts.runCandidate(failing)) === "alike") {
    callsBefore = attempts.best.calls.length;
    if (failing.config.plan !== undefined) await reducePlan(attempts);
    else if (attempts.best.config.seconds === failing.config.seconds) await halveSeconds(attempts);
    const caseBeforeRemoval = attempts.best;
    await removeFaults(attempts, "last to first");
    minimality = await makeOneMinimal(attempts);
    if (minimality.minimal && attempts.best.schedule.length > FEW_FAULTS)
      minimality = await retryFromFirstFault(attempts, caseBeforeRemoval, minimality);
    if (minimality.minimal && budget.simplify !== false) minimality = await simplify(attempts, minimality);
  }
  const { best, runs } = attempts;
  const { calls, struck: _struck, ...smallest } = best;
  const shrinkLog = [
    ...describeReductions(failing, best),
    ...(calls.length < callsBefore ? [`calls: ${callsBefore} → ${calls.length}`] : []),
    `${runs} runs taken`,
  ];
  return { ...smallest, runs, ...minimality, shrinkLog };
}

/**
 * Repeats the removal of faults, but begins with the first faults. `rough` is the case from before
 * any fault was removed. Keeps the result only if it has fewer faults than the best case so far.
 */
async function retryFromFirstFault(attempts: Attempts, rough: BestCase, found: Minimality): Promise<Minimality> {
  const knownBest = attempts.best;
  attempts.best = rough;
  await removeFaults(attempts, "first to last");
  const other = await makeOneMinimal(attempts);
  if (other.minimal && attempts.best.schedule.length < knownBest.schedule.length) return other;
  attempts.best = knownBest;
  return found;
}

/**
 * Reduces the load, simplifies the faults and removes calls. If that makes some faults unnecessary,
 * it removes them too.
 */
async function simplify(attempts: Attempts, minimality: Minimality): Promise<Minimality> {
  const simpler = await reduceMinimalCase(attempts, minimality, async () => {
    await reduceLoad(attempts);
    await simplifyFaults(attempts);
  });
  return reduceMinimalCase(attempts, simpler, () => removeCalls(attempts));
}

/**
 * Calls `reduce` to make a minimal case smaller, and then checks again that each fault is
 * necessary. If the budget ends before that, the case stays as it was.
 */
async function reduceMinimalCase(
  attempts: Attempts,
  found: Minimality,
  reduce: () => Promise<void>,
): Promise<Minimality> {
  const minimalCase = attempts.best;
  await reduce();
  if (attempts.best === minimalCase) return found;
  const smaller = await makeOneMinimal(attempts);
  if (smaller.minimal) return smaller;
  attempts.best = minimalCase;
  return found;
}

function describeReductions(before: FailingCase, after: FailingCase): readonly string[] {
  const clients = ({ config }: FailingCase): number => quorateUnderTest(config).programs.length;
  const rows: readonly (readonly [string, number, number])[] = [
    ["faults", before.schedule.length, after.schedule.length],
    ["simulated seconds", before.config.seconds, after.config.seconds],
    ["nodes", before.config.nodes, after.config.nodes],
    ["clients", clients(before), clients(after)],
    ["keys", before.config.keys, after.config.keys],
  ];
  return rows.filter(([, from, to]) => from !== to).map(([what, from, to]) => `${what}: ${from} → ${to}`);
}
