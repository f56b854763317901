/** Deals a scenario and its workloads to a seed, and draws its faults and limits. */
import type { Plan, RunConfig } from "../facts/config.ts";
import { type Fault, FAULT_FAMILIES, type FaultKind, ROW_KINDS, SCENARIO_KINDS } from "../../world/facts/fault.ts";
import { dataLimitsOf, hasDataOnDisk } from "../../world/facts/data-limits.ts";
import { ALL_LOW_VALUES, type LowLimits } from "../../world/facts/low-limits.ts";
import { slowDisksOf } from "../../faults/disk.ts";
import { scheduleOf } from "../../faults/schedule.ts";
import { configOf } from "../faults/swarm.ts";
import { findScenario, SCENARIOS } from "./index.ts";
import { FAULT_SECONDS } from "./mix/load-quota.ts";
import { Random } from "../../world/facts/random.ts";
import type { FaultWishes } from "./scenario.ts";
import { WORKLOADS } from "./workloads/index.ts";
import { sample } from "./workloads/workload.ts";

/** One of this many seeds of a campaign is a scenario. It costs as much as about three runs with models. */
const SCENARIO_EVERY = 3;
/**
 * These scenarios last long, so they take no turns with the others. Each gets one of `RARE_EVERY` seeds, in place of a
 * run with models: the one with this remainder.
 */
const RARE_SCENARIOS: Readonly<Record<string, number>> = {
  health: 13,
  links: 28,
  embedded: 43,
  overload: 58,
  stops: 36,
};
const RARE_EVERY = 60;
/** These kinds act only on messages that nodes pass as objects. */
const OBJECT_KINDS: ReadonlySet<FaultKind> = new Set([
  ...(["duplicate", "old-frames", "leader-outrun"] as const),
  ...(["leader-duel", "leader-overtaken", "leader-reelected"] as const),
]);
const TRAP_KINDS = FAULT_FAMILIES.network.filter((kind) => SCENARIO_KINDS.includes(kind));
/** Each run has a pair of faults of any kind at each of so many steps, so that every kind meets every step. */
const AIMED_STEPS = 3;

/** The scenarios take turns in this order. A plus marks those that get workloads: six of any ten in a row. */
const TURNS = [
  "one-site+ standby+ losses one-site+ service one-site+ standby+ halts one-site+ standby",
  "one-site+ standby+ losses one-site+ registers one-site+ sites+ old-logs one-site+ standby",
]
  .flatMap((line) => line.split(" "))
  .map((word) => ({ scenario: word.replace("+", ""), hasWorkloads: word.endsWith("+") }));
/** A workload is left out of fewer than so many runs with workloads in a row, and so of fewer than 30 seeds. */
const WORKLOAD_EVERY = 6;

interface LimitOdds {
  /** A run picks one, and lowers that share of all limits. */
  readonly loweredShares: readonly number[];
  /** The share of the seeds that may have data on disk. Half of those do. */
  readonly mayUseDisk: number;
}

const WITHOUT_WORKLOADS: LimitOdds = { loweredShares: [0, 0.25, 0.75], mayUseDisk: 1 };
/** With data on disk or most limits lowered, a call costs several times as much CPU time. So fewer seeds get those. */
const WITH_WORKLOADS: LimitOdds = { loweredShares: [0, 0, 0.1, 0.1, 0.25, 0.25, 0.25, 0.75], mayUseDisk: 0.5 };

/** Names for `one-site` with certain workloads. */
const CHOICES: Readonly<Record<string, (random: Random) => readonly string[]>> = {
  ranges: (random) => ["lists", random.pick(["bank", "seats", "timers", "visits", "tickets"])],
  ...Object.fromEntries(Object.keys(WORKLOADS).map((name) => [name, () => [name]])),
};

/** The values of `--scenario`. */
export const SCENARIO_NAMES: readonly string[] = [...SCENARIOS.map(({ name }) => name), ...Object.keys(CHOICES)];

export interface ScenarioCase {
  readonly config: RunConfig;
  readonly schedule: readonly Fault[];
}

/** Returns the plan of a seed in a campaign of everything; null if it is a run with models. */
export function planOf(seed: number): Plan | null {
  for (const [name, remainder] of Object.entries(RARE_SCENARIOS))
    if (seed % RARE_EVERY === remainder) return namedPlanOf(name, Math.floor(seed / RARE_EVERY));
  return seed % SCENARIO_EVERY === SCENARIO_EVERY - 1 ? planAt(Math.floor(seed / SCENARIO_EVERY)) : null;
}

/** @param name - one of `SCENARIO_NAMES`. */
export function namedPlanOf(name: string, seed: number): Plan {
  if (Object.hasOwn(CHOICES, name))
    return { scenario: "one-site", workloads: CHOICES[name]!(new Random(seed, "workloads")), turn: seed };
  if (Object.hasOwn(RARE_SCENARIOS, name)) return { scenario: name, workloads: [], turn: seed };
  const places = TURNS.flatMap(({ scenario }, place) => (scenario === name ? [place] : []));
  return planAt(Math.floor(seed / places.length) * TURNS.length + places[seed % places.length]!);
}

