/** Draws the scenario of a seed, its workloads and its faults, each independently of the others. */
import type { Plan, RunConfig } from "../facts/config.ts";
import { type Fault, FAULT_FAMILIES, type FaultKind, ROW_KINDS, SCENARIO_KINDS } from "../facts/fault.ts";
import { dataLimitsOf, hasDataOnDisk } from "../facts/data-limits.ts";
import { ALL_LOW_VALUES, type LowLimits } from "../facts/low-limits.ts";
import { evenDraws } from "../faults/draws.ts";
import { scheduleOf } from "../faults/schedule.ts";
import { configOf } from "../faults/swarm.ts";
import { findScenario, SCENARIOS } from "./index.ts";
import { Random } from "./random.ts";
import type { FaultWishes } from "./scenario.ts";
import { WORKLOADS } from "./workloads/index.ts";
import { sample } from "./workloads/workload.ts";

/** One of this many seeds of a campaign is a scenario. It costs as much as about three runs with models. */
const SCENARIO_EVERY = 3;
/** No scenario has faults for longer. */
const FAULT_SECONDS = 10;
/** These kinds act only on messages that nodes pass as objects. */
const OBJECT_KINDS: ReadonlySet<FaultKind> = new Set([
  ...(["duplicate", "old-frames", "leader-outrun"] as const),
  ...(["leader-duel", "leader-overtaken", "leader-reelected"] as const),
]);
const TRAP_KINDS = FAULT_FAMILIES.network.filter((kind) => SCENARIO_KINDS.includes(kind));
const DECK = [...SCENARIOS].flatMap(([{ name }, count]) =>
  Array.from({ length: count }, (_, copy) => ({ name, copy, count })),
);

/** Names for `one-site` with certain workloads. */
const CHOICES: Readonly<Record<string, (random: Random) => readonly string[]>> = {
  ranges: (random) => ["lists", random.pick(["bank", "seats", "timers", "visits", "tickets"])],
  ...Object.fromEntries(Object.keys(WORKLOADS).map((name) => [name, () => [name]])),
};

/** The values of `--scenario`. */
export const SCENARIO_NAMES: readonly string[] = [
  ...[...SCENARIOS.keys()].map(({ name }) => name),
  ...Object.keys(CHOICES),
];

/** A step, and a kind of fault that must meet it. */
export type Meeting = readonly [step: string, kind: FaultKind];

export interface ScenarioCase {
  readonly config: RunConfig;
  readonly schedule: readonly Fault[];
}

/** Returns the plan of a seed in a campaign of everything; null if it is a run with models. */
export function planOf(seed: number): Plan | null {
  if (seed % SCENARIO_EVERY !== SCENARIO_EVERY - 1) return null;
  const index = Math.floor(seed / SCENARIO_EVERY);
  const { name, copy, count } = evenDraws(index).pick(0, DECK);
  return { ...namedPlanOf(name, seed), turn: Math.floor(index / DECK.length) * count + copy };
}

/** @param name - one of `SCENARIO_NAMES`. */
export function namedPlanOf(name: string, seed: number): Plan {
  const random = new Random(seed, "workloads");
  if (Object.hasOwn(CHOICES, name)) return { scenario: "one-site", workloads: CHOICES[name]!(random), turn: seed };
  const hasWorkloads = random.fraction() < findScenario(name).workloadShare;
  // Only the lists judge every kind of read.
  const drawn = [
    ...(random.below(2) === 0 ? ["lists"] : []),
    ...sample(random, Object.keys(WORKLOADS), random.pick([1, 2])),
  ];
  return { scenario: name, workloads: hasWorkloads ? [...new Set(drawn)] : [], turn: seed };
}

/** Returns the kinds of fault that may strike in a run, and the steps at which they may aim. */
export function choicesOf(plan: Plan): { readonly kinds: readonly FaultKind[]; readonly steps: readonly string[] } {
  const parts = partsOf(plan);
  const excluded = new Set(parts.flatMap(({ excludes = [] }) => excludes));
  if (findScenario(plan.scenario).needsSockets === true) for (const kind of OBJECT_KINDS) excluded.add(kind);
  const kinds = Object.values(FAULT_FAMILIES).flatMap((family) => family.filter((kind) => !excluded.has(kind)));
  return { kinds, steps: parts.flatMap(({ steps }) => steps) };
}

/** @param meetings - some faults are of these kinds, and aim at these steps. */
export function caseOf(seed: number, plan: Plan, meetings: readonly Meeting[] = []): ScenarioCase {
  const random = new Random(seed, "faults");
  const parts = partsOf(plan);
  const { kinds: allowed, steps } = choicesOf(plan);
  const families = Object.values(FAULT_FAMILIES).map((family) => family.filter((kind) => allowed.includes(kind)));
  const general = sample(random, families, random.pick([1, 2, 2, 3])).flatMap((family) => sample(random, family, 3));
  const traps = random.below(3) === 0 ? [] : TRAP_KINDS.filter((kind) => allowed.includes(kind));
  // The parts' own faults are half of all.
  const own = parts.flatMap(({ always = [] }) => always);
  const lowLimits = lowLimitsOf(seed, parts);
  const others = [...general, ...traps, ...(hasDataOnDisk(lowLimits) ? rowKindsOf(seed, parts) : [])];
  const kinds = [...others, ...(own.length === 0 ? [] : others.map((_, index) => own[index % own.length]!)), ...own];
  const gapMs = Math.max(random.pick([60, 120, 250]), ...parts.map((part) => part.gapMs ?? 0));
  const aimed = meetings.flatMap(([step, kind], index) =>
    scheduleOf(seed + index + 1, [kind], 2, 1000).map((fault) => ({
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
    plan,
  };
  return { config, schedule };
}

/** Lowers none, a quarter or most of the limits. */
function lowLimitsOf(seed: number, parts: readonly FaultWishes[]): LowLimits {
  const share = new Random(seed, "limits").pick([0, 0.25, 0.75]);
  const kept = parts.flatMap(({ keeps = [] }) => keeps);
  const lowered = [...ALL_LOW_VALUES].flatMap(([name, values]) => {
    const random = new Random(seed, name);
    const isLow = random.fraction() < share && !kept.some((start) => name.startsWith(start));
    return isLow ? [[name, random.pick(values)] as const] : [];
  });
  const onDisk = Object.entries(dataLimitsOf(seed)).filter(([name]) => !kept.some((start) => name.startsWith(start)));
  return Object.fromEntries([...lowered, ...onDisk]);
}

function rowKindsOf(seed: number, parts: readonly FaultWishes[]): readonly FaultKind[] {
  const isExcluded = (kind: FaultKind): boolean => parts.some(({ excludes = [] }) => excludes.includes(kind));
  return ROW_KINDS.filter((kind) => new Random(seed, kind).below(3) > 0 && !isExcluded(kind));
}

/** Returns the events that the runs of a plan can reach. */
export function eventsOf(plan: Pick<Plan, "scenario" | "workloads">): readonly string[] {
  return partsOf(plan).flatMap(({ events }) => events);
}

function partsOf({ scenario, workloads }: Pick<Plan, "scenario" | "workloads">): readonly FaultWishes[] {
  return [findScenario(scenario), ...workloads.map((name) => WORKLOADS[name]!)];
}
