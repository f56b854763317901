/**
 * Shrinks a failure, also across seeds.
 *
 * In a protocol with timers, each fault shifts all that follows. So most faults of a run can be needed for its timing,
 * although they are not the cause. If many remain:
 * 1. Other seeds run, each with only one kind of fault, with the kinds that have remained, or with all.
 *    Some keep the latencies and rates of the failed seed, which have proved to suit the bug.
 * 2. A run that fails in the same words is shrunk, and becomes the substitute if it then has fewer faults.
 *
 * Likewise, a race in a database may need no fault, but several earlier requests for its timing. Then other seeds run
 * without faults, and one becomes the substitute if it has fewer requests.
 *
 * The work is bounded by `shrinkSeconds`, and by the number of faults or requests that it could save.
 */
import { KINDS } from "../faults/kinds/table.ts";
import { type AimedFault, type AnyOptions, APPLICATION_FAULTS, type ApplicationFault } from "../options.ts";
import type { RunExtras, RunOutcome } from "../run/run.ts";
import { countFaults, ShrinkBudget, type ShrinkLimits } from "./shrink-budget.ts";
import { Shrinker, signatureOf, wordingOf } from "./shrink.ts";

/** A reader can follow this many faults. */
const FEW_FAULTS = 3;
/** For each further fault, the other seeds get this many events, which take about a CPU second. */
const EVENTS_PER_FAULT = 60_000;
/** A race needs this many requests. */
const FEW_REQUESTS = 2;
/** Each further request pays for this many other seeds, up to `SEEDS_MAX` in all. */
const SEEDS_PER_REQUEST = 4;
const SEEDS_MAX = 12;
/** Each name of so short a list is tried alone, even if it has not struck. */
const FEW_NAMES = 4;
const EARLY_MS = 1_500;
/** Shares of `shrinkSeconds`: for the first seed, for each other failure, and for all but the final shrinking. */
const SHARES = { firstSeed: 0.2, candidate: 0.1, search: 0.85 };

export async function shrinkAcrossSeeds(
  options: AnyOptions,
  failed: RunOutcome,
  limits?: ShrinkLimits,
): Promise<RunOutcome> {
  const budget = new ShrinkBudget(options, failed, limits);
  const best = await findFewerRequests(options, await findFewerFaults(options, failed, budget), budget);
  budget.tellIfUsedUp(best);
  return best;
}

async function findFewerFaults(options: AnyOptions, failed: RunOutcome, budget: ShrinkBudget): Promise<RunOutcome> {
  const shrink = (outcome: RunOutcome, untilShare: number): Promise<RunOutcome> =>
    new Shrinker(options, outcome, budget, (best) => budget.hasTime(hasMany(best) ? untilShare : 1)).shrink();
  // Clients shrink well within their seed, and their runs are expensive. So other seeds get only the time that is left.
  let best = await shrink(failed, options.processes === undefined ? 1 : SHARES.firstSeed);
  const { seed } = failed.replay;
  const lists = listFewerKinds(options, best);
  const firstEvents = budget.events;
  const mayGoOn = (): boolean =>
    budget.hasTime(SHARES.search) && budget.events - firstEvents < EVENTS_PER_FAULT * (countFaults(best) - FEW_FAULTS);
  for (let turn = 0; mayGoOn(); turn++) {
    const round = Math.floor(turn / lists.length);
    const substitute = { seed: seed + 1 + round, faults: lists[turn % lists.length]!, keepsRates: round % 3 === 2 };
    const found = await budget.run({ seed, faults: null, calls: null, aimed: null, substitute }, limitOf(best, round));
    if (!failsAlike(found, best, options)) continue;
    const shrunk = await shrink(found, budget.usedShare + SHARES.candidate);
    if (countFaults(shrunk) < countFaults(best) && failsAlike(shrunk, best, options)) best = shrunk;
  }
  return hasMany(best) ? shrink(best, 1) : best;
}

async function findFewerRequests(options: AnyOptions, failed: RunOutcome, budget: ShrinkBudget): Promise<RunOutcome> {
  if (countFaults(failed) > 0) return failed;
  const { seed, loadMs } = failed.replay;
  let best = failed;
  const seedsAllowed = (): number => Math.min(SEEDS_MAX, SEEDS_PER_REQUEST * (countRequests(best) - FEW_REQUESTS));
  for (let round = 0; round < seedsAllowed() && budget.hasTime(1); round++) {
    const substitute = { seed: seed + 1 + round, faults: [] };
    const run = { seed, faults: [], calls: null, aimed: [], loadMs, substitute };
    const found = await budget.run(run, limitOf(best, round));
    if (!failsAlike(found, best, options)) continue;
    const shrunk = await new Shrinker(options, found, budget, () => budget.hasTime(1)).shrink();
    if (countRequests(shrunk) < countRequests(best) && failsAlike(shrunk, best, options)) best = shrunk;
  }
  return best;
}

function failsAlike(outcome: RunOutcome, failed: RunOutcome, options: AnyOptions): boolean {
  return signatureOf(outcome) === signatureOf(failed) && wordingOf(outcome, options) === wordingOf(failed, options);
}

/** Only a run with a database lists the requests of its clients. */
function countRequests({ story }: RunOutcome): number {
  return story.sentRequests.length;
}

/** An early failure is cheap to find, and has few faults. But the invariants need a whole run. */
function limitOf({ lastInvariant, simulatedMs }: RunOutcome, round: number): RunExtras {
  if (lastInvariant >= 0) return {};
  return { limitMs: round % 4 === 3 ? simulatedMs + EARLY_MS : Math.max(EARLY_MS, simulatedMs / 4) };
}

function hasMany(outcome: RunOutcome): boolean {
  return countFaults(outcome) > FEW_FAULTS;
}

/** The user's whole list is among them, because it also allows what no fault records, such as ordinary reordering. */
function listFewerKinds(
  { faults = APPLICATION_FAULTS, nodes }: AnyOptions,
  { struckNames, replay }: RunOutcome,
): (readonly ApplicationFault[])[] {
  if (faults.length <= FEW_NAMES) return [...faults.map((name) => [name]), faults];
  // Without nodes, `kill` and `client-kill` are one fault, which should get one turn.
  const nameOf = ({ kind }: AimedFault): ApplicationFault[] =>
    (KINDS[kind].atProcesses ?? KINDS[kind].atClients)?.allowedBy.filter((name) => struckNames.has(name)).slice(0, 1) ??
    [];
  const remaining = [...new Set(nodes === 0 ? replay.aimed.flatMap(nameOf) : struckNames)];
  return [...remaining.map((name) => [name]), ...(remaining.length > 1 ? [remaining] : []), faults];
}