/** @param index - counts the runs of all scenarios. */
function planAt(index: number): Plan {
  const { scenario, hasWorkloads } = TURNS[index % TURNS.length]!;
  const countBefore = (isSuch: (turn: (typeof TURNS)[number]) => boolean): number =>
    Math.floor(index / TURNS.length) * TURNS.filter(isSuch).length +
    TURNS.slice(0, index % TURNS.length).filter(isSuch).length;
  const workloads = hasWorkloads ? dealWorkloads(countBefore((turn) => turn.hasWorkloads)) : [];
  return { scenario, workloads, turn: countBefore((turn) => turn.scenario === scenario) };
}

/** Each workload returns at a slightly different rate, so that it runs with every other one, and in every scenario. */
function dealWorkloads(count: number): readonly string[] {
  const due = Object.keys(WORKLOADS).filter((_, index) => {
    const rate = (1 + (index + 1) / 101) / WORKLOAD_EVERY;
    const turnsBefore = (run: number): number => Math.floor((run + index) * rate);
    return turnsBefore(count + 1) > turnsBefore(count);
  });
  // Only the lists judge every kind of read.
  const hasLists = due.length === 0 || new Random(count, "lists").below(2) === 0;
  return [...new Set([...(hasLists ? ["lists"] : []), ...due])];
}

export function caseOf(seed: number, plan: Plan): ScenarioCase {
  const random = new Random(seed, "faults");
  const parts = [findScenario(plan.scenario), ...plan.workloads.map((name) => WORKLOADS[name]!)];
  const steps = parts.flatMap((part) => part.steps);
  const excluded = new Set(parts.flatMap(({ excludes = [] }) => excludes));
  if (findScenario(plan.scenario).needsSockets === true) for (const kind of OBJECT_KINDS) excluded.add(kind);
  const families = Object.values(FAULT_FAMILIES)
    .map((family) => family.filter((kind) => !excluded.has(kind)))
    .filter((family) => family.length > 0);
  const general = sample(random, families, random.pick([1, 2, 2, 3])).flatMap((family) => sample(random, family, 3));
  const traps = random.below(3) === 0 ? [] : TRAP_KINDS.filter((kind) => !excluded.has(kind));
  // The parts' own faults are half of all.
  const own = parts.flatMap(({ always = [] }) => always);
  const lowLimits = lowLimitsOf(seed, parts, plan.workloads.length > 0 ? WITH_WORKLOADS : WITHOUT_WORKLOADS);
  const others = [...general, ...traps, ...(hasDataOnDisk(lowLimits) ? rowKindsOf(seed, parts) : [])];
  const kinds = [...others, ...(own.length === 0 ? [] : others.map((_, index) => own[index % own.length]!)), ...own];
  const gapMs = Math.max(random.pick([60, 120, 250]), ...parts.map((part) => part.gapMs ?? 0));
  const aimed = sample(new Random(seed, "steps"), [...new Set(steps)], AIMED_STEPS).flatMap((step, index) =>
    scheduleOf(seed + index + 1, new Random(seed, step).pick(families), 2, 1000).map((fault) => ({
      ...fault,
      gapMs: 0,
      forMs: fault.forMs % 1500,
      step,
    })),
  );
  const aim = (fault: Fault): Fault => {
    const bits = fault.randomBits >>> 12;
    const isAimed = steps.length > 0 && !own.includes(fault.kind) && bits % 3 > 0;
    return isAimed ? { ...fault, step: steps[Math.floor(bits / 3) % steps.length]! } : fault;
  };
  const schedule = [...aimed, ...scheduleOf(seed, kinds, FAULT_SECONDS, gapMs).map(aim)];
  const used = [...new Set(schedule.map(({ kind }) => kind))];
  const config = {
    ...configOf(seed, { seconds: FAULT_SECONDS, nodes: 3, without: [], plant: "none" }),
    kinds: used,
    gapMs,
    valueBytes: 0,
    wire: !used.some((kind) => OBJECT_KINDS.has(kind)),
    lowLimits,
    // The checks of these runs allow for a disk that keeps its node waiting.
    ...(used.includes("disk-stall") ? slowDisksOf(seed) : {}),
    plan,
  };
  return { config, schedule };
}

function lowLimitsOf(seed: number, parts: readonly FaultWishes[], odds: LimitOdds): LowLimits {
  const share = new Random(seed, "limits").pick(odds.loweredShares);
  const mayUseDisk = new Random(seed, "may use disk").fraction() < odds.mayUseDisk;
  const kept = parts.flatMap(({ keeps = [] }) => keeps);
  const lowered = [...ALL_LOW_VALUES].flatMap(([name, values]) => {
    const random = new Random(seed, name);
    return random.fraction() < share ? [[name, random.pick(values)] as const] : [];
  });
  const wished = share === 0 ? [] : parts.flatMap(({ lowers = {} }) => Object.entries(lowers));
  const all = [...lowered, ...wished, ...Object.entries(mayUseDisk ? dataLimitsOf(seed) : {})];
  return Object.fromEntries(all.filter(([name]) => !kept.some((start) => name.startsWith(start))));
}

function rowKindsOf(seed: number, parts: readonly FaultWishes[]): readonly FaultKind[] {
  const isExcluded = (kind: FaultKind): boolean => parts.some(({ excludes = [] }) => excludes.includes(kind));
  return ROW_KINDS.filter((kind) => new Random(seed, kind).below(3) > 0 && !isExcluded(kind));
}
